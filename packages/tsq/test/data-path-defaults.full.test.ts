import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { createLogger, LOCK_FILE_NAME, resolveOptions } from '@tsq/daemon'
import { Nsqd, nsqdOptions } from '@tsq/nsqd'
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

test('nsqd syncs however it is started, unless --ack-after says otherwise', () => {
  assert.equal(ackAfter([]), 'fsync')
  assert.equal(ackAfter([], 'replicate_to = "nats://a:4222"'), 'fsync')
  assert.equal(ackAfter([], 'ack_after = "write"'), 'write')
  assert.equal(ackAfter([], '', { TSQ_NSQD_ACK_AFTER: 'memory' }), 'memory')
})

test('--sync-by-default is accepted from any source, and changes nothing', () => {
  assert.equal(ackAfter(['--sync-by-default']), 'fsync')
  assert.equal(ackAfter([], 'sync_by_default = false'), 'fsync')
  assert.equal(ackAfter([], '', { TSQ_NSQD_SYNC_BY_DEFAULT: 'true' }), 'fsync')
  assert.equal(ackAfter(['--sync-by-default', '--ack-after=write']), 'write')
})

test("nsqd's first log lines say what an OK means, and name the other choice", async () => {
  using folder = new TempFolder('defaults')
  const firstLines = async (options: object): Promise<string> => {
    const lines: string[] = []
    const logger = createLogger({ destination: { write: (line: string) => void lines.push(line) } })
    const location = { dataPath: folder.path, tcpAddress: '127.0.0.1:0', httpAddress: '' }
    await (await Nsqd.start({ ...options, ...location }, logger)).close()
    return lines.slice(0, 3).join('')
  }
  assert.match(await firstLines({}), /awaits each message.*--ack-after=write.*durability=written/)
  assert.match(await firstLines({ ackAfter: 'write' }), /a power cut can lose .* last 2s/)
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
