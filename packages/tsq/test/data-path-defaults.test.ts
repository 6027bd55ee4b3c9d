import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { LOCK_FILE_NAME, resolveOptions } from '@tsq/daemon'
import { nsqdOptions } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { Admin, openBroker, Producer } from '../src/index.ts'

function ackAfter(argv: string[], file = '', env = {}): unknown {
  const resolved = resolveOptions(nsqdOptions, {
    program: 'nsqd',
    argv: ['--config=nsqd.cfg', ...argv],
    readFile: () => file,
    env,
  })
  return resolved.kind === 'options' ? resolved.values.ackAfter : resolved
}

test('--sync-by-default gives way to replication, and to --ack-after from any source', () => {
  const flag = '--sync-by-default'
  assert.equal(ackAfter([]), 'write')
  assert.equal(ackAfter([flag]), 'fsync')
  assert.equal(ackAfter([], '', { TSQ_NSQD_SYNC_BY_DEFAULT: 'true' }), 'fsync')
  assert.equal(ackAfter([flag], 'replicate_to = "nats://a:4222"'), 'write')
  assert.equal(ackAfter([flag], 'ack_after = "write"'), 'write')
  assert.equal(ackAfter([flag], '', { TSQ_NSQD_ACK_AFTER: 'memory' }), 'memory')
})

const levelWith = async (options: object) => {
  await using broker = await openBroker(options as { dataPath: string })
  using admin = new Admin({ nsqd: broker })
  await admin.createTopic('t')
  return (await admin.listTopics()).topics[0]!.durability
}

test('a broker with a data path syncs unless told otherwise, and one in memory does not', async () => {
  using folder = new TempFolder('defaults')
  assert.equal(await levelWith({ dataPath: folder.path }), 'synced')
  assert.equal(await levelWith({ dataPath: folder.path, ackAfter: 'write' }), 'written')
  assert.equal(await levelWith({ inMemory: true }), 'memory')
})

test('a data path is private to its owner, whatever the umask', async (t) => {
  const umask = process.umask(0)
  t.after(() => process.umask(umask))
  using folder = new TempFolder('defaults')
  {
    await using broker = await openBroker({ dataPath: folder.at('data') })
    await using producer = new Producer({ nsqd: broker })
    await producer.publish('orders', 'private')
  }
  const entries = readdirSync(folder.path, { recursive: true, encoding: 'utf8' })
  assert.ok(entries.includes(path.join('data', 'topics', 'orders')))
  const shared = entries.filter((entry) => (statSync(folder.at(entry)).mode & 0o077) !== 0)
  // The lock is empty, and a service must be able to take it after root.
  assert.deepEqual(
    shared.filter((entry) => path.basename(entry) !== LOCK_FILE_NAME),
    [],
  )
})
