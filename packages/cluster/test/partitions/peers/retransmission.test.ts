import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import { LastResponses, retransmit } from '../../../src/partitions/peers/retransmission.ts'
import { NotDelivered } from '../../../src/replication/transport.ts'

const RESPONSE = Buffer.from('done')
const never = () => new Promise<Buffer>(() => undefined)
const respond = async () => RESPONSE
const noResponders = () => Promise.reject(new NotDelivered('no responders'))
const disconnect = () => Promise.reject(new Error('connection closed'))

/** The last outcome applies to all further copies. */
async function run(outcomes: (() => Promise<Buffer>)[], wantedMs = Infinity) {
  const timeline = new Timeline()
  const startMs = timeline.now
  const sentMs: number[] = []
  const transmit = () => (outcomes[sentMs.push(timeline.now - startMs) - 1] ?? outcomes.at(-1)!)()
  const isWanted = () => timeline.now - startMs < wantedMs
  const settled = retransmit(new ProcessClock(timeline, 0), 8_000, transmit, isWanted).catch(
    (error: unknown) => error,
  )
  await timeline.pass(20_000)
  return { result: await settled, sentMs }
}

test('a request is retransmitted with a backoff until its timeout', async () => {
  assert.deepEqual(await run([never]), {
    result: new Error('timeout'),
    sentMs: [0, 500, 1_500, 3_500, 5_500, 7_500],
  })
})

test('a response ends the retransmissions, also after a lost connection', async () => {
  assert.deepEqual(await run([respond]), { result: RESPONSE, sentMs: [0] })
  assert.deepEqual(await run([disconnect, noResponders, respond]), {
    result: RESPONSE,
    sentMs: [0, 0, 500],
  })
})

test('only the first copy is replaced at once when its connection is lost', async () => {
  assert.deepEqual(await run([disconnect]), {
    result: new Error('connection closed'),
    sentMs: [0, 0, 500, 1_500, 3_500, 5_500, 7_500],
  })
  assert.deepEqual((await run([disconnect], 0)).sentMs, [0])
})

test('a request counts as undelivered only if that is true of its sole copy', async () => {
  assert.deepEqual(await run([noResponders]), {
    result: new NotDelivered('no responders'),
    sentMs: [0],
  })
  assert.deepEqual((await run([never, noResponders])).result, new Error('no responders'))
})

test('an abandoned request is not retransmitted', async () => {
  assert.deepEqual(await run([never], 1_000), { result: new Error('timeout'), sentMs: [0, 500] })
})

test('the receiver executes each request once, and none after its successor', async () => {
  const responses = new LastResponses()
  const executed: string[] = []
  const receive = async (slot: string, number: number) => {
    const execute = async () => Buffer.from(String(executed.push(slot + number)))
    return (await responses.once(slot, number, execute))?.toString()
  }
  const arrivals = [
    receive('a', 1),
    receive('a', 1),
    receive('a', 4),
    receive('b', 2),
    receive('a', 1),
    receive('a', 3),
  ]
  assert.deepEqual(await Promise.all(arrivals), ['1', '1', '2', '3', undefined, undefined])
  assert.deepEqual(executed, ['a1', 'a4', 'b2'])
})

test('the receiver forgets the least recently used of more than 4,096 slots', () => {
  const responses = new LastResponses()
  for (const slot of ['used', 'idle']) void responses.once(slot, 2, respond)
  void responses.once('used', 3, respond)
  for (let slot = 0; slot < 4_095; slot++) void responses.once(String(slot), 1, respond)
  assert.equal(responses.once('used', 1, respond), undefined)
  assert.notEqual(responses.once('idle', 1, respond), undefined)
})
