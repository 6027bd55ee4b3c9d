import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { test } from 'node:test'
import { until } from '@tsq/testing'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { Producer } from '../../src/producer/producer.ts'
import { FakeLookupd } from '../support/fake-lookupd.ts'
import { codesOf, Node, QUICK } from '../support/publishing.ts'

const timers = (): string[] => process.getActiveResourcesInfo().filter((name) => name === 'Timeout')

for (const Kind of [Producer, ProducerPool]) {
  void test(`${Kind.name}: close sends what is queued, then leaves nothing open`, async () => {
    await using node = await Node.start()
    const before = timers()
    const producer = new Kind({ nsqd: node.address, batchMaxMessages: 9, batchLingerMs: 60_000 })
    const { signal } = new AbortController()
    const codes = codesOf(['1', '2', '3'].map((body) => producer.publish('t', body, { signal })))
    const closing = producer.close()
    assert.equal(producer.close(), closing)
    await assert.rejects(producer.publish('t', 'late'), { code: 'ERR_CLOSED' })
    await closing
    assert.equal(producer.stats.pendingMessages, 0)
    assert.deepEqual(timers(), before)
    assert.deepEqual(getEventListeners(signal, 'abort'), [])
    assert.deepEqual(await codes, ['ok', 'ok', 'ok'])
    assert.deepEqual(node.stored, ['1', '2', '3'])
    await until('the socket is closed', () => node.fake.last.isClosed)
  })

  void test(`${Kind.name}: close does not wait for the back-off to end`, async () => {
    await using node = await Node.start()
    await node.fake.close()
    const slow = { reconnectMinMs: 3_000_000, reconnectMaxMs: 3_000_000 }
    const producer = new Kind({ nsqd: node.address, ...slow })
    const publishing = producer.publish('t', 'x')
    await once(producer, 'error')
    await node.restart()
    await Promise.all([producer.close(), publishing])
    assert.deepEqual(node.stored, ['x'])
  })

  void test(`${Kind.name}: close rejects what is left after its timeout`, async () => {
    for (const [held, code] of [
      ['holdsHandshakes', 'ERR_CLOSED'],
      ['holdsResponses', 'ERR_OUTCOME_UNKNOWN'],
    ] as const) {
      await using node = await Node.start()
      node[held] = true
      const before = timers()
      const producer = new Kind({ nsqd: node.address, closeTimeoutMs: 10, ...QUICK })
      const codes = codesOf([producer.publish('t', 'x')])
      const sent = held === 'holdsResponses' ? 1 : 0
      await until('held', () => node.fake.sessions.length === 1 && node.stored.length === sent)
      await producer.close()
      assert.deepEqual(await codes, [code])
      await until('the socket is closed', () => node.fake.last.isClosed)
      assert.deepEqual(timers(), before)
      assert.equal(node.fake.sessions.length, 1)
    }
  })

  void test(`${Kind.name}: a listener may close it`, async () => {
    await using node = await Node.start()
    const producer = new Kind({ nsqd: node.address }) as Producer
    const closed: Promise<void>[] = []
    const close = (): void => void closed.push(producer.close())
    await producer.on('connect', close).on('disconnect', close).publish('t', 'x')
    await closed[0]
    assert.deepEqual([closed.length, new Set(closed).size], [2, 1])
  })
}

void test('a pool that is closed at once still discovers its nodes', async () => {
  await using node = await Node.start()
  await using lookupd = await FakeLookupd.start([node.fake.port])
  const pool = new ProducerPool({ lookupd: lookupd.address })
  await Promise.all([pool.publish('t', 'x', { key: 'k' }), pool.close()])
  assert.deepEqual(node.stored, ['x'])
})

void test('closing a pool ends its request to nsqlookupd', async () => {
  await using lookupd = await FakeLookupd.start()
  lookupd.isSilent = true
  const pool = new ProducerPool({ lookupd: lookupd.address, lookupdPollTimeoutMs: 300_000 })
  await until('asked', () => lookupd.requests.length === 1)
  await pool.close()
  await until('the socket is closed', () => lookupd.requests[0]!.socket.destroyed)
})
