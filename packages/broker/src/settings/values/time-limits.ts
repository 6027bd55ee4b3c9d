// A flag that the operator has set is a ceiling for the settings. Its default applies only where there is no setting.

import { MAX_RUN_TIME_MS } from '@tsq/protocol'

export const DEFAULT_MAX_MSG_TIMEOUT_MS = 900_000
export const DEFAULT_MAX_REQ_TIMEOUT_MS = 3_600_000
/** The highest `max_delay`. */
const DEFAULT_MAX_POSTPONE_MS = 3_650 * 86_400_000

/** Undefined for a flag that is not set. */
export interface TimeFlags {
  readonly maxMsgTimeoutMs?: number | undefined
  readonly maxReqTimeoutMs?: number | undefined
  readonly maxDeferTimeoutMs?: number | undefined
}

/** The longest delay of a publish. @param maxDelayMs the setting, or 0. */
export function maxDeferMs(flags: TimeFlags, maxDelayMs = 0): number {
  const flagMs = flags.maxDeferTimeoutMs ?? flags.maxReqTimeoutMs
  return limitOf(maxDelayMs, flagMs, DEFAULT_MAX_REQ_TIMEOUT_MS)
}

/** The longest delay of a REQ. */
export function maxRequeueMs(flags: TimeFlags, maxDelayMs = 0): number {
  return limitOf(maxDelayMs, flags.maxReqTimeoutMs, DEFAULT_MAX_REQ_TIMEOUT_MS)
}

/**
 * The longest delay of a consumer with leases, as tsq's libraries and HTTP consumers have. NSQ's clients have none, so the
 * flag's default, which is NSQ's, need not apply.
 */
export function maxPostponeMs(flags: TimeFlags, maxDelayMs = 0): number {
  return limitOf(maxDelayMs, flags.maxReqTimeoutMs, DEFAULT_MAX_POSTPONE_MS)
}

/** How long TOUCH can keep a message in flight. */
export function maxInFlightMs(flags: TimeFlags, maxRunTimeMs = 0): number {
  return limitOf(maxRunTimeMs, flags.maxMsgTimeoutMs, DEFAULT_MAX_MSG_TIMEOUT_MS)
}

/** The ceiling of a message's own `##max_run_time`. */
export function maxOwnRunMs(flags: TimeFlags): number {
  return maxInFlightMs(flags, MAX_RUN_TIME_MS)
}

function limitOf(settingMs: number, flagMs: number | undefined, defaultMs: number): number {
  return settingMs === 0 ? (flagMs ?? defaultMs) : Math.min(settingMs, flagMs ?? Infinity)
}
