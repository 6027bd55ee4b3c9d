// After a mid-stream start or a hole, no false event may be reported, and decoding must recover. For a long run:
// node companions/traffic/dist/test/nsq/resync.js

import assert from 'node:assert/strict'

import { Random, runInParts } from '@tsq/testing'

import { compressed } from './support/compressed.ts'
import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { Traffic } from './support/traffic.ts'
import { assertNoFalseEvents, CAPTURE_EVENTS, type Truth, truthOf } from './support/truth.ts'

const STARTS = 5

/** Seeded conversations. */
export const KINDS = {
  'a consumer with snappy': (seed: number): readonly Step[] =>
    compressed(new Traffic(seed).consume(300), 'snappy'),
  'a consumer': (seed: number): readonly Step[] => new Traffic(seed).consume(300),
  'a sequential publisher': (seed: number): readonly Step[] => new Traffic(seed).publish(150, 1),
  'a pipelining publisher': (seed: number): readonly Step[] => new Traffic(seed).publish(2_500, 50),
}
export type Kind = keyof typeof KINDS

/** The share of the real events after the last resync that was reported. */
function shareAfterResync(reported: readonly EventCopy[], truth: Truth): number | undefined {
  const joinedAt = reported.findLast(({ kind }) => kind === 'resync' || kind === 'desync')
  if (joinedAt?.kind !== 'resync') return undefined
  const later = ({ kind, at }: EventCopy): boolean =>
    (at as number) > (joinedAt.at as number) && !CAPTURE_EVENTS.has(String(kind))
  const expected = truth.events.filter(later).length
  return expected === 0 ? undefined : reported.filter(later).length / expected
}

/**
 * Decodes the conversation from several random starting points.
 *
 * @returns how many starts were tried, and how many of them resynced
 * @throws if a false event is reported
 */
export function startAnywhere(kind: Kind, seed: number): { tried: number; resynced: number } {
  const random = new Random(seed)
  const steps = KINDS[kind](seed)
  const truth = truthOf(steps)
  let resynced = 0
  for (let i = 0; i < STARTS; i++) {
    const first = random.between(1, Math.floor(steps.length / 2))
    const reported = eventsOf(steps.slice(first), { isMidStream: true, keptBytes: 0 })
    assertNoFalseEvents(reported, truth, `seed ${seed} from step ${first}`)
    const share = shareAfterResync(reported, truth)
    if (share === undefined) continue
    resynced += 1
    assert.ok(share >= 0.99, `${kind}, seed ${seed} from step ${first}: ${share} was reported`)
  }
  return { tried: STARTS, resynced }
}

/** Drops or truncates a share of the segments. */
function damaged(steps: readonly Step[], random: Random, share: number): Step[] {
  return steps.flatMap((step): Step[] => {
    if (!Buffer.isBuffer(step.what) || !random.chance(share)) return [step]
    const kept = random.chance(0.5) ? 0 : random.below(step.what.length)
    const hole = { ...step, what: { hole: step.what.length - kept } }
    return kept === 0 ? [hole] : [{ ...step, what: step.what.subarray(0, kept) }, hole]
  })
}

/** @throws if a false event is reported */
export function decodeWithHoles(kind: Kind, seed: number): void {
  const random = new Random(seed)
  const steps = KINDS[kind](seed)
  const truth = truthOf(steps)
  for (const share of [0.001, 0.01, 0.1]) {
    const reported = eventsOf(damaged(steps, random, share), { keptBytes: 0 })
    assertNoFalseEvents(reported, truth, `${kind}, seed ${seed} with ${share} missing`)
  }
}

if (process.argv[1] === import.meta.filename) {
  await runInParts({ name: 'sniffer-resync', unit: 'starts', goal: 10_000 }, (seed) => {
    const kinds = Object.keys(KINDS) as Kind[]
    return kinds.reduce((sum, kind) => {
      decodeWithHoles(kind, seed)
      return sum + startAnywhere(kind, seed).tried
    }, 0)
  })
}
