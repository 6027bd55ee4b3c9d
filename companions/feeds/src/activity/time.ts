// Activity times are UTC with microseconds, written without a zone as Stream does. As numbers they are microseconds
// since 1970, which a double holds exactly until the year 2255.

import { microsOf } from '@tsq/expression'

/** 2255-06-05. */
const LAST_MICROS = Number.MAX_SAFE_INTEGER

/** Microseconds since 1970; undefined if `text` is invalid or out of range. A time without a zone is UTC. */
export function parseTime(text: string): number | undefined {
  const micros = microsOf(text)
  return micros >= 0 && micros <= LAST_MICROS ? micros : undefined
}

/** `2026-07-01T12:00:00.000000` */
export function formatTime(micros: number): string {
  const ms = Math.floor(micros / 1_000)
  const rest = String(micros - ms * 1_000).padStart(3, '0')
  return new Date(ms).toISOString().slice(0, -1) + rest
}
