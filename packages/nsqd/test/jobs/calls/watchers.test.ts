// A node's watchers, with watches that the test drives.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import type { JobUpdate, WatchRequest } from '@tsq/protocol'

import { parseWatch, parseWatchRequest } from '../../../src/jobs/parse.ts'
import {
  type CheckedWatch,
  LINGER_MS,
  MAX_UNSENT_BYTES,
  MAX_WATCHES,
  type Tell,
} from '../../../src/jobs/watching/watcher.ts'
import { MAX_WATCHERS, nodeOfWatcher, Watchers } from '../../../src/jobs/watching/watchers.ts'

const LOST = { code: 'WATCHER_NOT_FOUND' }
const JOB = { id: 'a', message_id: '', state: 'running' } as const
const changed = (progress: string): JobUpdate => ({
  outcome: 'changed',
  job: { ...JOB, progress_json: progress },
})
const watches = (count: number, first = 0): CheckedWatch[] =>
  Array.from({ length: count }, (_, i) => ({ key: first + i, topic: 't', channel: 'c', id: 'a' }))

function setUp() {
  const clock = new ManualClock()
  const watchers = new Watchers(clock)
  const open = new Map<number, Tell>()
  const send = (request: WatchRequest<CheckedWatch>) =>
    watchers.serve(request, 'node.1', ({ key }, tell) => {
      open.set(key, tell)
      return () => void open.delete(key)
    })
  const take = (request: WatchRequest<CheckedWatch>) => {
    const response = send({ ...request, wait_ms: 0 })
    clock.run()
    return response
  }
  return { clock, watchers, open, send, take }
}

test('a waiting request gets the latest update of each watch, and a second request edits them', async () => {
  const { clock, open, send, take, watchers } = setUp()
  const { watcher } = await take({ watch: watches(2) })
  assert.equal(nodeOfWatcher(watcher), 'node.1')
  const waiting = send({ watcher, wait_ms: 5_000 })
  await send({ watcher, watch: watches(1, 2), forget: [1] })
  for (const progress of ['1', '2']) open.get(0)!(changed(progress))
  open.get(2)!({ outcome: 'ended' })
  clock.run()
  assert.deepEqual((await waiting).updates, [
    { key: 0, ...changed('2') },
    { key: 2, outcome: 'ended' },
  ])
  assert.deepEqual([[...open.keys()], watchers.watchCount], [[0], 1])
})

test('a watcher ends if a response may be lost, or after its last request', async () => {
  const { clock, open, send, take, watchers } = setUp()
  const ends: ((watcher: string) => Promise<unknown>)[] = [
    (watcher) => (open.get(0)!(changed('1')), take({ watcher })),
    async (watcher) => void assert.rejects(send({ watcher, wait_ms: 5_000 }), LOST),
    async () => clock.advance(LINGER_MS),
  ]
  for (const end of ends) {
    const { watcher } = await take({ watch: watches(1) })
    await end(watcher)
    await assert.rejects(take({ watcher }), LOST)
    assert.deepEqual([open.size, watchers.watchCount], [0, 0])
  }
})

test('a waiting request ends with its last watch, and at a shutdown', async () => {
  const { clock, send, take, watchers } = setUp()
  const { watcher } = await take({ watch: watches(1) })
  const emptied = send({ watcher, wait_ms: 5_000 })
  await send({ watcher, forget: [0] })
  clock.run()
  assert.deepEqual((await emptied).updates, [])
  const waiting = send({ watcher, watch: watches(1), wait_ms: 5_000 })
  watchers.close()
  await assert.rejects(waiting, { code: 'EXITING' })
  await assert.rejects(take({}), { code: 'EXITING' })
})

test('a watch beyond the limit is refused, and the others go on', async () => {
  const { open, take, watchers } = setUp()
  const { updates } = await take({ watch: watches(MAX_WATCHES + 1) })
  assert.deepEqual(
    updates.map((one) => [one.key, 'code' in one && one.code]),
    [[MAX_WATCHES, 'TOO_MANY_WATCHES']],
  )
  assert.deepEqual([open.size, watchers.watchCount], [MAX_WATCHES, MAX_WATCHES])
})

test('at the limit of watchers, an empty one makes room, and otherwise a new one is refused', async () => {
  const { send, take } = setUp()
  const { watcher } = await send({})
  for (let key = 0; key < MAX_WATCHERS; key++) await send({ watch: watches(1, key) })
  await assert.rejects(take({ watcher }), LOST)
  await assert.rejects(send({}), { code: 'TOO_MANY_WATCHES' })
})

test('results that nobody takes are limited, and a response has only some of them', async () => {
  const { open, take } = setUp()
  const result = 'x'.repeat(2 ** 20)
  const fitting = MAX_UNSENT_BYTES / result.length
  let { watcher } = await take({ watch: watches(fitting + 1) })
  for (const tell of open.values()) tell({ outcome: 'ended', job: { ...JOB, result_json: result } })
  const outcomes: string[] = []
  while (outcomes.length <= fitting) {
    const response = await take({ watcher })
    assert.ok(response.updates.length <= 4)
    outcomes.push(...response.updates.map(({ outcome }) => outcome))
    watcher = response.watcher
  }
  assert.deepEqual(outcomes, [...Array<string>(fitting).fill('ended'), 'unknown'])
})

test('a request or a watch with a wrong field is refused by its name', () => {
  const requests = [
    [[], /expected a JSON object/],
    [{ wait: 1 }, /"wait" is not a field/],
    [{ wait_ms: 10_001 }, /wait_ms must be an integer from 0 to 10000/],
    [{ watch: [{ id: 'a' }] }, /watch must be a list of up to 1000 objects with an integer key/],
    [{ watch: watches(1_001) }, /up to 1000/],
    [{ forget: ['1'] }, /forget must be/],
  ] as const
  for (const [request, problem] of requests)
    assert.match(parseWatchRequest(request) as string, problem)
  // Only other nodes may send these two fields, since those have checked the permission.
  for (const field of ['message_id', 'refusal', 'for'])
    assert.match(parseWatch({ ...watches(1)[0]!, [field]: 'x' }) as string, new RegExp(field))
})
