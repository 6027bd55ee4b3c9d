import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SlowLeaders } from '../../../src/replication/nats/slow-leaders.ts'

for (const [situation, tookMs, otherMs, bytes, expected] of [
  ['is slow while another is quick', [1_600, 1_600, 1_600], 5, 100, [false, true, false]],
  ['is as slow as another', [1_600, 1_600, 1_600], 800, 100, [false, false, false]],
  ['is slow only now and then', [1_600, 500, 1_600], 5, 100, [false, false, false]],
  ['gets large records', [1_600, 1_600, 1_600], 5, 1_000_000, [false, false, false]],
] as const) {
  test(`a stream that ${situation} ${expected[1] ? 'gets another' : 'keeps its'} leader`, () => {
    const leaders = new SlowLeaders()
    const verdicts = tookMs.map((ms, i) => {
      const startMs = 2_000 * i
      assert.ok(!leaders.acknowledged('other', 100, startMs + 10, startMs + 10 + otherMs))
      return leaders.acknowledged('stream', bytes, startMs, startMs + ms)
    })
    assert.deepEqual(verdicts, expected)
  })
}

for (const [outcome, response, expected] of [
  ['has its response is repeated after the next write', () => Promise.resolve(), [0, 19]],
  [
    'may still be queued is repeated after 20 s',
    () => Promise.reject(new Error('closed')),
    [0, 20],
  ],
] as const) {
  test(`a request for a handover that ${outcome}`, async () => {
    const leaders = new SlowLeaders()
    const asked: number[] = []
    for (const second of [0, 5, 19, 20]) {
      if (second === 19) leaders.writing('stream', 16_000)
      leaders.replace('stream', second * 1_000, () => (asked.push(second), response()))
      await Promise.resolve()
    }
    assert.deepEqual(asked, expected)
  })
}

test('a leader whose disk stalls again hands over to the follower that has failed least', () => {
  const leaders = new SlowLeaders()
  leaders.writing('stream', 0)
  leaders.listed('stream', 'a', ['b', 'c'])
  leaders.trust.failed('b', 0)
  const write = (startMs: number, tookMs: number): boolean =>
    leaders.acknowledged('stream', 100, startMs, startMs + tookMs)
  assert.deepEqual([write(0, 3_000), write(4_000, 5), write(8_000, 3_000)], [false, false, false])
  assert.ok(write(11_000, 5), 'it is asked once it has heard from its followers again')
  const successors: unknown[] = []
  leaders.replace('stream', 11_000, async (successor) => successors.push(successor))
  assert.deepEqual(successors, ['c'])
  assert.deepEqual([write(12_000, 5), write(32_000, 5)], [false, true])
})

test("a server's streams are spread, and a repeated request names the other follower", async () => {
  const leaders = new SlowLeaders()
  const successors: unknown[] = []
  for (const stream of ['one', 'two', 'two', 'one']) {
    leaders.writing(stream, 0)
    leaders.listed(stream, 'a', ['c', 'b'])
    leaders.replace(stream, 0, async (successor) => successors.push(successor))
    await Promise.resolve()
  }
  assert.deepEqual(successors, ['b', 'c', 'b', 'c'])
})

function ledByA(...streams: string[]): SlowLeaders {
  const leaders = new SlowLeaders()
  for (const stream of streams) {
    leaders.writing(stream, 0)
    leaders.listed(stream, 'a', ['b', 'c'])
  }
  return leaders
}

test('a silent leader hands over only after a second attempt', () => {
  const leaders = ledByA('stalled', 'hung', 'elected')
  for (const stream of ['stalled', 'hung', 'elected']) assert.ok(!leaders.unanswered(stream, 3_000))
  assert.ok(!leaders.acknowledged('stalled', 100, 0, 3_200))
  assert.ok(!leaders.acknowledged('elected', 100, 4_000, 4_005))
  assert.ok(leaders.unanswered('hung', 5_000))
  assert.ok(!leaders.unanswered('elected', 5_000))
})

test('a leader that is still slow on probation hands all streams over, if its followers are trusted', () => {
  for (const areTrusted of [true, false]) {
    const leaders = ledByA('one', 'two')
    if (!areTrusted) leaders.trust.failed('b', 0)
    const write = (stream: string, startMs: number, tookMs: number): boolean => {
      leaders.writing(stream, startMs)
      return leaders.acknowledged(stream, 100, startMs, startMs + tookMs)
    }
    assert.deepEqual([write('one', 0, 1_200), write('two', 1_300, 5)], [false, false])
    assert.deepEqual([write('one', 1_400, 1_200), write('two', 2_700, 5)], [areTrusted, areTrusted])
    // One slow write after the probation moves nothing.
    assert.equal(write('one', 2_000_000, 1_200), false)
  }
})

test('a leader is not blamed for a write during which a follower failed', () => {
  const leaders = ledByA('stream')
  leaders.trust.failed('b', 1_500)
  leaders.acknowledged('stream', 100, 0, 2_000)
  assert.equal(leaders.trust.probationOf('a', 2_000), undefined)
  leaders.acknowledged('stream', 100, 2_000, 4_000)
  assert.equal(leaders.trust.probationOf('a', 4_000)?.failures, 1)
})

for (const [stalling, expected] of [
  [['c'], ['b']],
  [['b', 'c'], []],
] as const) {
  test(`no stream goes to a server whose routes keep stalling: ${stalling.join(', ')}`, () => {
    const leaders = ledByA('s')
    leaders.trust.failed('b', 0)
    for (const name of stalling) for (const ms of [0, 3_000]) leaders.trust.returned(name, ms)
    const successors: unknown[] = []
    leaders.replace('s', 5_000, async (successor) => successors.push(successor))
    assert.deepEqual(successors, expected)
  })
}
