import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { findFreePort, TempFolder, until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

const LOCAL = {
  tcpAddress: '127.0.0.1:0',
  httpAddress: '127.0.0.1:0',
  broadcastAddress: '127.0.0.1',
}

test('calls wait for a node that restarts, reject for one that stays away, and ignore a tombstoned one', async (t) => {
  const lookupd = await Nsqlookupd.start(LOCAL)
  t.after(() => lookupd.close())
  const connection = lookupd.httpAddress
  const untilListed = (count: number) =>
    until(`${count} nodes are listed`, async () => {
      const response = await fetch(`http://${connection}/lookup?topic=mail`)
      return ((await response.json()) as { producers?: unknown[] }).producers?.length === count
    })
  const discovery = { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }
  const folder = new TempFolder('stopped-node')
  const httpAddress = `127.0.0.1:${await findFreePort()}`
  const options = { ...LOCAL, ...discovery, httpAddress, nodeId: 1, dataPath: folder.path }
  let owner = await Nsqd.start(options)
  t.after(() => owner.close().finally(() => folder[Symbol.dispose]()))
  const other = await startNsqd(t, 2, discovery)
  for (const nsqd of [owner, other]) {
    await using direct = new Queue('mail', { connection: nsqd.httpAddress })
    const ids = nsqd === owner ? ['find', 'cancel', 'replace', 'promote', 'update'] : ['other']
    await direct.addBulk(ids.map((id) => ({ id, data: 'old', delay: '1h' })))
    if (nsqd === owner) await direct.pause()
  }
  const post = (path: string, body: string) =>
    fetch(`http://${other.httpAddress}${path}`, { method: 'POST', body })
  const receive = async (): Promise<string> => {
    const response = await post('/receive', '{"topic":"mail","channel":"workers","wait":"10s"}')
    return ((await response.json()) as { messages: { token: string }[] }).messages[0]!.token
  }
  // The stopped node may have a later job with this id.
  await post('/pub?topic=mail&id=ended', '1')
  assert.ok((await post('/finish', JSON.stringify({ token: await receive() }))).ok)
  await untilListed(2)
  await owner.close()
  await untilListed(1)

  await using patient = new Queue('mail', { connection, timeoutMs: 120_000 })
  const waiting = Promise.all([
    patient.find('find').then((job) => job?.state),
    patient.cancel('cancel'),
    patient.add('new', { id: 'replace', replace: true, delay: '1h' }).then(({ status }) => status),
    patient.promote('promote'),
    patient.update('update', { data: 'new' }),
  ])
  // Neither a job on a running node nor a queue that the stopped node never had waits for it.
  const replacement = await patient.add('new', { id: 'other', replace: true, delay: '1h' })
  assert.equal(replacement.status, 'replaced')
  const warnings: string[] = []
  await using unrelated = new Queue('sms', { connection, timeoutMs: 120_000 })
  unrelated.on('warning', (text) => warnings.push(text))
  assert.deepEqual(
    [await unrelated.cancel('a'), (await unrelated.list()).complete],
    ['not_found', true],
  )

  await using hasty = new Queue('mail', { connection, timeoutMs: 5_000 })
  hasty.on('warning', (text) => warnings.push(text))
  assert.equal((await hasty.list()).complete, false)
  const away = new RegExp(`tsq forget ${httpAddress}`)
  const byId = ['find', 'cancel', 'promote', 'retry', 'rerun', 'drop'] as const
  for (const id of ['find', 'ended', '0'.repeat(16)]) {
    for (const call of byId) await assert.rejects(hasty[call](id), away, `${call} of ${id}`)
    await assert.rejects(hasty.update(id, { data: 1 }), away)
  }
  for (const call of ['counts', 'recordsSince', 'isPaused', 'pause', 'resume'] as const) {
    await assert.rejects(hasty[call](), away, call)
  }
  for (const delay of ['1h', null]) await assert.rejects(hasty.hold(delay), away)

  // Adding goes on, and so does every call for a job that a running node has pending.
  assert.deepEqual(await hasty.add(1, { id: 'plain' }), { id: 'plain', status: 'added' })
  assert.equal(await hasty.promote('plain'), 'waiting')
  await receive()
  assert.deepEqual(
    [await hasty.cancel('plain'), await hasty.cancel('other')],
    ['running', 'cancelled'],
  )
  const unnamed = await (await post('/pub?topic=mail&answer=id', '1')).text()
  assert.equal(await hasty.cancel(/[0-9a-f]{16}/.exec(unnamed)![0]), 'cancelled')
  const added = await hasty.add(1, { id: 'new', replace: true })
  assert.deepEqual(added, { id: 'new', status: 'added', complete: false })
  assert.match(warnings.join(), away)
  const isPaused = patient.isPaused()

  owner = await Nsqd.start(options)
  assert.deepEqual(await waiting, ['delayed', 'cancelled', 'replaced', 'promoted', 'updated'])
  assert.equal(await isPaused, true)

  await untilListed(2)
  await fetch(`http://${connection}/topic/tombstone?topic=mail&node=${httpAddress}`, {
    method: 'POST',
  })
  await owner.close()
  assert.equal(await hasty.find('find'), undefined)
  assert.equal(warnings.length, 1)
})

test('a replacement adds its job on the node to which a plain add of its id goes', async (t) => {
  await using lookupd = await Nsqlookupd.start(LOCAL)
  for (const id of [1, 2, 3])
    await startNsqd(t, id, { nsqlookupdTcpAddresses: [lookupd.tcpAddress] })
  await until('all are listed', async () => {
    const response = await fetch(`http://${lookupd.httpAddress}/nodes`)
    return ((await response.json()) as { producers: unknown[] }).producers.length === 3
  })
  await using queue = new Queue('mail', { connection: lookupd.httpAddress, fairBy: 'key' })
  for (let i = 0; i < 12; i++) {
    const job = { id: `job-${i}`, key: i % 2 === 0 ? `key-${i}` : undefined }
    assert.equal((await queue.add(1, { ...job, replace: true })).status, 'added')
    assert.equal((await queue.add(1, job)).status, 'duplicate')
  }
})
