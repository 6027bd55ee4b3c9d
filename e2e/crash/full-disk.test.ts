import assert from 'node:assert/strict'
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { Client, NsqdProcess, until } from '@tsq/testing'

import { consume, leaveBacklog } from './backlog.ts'
import { fillUp, SmallDisk } from './small-disk.ts'

test('a full disk fails publishes, lets consumers continue, and recovers by itself', async (t) => {
  using disk = SmallDisk.mount(4 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  const nsqd = new NsqdProcess({ dataPath: disk.path })
  try {
    await nsqd.listening()
    const filler = path.join(disk.path, 'filler')
    writeFileSync(filler, Buffer.alloc(2 << 20))
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('orders', 'billing', 0)

    const acked: string[] = []
    let publisher = await Client.open(nsqd.tcpAddress)
    let refusal = ''
    for (let i = 0; refusal === ''; i++) {
      const name = `m${String(i).padStart(7, '0')}`
      const response = await publisher.publish('orders', name.padEnd(30_000))
      if (response === 'OK') acked.push(name)
      else refusal = response
      assert.ok(i < 200, 'the disk never filled up')
    }
    assert.match(refusal, /^E_PUB_FAILED PUB failed .*ENOSPC/)
    assert.ok(acked.length > 10, `${acked.length}`)
    assert.equal((await nsqd.post('/pub?topic=orders', 'x'.repeat(30_000))).status, 503)
    assert.match(await nsqd.get('/ping'), /^NOK - .*ENOSPC/)
    // A topic that cannot be created only fails the publish.
    const { status } = await nsqd.post('/pub?topic=another', 'x'.repeat(30_000))
    assert.ok(status === 503 || status === 200, `${status}`)

    // Consumers continue, and receive exactly the acknowledged messages.
    consumer.command('RDY 2')
    for (const name of acked.slice(0, 10)) assert.equal(await consume(consumer), name)

    rmSync(filler)
    await until('it is healthy again', async () => (await nsqd.get('/ping')) === 'OK')
    publisher = await Client.open(nsqd.tcpAddress)
    assert.equal(await publisher.publish('orders', 'later'), 'OK')

    await nsqd.end('SIGKILL')
    const next = new NsqdProcess({ dataPath: disk.path })
    await next.listening()
    const other = await Client.open(next.tcpAddress)
    await other.subscribe('orders', 'billing', 10)
    const left = new Set(acked.slice(10))
    let body = ''
    while (body !== 'later') {
      body = await consume(other)
      left.delete(body)
      assert.ok(body === 'later' || acked.includes(body), `${body} was never acknowledged`)
    }
    assert.deepEqual([...left], [])
    await next.end('SIGKILL')
  } finally {
    await nsqd.end('SIGKILL')
    t.diagnostic(sizes(disk.path))
  }
})

test('on a full disk nsqd starts and refuses publishes, and consuming frees space', async (t) => {
  using disk = SmallDisk.mount(4 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  await leaveBacklog(disk.path, 30)
  fillUp(disk.path)

  const nsqd = new NsqdProcess({ dataPath: disk.path })
  try {
    await nsqd.listening()
    assert.match(await nsqd.get('/ping'), /^NOK - .*ENOSPC/)
    assert.equal((await nsqd.post('/pub?topic=orders', 'refused')).status, 503)
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('orders', 'billing', 5)
    for (let i = 0; i < 30; i++) assert.equal(await consume(consumer), `m${i}`)
    await until('it is healthy again', async () => (await nsqd.get('/ping')) === 'OK')
    assert.equal((await nsqd.post('/pub?topic=orders', 'taken')).status, 200)
    assert.equal(await consume(consumer), 'taken')
  } finally {
    await nsqd.end('SIGKILL')
    t.diagnostic(sizes(disk.path))
  }
})

test('history is deleted to free a full disk, and no publish fails', async (t) => {
  using disk = SmallDisk.mount(8 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  const nsqd = new NsqdProcess({ dataPath: disk.path, flags: ['--max-bytes-per-file=1000000'] })
  try {
    await nsqd.listening()
    await nsqd.put('/topic/settings?topic=orders', '{"retain_for":"1d"}')
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('orders', 'billing', 1)
    const publisher = await Client.open(nsqd.tcpAddress)
    const body = 'x'.repeat(100_000)
    for (let i = 0; i < 200; i++) {
      assert.equal(await publisher.publish('orders', body), 'OK', `publish ${i}`)
      assert.equal(await consume(consumer), body)
    }
    assert.equal(await nsqd.get('/ping'), 'OK')
    assert.match(nsqd.output, /DISK: full/)
  } finally {
    await nsqd.end('SIGKILL')
    t.diagnostic(sizes(disk.path))
  }
})

function sizes(folder: string): string {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return files.map((file) => `${file} ${statSync(path.join(folder, file)).size}`).join(', ')
}
