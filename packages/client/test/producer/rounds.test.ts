import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate as turnEnd } from 'node:timers/promises'
import type { Connection } from '../../src/connection/connection.ts'
import { Pending } from '../../src/producer/pending.ts'
import { Pipeline } from '../../src/producer/pipeline.ts'
import { resolvePoolOptions } from '../../src/producer/pool-options.ts'
import { Publish } from '../../src/producer/publish.ts'
import { CommandBuffer } from '../../src/transport/command-buffer.ts'
import type { Transport } from '../../src/transport/transport.ts'

const HEAD = Buffer.from('PUB t\n')
const COMMAND_BYTES = HEAD.length + 5

/** Two groups of producers have each sent `count` publishes. `writes` has the number of publishes in each later write. */
async function twoGroups(t: TestContext, count = 8, nextTopic = 't', signal?: AbortSignal) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const writes: number[] = []
  const write = (parts: Buffer[]): boolean =>
    writes.push(Buffer.concat(parts).length / COMMAND_BYTES) > 0
  const commandBuffer = new CommandBuffer({ write } as unknown as Transport)
  const connection = {
    commandBuffer,
    address: { key: 'a:1' },
    partitionTag: 1 as number | undefined,
  }
  const unread: Publish[] = []
  const pipeline = new Pipeline(connection as unknown as Connection, resolvePoolOptions({}), {
    onResult: (publish, error) => error ?? publish.resolve(),
    onUnread: (publish) => unread.push(publish),
    onError() {},
    isLost: () => false,
    onClose() {},
  })
  commandBuffer.mayFlush = () => pipeline.mayFlush()
  const publish = (topic = 't'): Promise<void> => {
    const one = new Publish(topic, HEAD, Buffer.alloc(1))
    new Pending().add(one, signal)
    pipeline.send(one)
    return one.promise
  }
  const publishAgain = (): void => void publish(nextTopic).then(publishAgain)
  for (let i = 0; i < 2 * count; i++) void publish().then(publishAgain)
  await turnEnd()
  writes.length = 0
  const respond = async (): Promise<void> => {
    for (let i = 0; i < count; i++) pipeline.onOk()
    await turnEnd()
  }
  return { writes, unread, connection, pipeline, publish, respond }
}

void test('producers that were answered wait for the others, and all publish together', async (t) => {
  const { writes, respond } = await twoGroups(t)
  await respond()
  assert.deepEqual(writes, [])
  await respond()
  assert.deepEqual(writes, [16])
})

void test('they wait at most 50 ms', async (t) => {
  const { writes, respond } = await twoGroups(t)
  await respond()
  t.mock.timers.tick(50)
  assert.deepEqual(writes, [8])
})

void test('after three waits in a row have run out, none begins for five seconds', async (t) => {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  const { writes, respond } = await twoGroups(t)
  const isHeld = async (): Promise<boolean> => {
    writes.length = 0
    await respond()
    return writes.length === 0
  }
  const runOut = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      assert.equal(await isHeld(), true)
      t.mock.timers.tick(50)
    }
  }
  await runOut(2)
  await respond()
  await respond()
  await runOut(3)
  nowMs = 4_999
  assert.equal(await isHeld(), false)
  nowMs = 5_000
  assert.equal(await isHeld(), true)
})

void test('a publish with a signal does not wait, or it could be sent after its abort', async (t) => {
  const { writes, respond } = await twoGroups(t, 8, 't', new AbortController().signal)
  await respond()
  assert.deepEqual(writes, [8])
})

void test('the response for another topic ends the wait too, if it is the last', async (t) => {
  const { writes, connection, pipeline, respond } = await twoGroups(t)
  await respond()
  connection.partitionTag = undefined
  // Nobody publishes in reaction to these responses.
  t.mock.method(pipeline, 'send', () => {})
  await respond()
  assert.deepEqual(writes, [8])
})

void test('a publish that is no reaction to a response is sent at once, after them', async (t) => {
  const { writes, publish, respond } = await twoGroups(t)
  await respond()
  void publish()
  await turnEnd()
  assert.deepEqual(writes, [9])
})

void test('flush sends them', async (t) => {
  const { writes, pipeline, respond } = await twoGroups(t)
  await respond()
  pipeline.flush()
  assert.deepEqual(writes, [8])
})

void test('a lost connection hands them back as unread', async (t) => {
  const { writes, unread, pipeline, respond } = await twoGroups(t)
  await respond()
  pipeline.onClose(undefined)
  t.mock.timers.tick(50)
  assert.deepEqual([unread.length, writes], [8, []])
})

for (const [what, count, topic] of [
  ['few producers', 3, 't'],
  ['many producers', 300, 't'],
  ['publishes to another topic', 8, 'other'],
] as const) {
  void test(`${what} do not wait`, async (t) => {
    const { writes, respond } = await twoGroups(t, count, topic)
    await respond()
    assert.deepEqual(writes, [count])
  })
}

void test('publishes to a topic without partitions do not wait', async (t) => {
  const { writes, connection, respond } = await twoGroups(t)
  connection.partitionTag = undefined
  await respond()
  assert.deepEqual(writes, [8])
})
