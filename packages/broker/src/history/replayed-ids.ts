// A node that returns after an adoption keeps its old messages as history, while the adopter may still have them too. A seek must
// replay them from one of the two. They have the same ids in both logs.

import { readIdPrefix, readSequence, writeMessageId, MESSAGE_ID_BYTES } from '@tsq/protocol'

import type { PartSet, PartState } from '../part/part-state.ts'
import { firstFrom, type ResolvedPosition } from './positions.ts'

const MAX_RANGES = 64
/** `first-last`, comma-separated. */
export const ID_RANGES = /^[0-9a-f]{16}-[0-9a-f]{16}(?:,[0-9a-f]{16}-[0-9a-f]{16})*$/

/** The ids that a node replays from its own log and that an adopter may have: those with a former prefix. */
export function replayedIds({ own }: PartSet, start: ResolvedPosition): string[] {
  const { log, idPrefixes } = own
  if (idPrefixes.length === 1 || start.sourceChannel !== undefined) return []
  log.addGapsToHoles()
  const first = Math.max(start.sequenceIn(own), log.firstSequence)
  if (first >= own.releasedSequence) return []
  const ranges: string[] = []
  for (const [from, to] of log.holes.outside(first, own.releasedSequence)) {
    for (let at = from; at < to;) {
      const prefix = prefixAt(own, at)
      if (prefix === undefined || prefix === idPrefixes[0] || ranges.length === MAX_RANGES)
        return ranges
      const end = endOfPrefix(own, prefix, at, to)
      ranges.push(`${idOf(prefix, at)}-${idOf(prefix, end - 1)}`)
      at = end
    }
  }
  return ranges
}

/**
 * Returns `start`, changed so that adopted logs begin after the messages that are replayed
 * elsewhere.
 */
export function exceptIds(
  { own, parts }: PartSet,
  start: ResolvedPosition,
  ranges: readonly string[],
): ResolvedPosition {
  if (start.sourceChannel !== undefined) return start
  const resumed = new Map<PartState, number>()
  for (const part of parts) {
    if (part === own) continue
    const { log, idPrefixes } = part
    const sequenceOf = (id: string): number =>
      readSequence(Buffer.from(id, 'latin1'), 0, idPrefixes, log.committedSequence)
    let at = Math.max(start.sequenceIn(part), log.firstSequence)
    for (const range of ranges.toSorted()) {
      const [from = -1, last = -1] = range.split('-').map(sequenceOf)
      at = log.holes.skip(at)
      if (from !== -1 && from <= at && at <= last) resumed.set(part, (at = last + 1))
    }
  }
  return start.resumingAt(resumed)
}

/** Undefined after a read error, which ends the ranges: an adopter must not omit messages that this node may be unable to replay. */
function prefixAt(part: PartState, sequence: number): number | undefined {
  try {
    const id = firstFrom(part, sequence)?.id
    return id === undefined ? undefined : readIdPrefix(Buffer.from(id, 'latin1'), 0)
  } catch {
    return undefined
  }
}

/** A log never returns to an earlier prefix. */
function endOfPrefix(part: PartState, prefix: number, from: number, to: number): number {
  let last = from
  let end = to
  while (end - last > 1) {
    const middle = Math.floor((last + end) / 2)
    if (prefixAt(part, middle) === prefix) last = middle
    else end = middle
  }
  return end
}

function idOf(prefix: number, sequence: number): string {
  const id = Buffer.allocUnsafe(MESSAGE_ID_BYTES)
  writeMessageId(id, 0, prefix, sequence)
  return id.toString('latin1')
}
