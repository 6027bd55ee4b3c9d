import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import {
  CAMPAIGN_MS,
  DROPOUT_MS,
  PROBATION,
  ROTATION,
  SLOW_WRITE_MS,
} from '../../../../src/detection/times.ts'
import { Trust } from '../../../../src/detection/trust.ts'
import {
  LeaderRotation,
  type RotationContext,
} from '../../../../src/replication/nats/servers/leader-rotation.ts'

const HANDOVER_MS = 60
const never = () => new Promise<never>(() => undefined)
const refuse = () => Promise.reject(new Error('JetStream system temporarily unavailable'))

/** A stream on the servers a, b and c, whose listing always names a as the leader. */
class Stream {
  readonly timeline = new Timeline()
  readonly clock = new ProcessClock(this.timeline)
  readonly trust = new Trust()
  readonly rotation: LeaderRotation
  readonly successors: string[] = []
  leader: string | undefined = 'a'

  constructor(unsteady: readonly string[], overrides: Partial<RotationContext> = {}) {
    const { clock, trust } = this
    for (const name of unsteady) {
      trust.failed(name, clock.now())
      trust.returned(name, clock.now() - DROPOUT_MS)
      trust.returned(name, clock.now())
    }
    this.rotation = new LeaderRotation({
      clock,
      trust,
      stepDown: async (_, successor) => {
        if (successor === this.leader) return false
        this.successors.push(successor)
        this.leader = undefined
        clock.after(HANDOVER_MS, () => (this.leader = successor))
        return true
      },
      describe: async () => this.leader ?? never(),
      ...overrides,
    })
    this.rotation.listed([{ stream: 's', leader: 'a', followers: ['b', 'c'] }], [])
  }

  /** Acknowledges a write, and returns how long the next one must wait. */
  async write(tookMs = 1): Promise<number> {
    const startMs = this.clock.now()
    this.rotation.acknowledged('s', tookMs)
    const handover = this.rotation.handoverOf('s')
    if (handover === undefined) return 0
    return this.timeline.wait(handover.then(() => this.clock.now() - startMs))
  }

  async writeFor(ms: number): Promise<void> {
    const endMs = this.clock.now() + ms
    while (this.clock.now() < endMs) {
      assert.ok((await this.write()) < 2 * HANDOVER_MS)
      assert.ok(this.leader, 'the next write finds a leader')
      await this.timeline.pass(100)
    }
  }
}

test('the two other servers take turns until the third has been steady for a minute', async () => {
  const stream = new Stream(['c'])
  await stream.writeFor(CAMPAIGN_MS)
  assert.deepEqual(stream.successors, ['b', 'a', 'b'])
  await stream.timeline.pass(PROBATION.firstMs)
  await stream.writeFor(CAMPAIGN_MS)
  assert.equal(stream.successors.length, 3)
})

test('an outdated listing costs no turn', async () => {
  const stream = new Stream(['c'])
  stream.leader = 'b'
  await stream.writeFor(CAMPAIGN_MS)
  assert.deepEqual(stream.successors, ['a', 'b', 'a'])
})

test("neither a missing answer nor a former leader's ends the rotation", async () => {
  const stream = new Stream(['c'])
  stream.rotation.listed([], ['s'])
  stream.rotation.listed([{ stream: 's', leader: 'a', followers: ['a', 'b'] }], [])
  await stream.write()
  assert.deepEqual(stream.successors, ['b'])
})

for (const [situation, unsteady, tookMs] of [
  ['all servers are steady', [], 1],
  ['two are unsteady', ['b', 'c'], 1],
  ['the unsteady one does not hold the stream', ['d'], 1],
  ['the other two are slow', ['c'], SLOW_WRITE_MS],
] as const) {
  test(`the leader stays if ${situation}`, async () => {
    const stream = new Stream(unsteady)
    assert.equal(await stream.write(tookMs), 0)
    assert.deepEqual(stream.successors, [])
  })
}

for (const [situation, overrides, waitMs] of [
  ['the request is refused', { stepDown: refuse }, 0],
  ['the request gets no response', { stepDown: never }, ROTATION.waitMs],
  ['the probes are refused', { describe: refuse }, ROTATION.waitMs],
  ['the probes get no response', { describe: never }, ROTATION.waitMs],
] as const) {
  test(`one write waits ${waitMs} ms if ${situation}`, async () => {
    const stream = new Stream(['c'], overrides)
    assert.deepEqual([await stream.write(), await stream.write()], [waitMs, 0])
  })
}
