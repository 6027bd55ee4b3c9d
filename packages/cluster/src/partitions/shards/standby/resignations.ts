import { RESIGNED_MS } from '../times.ts'

/** This node has ceased to be a shard's standby. A new attempt reads the whole shard, and may well fail in the same way. */
export interface Resignation {
  /** Identifies the term that it followed. */
  readonly writer: string
  readonly reason: string
  readonly atMs: number
  readonly waitMs: number
}

export function nextResignation(
  last: Resignation | undefined,
  writer: string,
  reason: string,
  atMs: number,
): Resignation {
  const isRepeated = last?.writer === writer && atMs - last.atMs < last.waitMs + RESIGNED_MS.max
  const waitMs = isRepeated ? Math.min(2 * last.waitMs, RESIGNED_MS.max) : RESIGNED_MS.first
  return { writer, reason, atMs, waitMs }
}

/** Why this node does not follow that term yet, if it does not. */
export function refusalAfter(
  last: Resignation | undefined,
  writer: string,
  nowMs: number,
): string | undefined {
  return last?.writer === writer && nowMs - last.atMs < last.waitMs ? last.reason : undefined
}
