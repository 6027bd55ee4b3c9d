import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import { isOutpaced, Pace } from '../../src/partitions/peers/pace.ts'
import type { Status } from '../../src/partitions/peers/status.ts'

const node = (id: string, slowNodes: string[] | undefined, isAvailable = true): Status =>
  ({ id, slowNodes, isAvailable, shards: [] }) as unknown as Status

for (const [situation, others, expected] of [
  ['both others name it', [node('b', ['a']), node('c', ['a'])], true],
  ['one link is slow', [node('b', ['a']), node('c', [])], false],
  ['every link is slow', [node('b', ['a', 'c']), node('c', ['a', 'b'])], false],
  ['there are two nodes', [node('b', ['a'])], false],
  ['it is alone', [], false],
  ['one of the others drains', [node('b', ['a']), node('c', ['a'], false)], false],
  ['one of the others is old', [node('b', ['a']), node('c', undefined)], false],
  [
    'it is one of two slow nodes',
    [node('b', ['a', 'c', 'd'], false), node('c', ['a', 'b']), node('d', ['a', 'b'])],
    true,
  ],
] as const) {
  test(`a node is ${expected ? '' : 'not '}slow when ${situation}`, () => {
    assert.equal(isOutpaced('a', others), expected)
  })
}

/** Node `a`, whose pings `b` answers after `delayMs`. */
function pinging() {
  const timeline = new Timeline()
  const clock = new ProcessClock(timeline, 0)
  const state = {
    delayMs: 1,
    otherMs: 1,
    pings: 0,
    isSilent: false,
    others: [node('b', []), node('c', [])],
  }
  const pace = new Pace({
    clock,
    logger: SILENT_LOGGER,
    signal: new AbortController().signal,
    peers: {
      self: node('a', []),
      get others() {
        return state.others
      },
      heardMs: (id) => (state.isSilent && id === 'b' ? -Infinity : clock.now()),
    },
    requests: {
      handle() {},
      send(id) {
        state.pings += 1
        const ms = id === 'b' ? state.delayMs : state.otherMs
        return new Promise((resolve) => clock.after(ms, () => resolve(Buffer.alloc(0))))
      },
    },
  })
  const pass = async (seconds: number): Promise<string[]> => {
    for (let i = 0; i < seconds; i++) {
      pace.tick()
      pace.statusChanged()
      await timeline.pass(1_000)
    }
    return pace.slowNodes
  }
  return { state, pace, pass }
}

test('a node is named after about 8 s of late responses, and until they are long over', async () => {
  const { state, pass } = pinging()
  state.delayMs = 350
  assert.deepEqual(await pass(60), [])
  state.delayMs = 800
  assert.deepEqual([await pass(7), await pass(6), await pass(60)], [[], ['b'], ['b']])
  state.delayMs = 1
  assert.deepEqual([await pass(15), await pass(8)], [['b'], []])
})

test('a node that was paused is not named when it returns', async () => {
  const { state, pass } = pinging()
  const [b, c] = state.others
  await pass(5)
  Object.assign(state, { delayMs: 20_000, isSilent: true })
  await pass(3)
  state.others = [c!]
  await pass(17)
  Object.assign(state, { delayMs: 1, isSilent: false, others: [b, c] })
  for (let i = 0; i < 5; i++) assert.deepEqual(await pass(1), [])
})

test('a node that is blocked for seconds, again and again, is named', async () => {
  const { state, pass } = pinging()
  const [b, c] = state.others
  state.delayMs = 4_400
  for (let i = 0; i < 3; i++) {
    state.others = [b!, c!]
    state.isSilent = false
    await pass(1)
    state.isSilent = true
    await pass(2)
    state.others = [c!]
    await pass(2)
  }
  assert.deepEqual(await pass(0), ['b'])
})

test('a ping that waits long is a dropout only while another node answers', async () => {
  for (const [delayMs, otherMs, expected] of [
    [1_600, 1, ['b']],
    [1_450, 1, ['b']],
    [1_200, 1, []],
    [1_600, 1_600, []],
  ] as const) {
    const { state, pace, pass } = pinging()
    const dropouts: string[] = []
    pace.onDropout = (id) => void dropouts.push(id)
    Object.assign(state, { delayMs, otherMs })
    await pass(2)
    assert.deepEqual(dropouts, expected)
  }
})

test('two nodes send no pings, and old ones get none', async () => {
  const { state, pass } = pinging()
  state.others = [node('b', []), node('c', undefined)]
  await pass(5)
  assert.equal(state.pings, 0)
})

test('a slow node closes its consumers only at first, and resumes when another node drains', async () => {
  const { state, pace, pass } = pinging()
  state.others = [node('b', ['a']), node('c', ['a'])]
  await pass(9)
  assert.deepEqual([pace.isSlow, pace.closesConsumers], [true, true])
  state.others = [node('b', ['a', 'c']), node('c', ['a', 'b'])]
  await pass(5)
  assert.deepEqual([pace.isSlow, pace.closesConsumers], [true, false])
  state.others[1] = node('c', ['a'], false)
  await pass(3)
  assert.equal(pace.isSlow, false)
})

for (const [heard, others, isSlow, leavesShards] of [
  ['nobody', [], true, false],
  ['one node that still names it', [node('b', ['a'])], true, true],
  ['one node that takes no shards', [node('b', ['a'], false)], false, false],
  ['one node that no longer names it', [node('b', [])], false, false],
] as const) {
  test(`a slow node that hears ${heard} ${isSlow ? 'stays slow for 20 s' : 'resumes'}`, async () => {
    const { state, pace, pass } = pinging()
    state.others = [node('b', ['a']), node('c', ['a'])]
    await pass(1)
    state.others = [...others]
    await pass(3)
    assert.deepEqual([pace.isSlow, pace.leavesShards], [isSlow, leavesShards])
    await pass(17)
    assert.deepEqual([pace.isSlow, pace.leavesShards], [false, false])
  })
}

test('a nearby node is named if its responses keep waiting for a resent packet', async () => {
  const { state, pass } = pinging()
  await pass(2)
  state.delayMs = 150
  assert.deepEqual(await pass(30), [])
  state.delayMs = 205
  assert.deepEqual(await pass(10), ['b'])
})

test('a node whose announcements keep expiring is named, although it gets few pings', async () => {
  const { state, pass } = pinging()
  const [b, c] = state.others
  for (let i = 0; i < 6; i++) {
    state.others = [b!, c!]
    await pass(1)
    state.others = [c!]
    await pass(2)
  }
  assert.deepEqual(await pass(0), ['b'])
})

test('late responses do not count while a node restores, unless it was named before', async () => {
  const { state, pace, pass } = pinging()
  const [b, c] = state.others as [Status, Status]
  const restoring = [{ ...b, shards: [{ shard: 0, term: 2, isServing: false }] }, c]
  const dropouts: string[] = []
  pace.onDropout = (id) => void dropouts.push(id)
  Object.assign(state, { delayMs: 2_500, others: restoring })
  assert.deepEqual(await pass(61), [])
  // The last late response follows the announcement that the restore has ended.
  Object.assign(state, { delayMs: 1, others: [b, c] })
  assert.deepEqual([await pass(5), dropouts], [[], []])
  state.delayMs = 2_500
  assert.deepEqual(await pass(15), ['b'])
  state.others = restoring
  assert.deepEqual(await pass(60), ['b'])
})
