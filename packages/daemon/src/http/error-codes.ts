// Every error code of tsq's HTTP APIs. A route can respond only with a code that is declared here,
// and clients learn from the same declaration whether to retry.

/** The same request may succeed later, although nobody has changed it or the configuration. */
const TEMPORARY = true
/** The same request fails again until someone corrects it, or changes the server. */
const FINAL = false

/** The codes of nsqd and nsqlookupd. nsqadmin uses some of them too. */
const NODE_CODES = {
  AMBIGUOUS_DELETE: TEMPORARY,
  AUTH_FAILED: FINAL,
  AUTH_FIRST: FINAL,
  BAD_BODY: FINAL,
  BAD_MESSAGE: FINAL,
  BAD_TOPIC: FINAL,
  BODY_TOO_BIG: FINAL,
  CHANNEL_FULL: TEMPORARY,
  CHANNEL_NOT_FOUND: FINAL,
  CHANNEL_STARTED_LATER: FINAL,
  COPY_IN_USE: TEMPORARY,
  COPY_NOT_FOUND: FINAL,
  CROSS_SITE_REQUEST: FINAL,
  DURABILITY_UNAVAILABLE: TEMPORARY,
  EXITING: TEMPORARY,
  CHILDREN_CANCELLED: FINAL,
  CHILDREN_NOT_SUPPORTED: FINAL,
  ID_TAKEN: FINAL,
  IDS_NOT_TRACKED: FINAL,
  INCOMPLETE: TEMPORARY,
  INTERNAL_ERROR: TEMPORARY,
  INVALID_BODY: FINAL,
  INVALID_CALL: FINAL,
  INVALID_DEFER: FINAL,
  INVALID_HEADER: FINAL,
  INVALID_OPTION: FINAL,
  INVALID_REQUEST: FINAL,
  INVALID_SCHEDULE: FINAL,
  INVALID_SETTING: FINAL,
  INVALID_TOPIC: FINAL,
  INVALID_VALUE: FINAL,
  LEASE_UNAVAILABLE: TEMPORARY,
  KEY_UNUSED: FINAL,
  OPTION_UNUSED: FINAL,
  MESSAGE_NOT_FOUND: FINAL,
  MESSAGE_WITHHELD: FINAL,
  METHOD_NOT_ALLOWED: FINAL,
  MSG_EMPTY: FINAL,
  MSG_TOO_BIG: FINAL,
  NOT_DELIVERING: TEMPORARY,
  NOT_FOUND: FINAL,
  NOT_RELAYED: TEMPORARY,
  NOT_REPLICATED: TEMPORARY,
  NOT_SAVED: TEMPORARY,
  PARTITIONS_UNCHANGED: TEMPORARY,
  PROFILE_RUNNING: TEMPORARY,
  // Among its causes are a rolling upgrade, and manual runs that are still waiting.
  SCHEDULE_CONFLICT: TEMPORARY,
  SCHEDULE_NOT_FOUND: FINAL,
  SCHEDULES_UNAVAILABLE: FINAL,
  SETTINGS_DAMAGED: FINAL,
  SETTINGS_KEPT: FINAL,
  SEVERAL_NODES: FINAL,
  TLS_REQUIRED: FINAL,
  TOO_MANY_ATTEMPTS: TEMPORARY,
  TOO_MANY_PEEKS: TEMPORARY,
  TOO_MANY_RECEIVES: TEMPORARY,
  TOO_MANY_REGISTRATIONS: TEMPORARY,
  TOO_MANY_SCHEDULES: FINAL,
  TOO_MANY_WATCHES: FINAL,
  TOPIC_FULL: TEMPORARY,
  TOPIC_NOT_FOUND: FINAL,
  TOPIC_PROTECTED: FINAL,
  RESULTS_NOT_KEPT: FINAL,
  WAITS_FOR_CHILDREN: FINAL,
  WATCHER_NOT_FOUND: TEMPORARY,
  WOULD_DISCARD: FINAL,
  UNAUTHORIZED: FINAL,
  UNKNOWN_HOST: FINAL,
  UNSUPPORTED_ARG: FINAL,
  WRONG_NODE: FINAL,
} as const

/** The codes that only nsqadmin responds with. They include those of `AdminError`. */
const NSQADMIN_CODES = {
  AMBIGUOUS_ID: FINAL,
  BAD_CSRF_TOKEN: FINAL,
  BAD_LOGIN: FINAL,
  CHANNEL_EXISTS: FINAL,
  CLOSED: FINAL,
  FORBIDDEN: FINAL,
  INVALID_ACTION: FINAL,
  INVALID_ARGUMENT: FINAL,
  INVALID_CHANNEL: FINAL,
  INVALID_DEFER_MS: FINAL,
  INVALID_LETTERS: FINAL,
  INVALID_NODE: FINAL,
  INVALID_PLACE: FINAL,
  INVALID_REMOTE_ADDR: FINAL,
  INVALID_TARGETS: FINAL,
  LOGIN_REQUIRED: FINAL,
  MESSAGE_EMPTY: FINAL,
  MESSAGE_IN_FLIGHT: TEMPORARY,
  MESSAGE_PENDING: TEMPORARY,
  MESSAGE_TOO_BIG: FINAL,
  NO_CLUSTER: TEMPORARY,
  NO_LOGIN: FINAL,
  NODE_NOT_FOUND: FINAL,
  NOT_SUPPORTED: FINAL,
  READ_ONLY: FINAL,
  TOO_MANY_NODES: FINAL,
  TOO_MANY_VIEWERS: TEMPORARY,
  TOPIC_HAS_NO_CHANNEL: FINAL,
  UNREACHABLE: TEMPORARY,
  UPSTREAM_ERROR: TEMPORARY,
} as const

/** The codes of the feeds demo. */
const DEMO_CODES = {
  REALTIME_OFF: FINAL,
  TOO_MANY_STREAMS: TEMPORARY,
  USER_NOT_FOUND: FINAL,
} as const

const CODES = { ...NODE_CODES, ...NSQADMIN_CODES, ...DEMO_CODES }

/**
 * Every query parameter has two final codes that end in its name, such as `INVALID_ARG_MAX_PAUSE`.
 * They are declared by this rule, so a new parameter needs no entry.
 */
type ParameterCode = `${'INVALID' | 'MISSING'}_ARG_${string}`
const PARAMETER_CODE = /^(?:INVALID|MISSING)_ARG_[A-Z_]{1,32}$/

export type HttpErrorCode = keyof typeof CODES | ParameterCode

export type NsqadminErrorCode = keyof typeof NSQADMIN_CODES

/** Whether nsqd or nsqlookupd can respond with this code. */
export function isNodeErrorCode(code: string): code is HttpErrorCode {
  return Object.hasOwn(NODE_CODES, code) || PARAMETER_CODE.test(code)
}

/**
 * Whether repeating a request that has failed with this code can help. An unknown code, as from a
 * newer server, does not rule that out.
 */
export function canRetryHelp(code: string): boolean {
  if (Object.hasOwn(CODES, code)) return CODES[code as keyof typeof CODES]
  return !PARAMETER_CODE.test(code)
}
