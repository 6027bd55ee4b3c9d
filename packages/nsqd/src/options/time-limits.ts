import {
  DEFAULT_MAX_MSG_TIMEOUT_MS,
  DEFAULT_MAX_REQ_TIMEOUT_MS,
  maxDeferMs,
  maxInFlightMs,
  maxRequeueMs,
  type TimeFlags,
} from '@tsq/broker'
import { duration, type Option } from '@tsq/daemon'

/** Undefined unless it is given, since only then is it a ceiling for the settings. */
type Limit = Option<number | undefined>

export function maxMsgTimeoutOption(group: string): Limit {
  const doc =
    'maximum time a message may stay in flight, including extensions by TOUCH; if set, also the ceiling of max_run_time'
  return unlessGiven(
    duration({ flag: 'max-msg-timeout', default: DEFAULT_MAX_MSG_TIMEOUT_MS, min: 1, group, doc }),
  )
}

export function maxReqTimeoutOption(group: string): Limit {
  const doc =
    'maximum delay of a requeued message, and the default of --max-defer-timeout; if set, also the ceiling of retry and max_delay'
  return unlessGiven(
    duration({ flag: 'max-req-timeout', default: DEFAULT_MAX_REQ_TIMEOUT_MS, min: 0, group, doc }),
  )
}

export function maxDeferOption(group: string): Limit {
  const doc =
    'maximum delay of a deferred publish, and if set the ceiling of max_delay; lowering it does not affect stored messages'
  const defaultText = '--max-req-timeout'
  return unlessGiven(
    duration({ flag: 'max-defer-timeout', default: 0, defaultText, min: 0, group, doc }),
  )
}

function unlessGiven(option: Option<number>): Limit {
  return {
    ...option,
    default: undefined,
    append: (_earlier, later) => later,
    problem: (value) => (value === undefined ? undefined : option.problem(value)),
    format: (value) => (value === undefined ? '' : option.format(value)),
  }
}

/** The limits of a topic without settings. */
export function effectiveLimits(flags: TimeFlags): Record<keyof TimeFlags, number> {
  return {
    maxMsgTimeoutMs: maxInFlightMs(flags),
    maxReqTimeoutMs: maxRequeueMs(flags),
    maxDeferTimeoutMs: maxDeferMs(flags),
  }
}

/** Says why a delay is refused. */
export function excessiveDelay(limitMs: number): string {
  return `the delay exceeds ${Math.floor(limitMs)} ms (see nsqd's --max-defer-timeout, which defaults to --max-req-timeout, and the topic's max_delay)`
}
