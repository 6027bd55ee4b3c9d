// Builders for recorded publishes.

import type { RecordedPublish } from '../../../src/record/format/recorded.ts'
import type { PublishOutcome, Publishes } from '../../../src/replay/source/ordered.ts'
import type { ReplayOptions } from '../../../src/replay/nsq/replayer.ts'
import { parseTarget } from '../../../src/replay/target/targets.ts'

export const START = 1_795_337_300_000_000
export const MS = 1_000

export function publish(
  sequence: number,
  atMs: number,
  given: Partial<RecordedPublish> = {},
): PublishOutcome {
  const connection = { number: 1 + (sequence % 3), client: 'a:1', nsqd: 'b:4150', clientId: '' }
  const body = Buffer.from(`message ${sequence}`)
  const rest = { connection, topic: 'orders', delayMs: undefined, command: 'PUB' as const, body }
  const at = START + atMs * MS
  return { publish: { kind: 'publish', sequence, at, ...rest, ...given }, code: '', source: 0 }
}

export async function* each(publishes: readonly PublishOutcome[]): Publishes {
  yield publishes
}

export function optionsFor(
  targets: readonly string[],
  given: Partial<ReplayOptions> = {},
): ReplayOptions {
  return {
    targets: targets.map(parseTarget),
    isMirrored: true,
    maxConnections: 100,
    giveUpAfterMs: 20_000,
    delayDivisor: 1,
    topicFor: ({ publish: { topic } }) => topic,
    rounds: 1,
    speed: Infinity,
    maxGapMs: Infinity,
    maxPublishes: Infinity,
    maxBytes: Infinity,
    ...given,
  }
}
