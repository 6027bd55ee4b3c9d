import { backoffMs } from '@tsq/daemon'

import { RESIGNED_BACKOFF } from '../times.ts'

/** This node has ceased to be a shard's standby. A new attempt reads the whole shard, and may well fail in the same way. */
export interface Resignation {
  /** Identifies the term that it followed. */
  readonly writer: string
  readonly reason: string
  readonly atMs: number
  /** How many resignations from the same term directly preceded this one. */
  readonly repeats: number
  readonly waitMs: number
}

export function nextResignation(
  last: Resignation | undefined,
  writer: string,
  reason: string,
  atMs: number,
): Resignation {
  const isRepeated =
    last?.writer === writer && atMs - last.atMs < last.waitMs + RESIGNED_BACKOFF.maxMs
  const repeats = isRepeated ? last.repeats + 1 : 0
  return { writer, reason, atMs, repeats, waitMs: backoffMs(RESIGNED_BACKOFF, repeats) }
}

/** Why this node does not follow that term yet, if it does not. */
export function refusalAfter(
  last: Resignation | undefined,
  writer: string,
  nowMs: number,
): string | undefined {
  return last?.writer === writer && nowMs - last.atMs < last.waitMs ? last.reason : undefined
}
