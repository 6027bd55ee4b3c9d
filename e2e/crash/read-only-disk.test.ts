import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Client, NsqdProcess, until } from '@tsq/testing'

import { consume, leaveBacklog } from './backlog.ts'
import { SmallDisk } from './small-disk.ts'

const SMALL_SEGMENTS = ['--max-bytes-per-file=100000']

test('nsqd survives a file system that turns read-only, and recovers by itself', async (t) => {
  using disk = SmallDisk.mount(8 << 20)
  if (disk === undefined) {
    t.skip('mounting a tmpfs is not permitted: run as root on Linux')
    return
  }
  await leaveBacklog(disk.path, 20, SMALL_SEGMENTS)

  // Remount before the first publish, because that fails while a file is open for writing.
  const nsqd = new NsqdProcess({ dataPath: disk.path, flags: SMALL_SEGMENTS })
  try {
    await nsqd.listening()
    await disk.makeReadOnly()
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('orders', 'billing', 5)
    for (let i = 0; i < 20; i++) assert.equal(await consume(consumer), `m${i}`)
    await until('the fault shows', async () => /^NOK - .*EROFS/.test(await nsqd.get('/ping')))
    assert.equal((await nsqd.post('/pub?topic=orders', 'refused')).status, 503)

    disk.makeWritable()
    await until('it is healthy again', async () => (await nsqd.get('/ping')) === 'OK')
    assert.equal((await nsqd.post('/pub?topic=orders', 'taken')).status, 200)
    assert.equal(await consume(consumer), 'taken')
  } finally {
    await nsqd.end('SIGKILL')
  }
})
