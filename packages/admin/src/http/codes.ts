/** The HTTP error codes of nsqd and nsqlookupd. */
const CODES: ReadonlySet<string> = new Set([
  'AMBIGUOUS_DELETE',
  'AUTH_FAILED',
  'AUTH_FIRST',
  'BAD_BODY',
  'BAD_MESSAGE',
  'BAD_TOPIC',
  'BODY_TOO_BIG',
  'CHANNEL_FULL',
  'CHANNEL_NOT_FOUND',
  'COPY_IN_USE',
  'COPY_NOT_FOUND',
  'CROSS_SITE_REQUEST',
  'EXITING',
  'IDS_NOT_TRACKED',
  'INTERNAL_ERROR',
  'INVALID_ARG_CHANNEL',
  'INVALID_ARG_CLUSTER',
  'INVALID_ARG_DRY_RUN',
  'INVALID_ARG_FROM',
  'INVALID_ARG_ID',
  'INVALID_ARG_KEEP_UNREAD',
  'INVALID_ARG_LIMIT',
  'INVALID_ARG_MAX_BYTES',
  'INVALID_ARG_PUBLISH_ID',
  'INVALID_ARG_STATE',
  'INVALID_ARG_TO',
  'INVALID_ARG_TOPIC',
  'INVALID_ARG_WHERE',
  'INVALID_ARG_WHY',
  'INVALID_BODY',
  'INVALID_DEFER',
  'INVALID_HEADER',
  'INVALID_OPTION',
  'INVALID_REQUEST',
  'INVALID_SCHEDULE',
  'INVALID_SETTING',
  'INVALID_TOPIC',
  'INVALID_VALUE',
  'MESSAGE_NOT_FOUND',
  'METHOD_NOT_ALLOWED',
  'MISSING_ARG_CHANNEL',
  'MISSING_ARG_ID',
  'MISSING_ARG_NODE',
  'MISSING_ARG_PUBLISH_ID',
  'MISSING_ARG_TOPIC',
  'MSG_EMPTY',
  'MSG_TOO_BIG',
  'NOT_FOUND',
  'NOT_RELAYED',
  'NOT_REPLICATED',
  'NOT_SAVED',
  'PARTITIONS_UNCHANGED',
  'PROFILE_RUNNING',
  'SCHEDULE_CONFLICT',
  'SCHEDULE_NOT_FOUND',
  'SETTINGS_DAMAGED',
  'SETTINGS_KEPT',
  'TLS_REQUIRED',
  'TOO_MANY_ATTEMPTS',
  'TOO_MANY_PEEKS',
  'TOO_MANY_REGISTRATIONS',
  'TOPIC_FULL',
  'TOPIC_NOT_FOUND',
  'UNAUTHORIZED',
  'UNSUPPORTED_ARG',
])

const ONE_SCHEDULE = /^\/schedule(?:\/|$)/

/**
 * The codes that are of no use without nsqd's explanation, with the routes that return them. No other
 * response of an untrusted node is quoted.
 */
const EXPLAINED: ReadonlyMap<string | undefined, RegExp> = new Map([
  ['INVALID_SCHEDULE', ONE_SCHEDULE],
  ['SCHEDULE_CONFLICT', ONE_SCHEDULE],
  ['SCHEDULE_NOT_FOUND', ONE_SCHEDULE],
])

export function needsExplanation(code: string | undefined, path: string): boolean {
  return EXPLAINED.get(code)?.test(path) === true
}

/** Extracts the code from a response such as `{"message":"TOPIC_NOT_FOUND"}`; undefined unless it is a known code. */
export function codeIn(body: string): string | undefined {
  const code =
    /^\{"message": ?"([A-Z_]+)(?: (?:[^"\\]|\\.)*)?"(?:,"detail":".*"|[^{}]*)\}\s*$/.exec(body)?.[1]
  return code !== undefined && CODES.has(code) ? code : undefined
}

const MAX_REASON_LENGTH = 500

/** The full error text of such a response, with control characters replaced so that it is safe to print. */
export function reasonIn(body: string): string | undefined {
  try {
    const { message, detail } = JSON.parse(body) as { message?: unknown; detail?: unknown }
    if (typeof message !== 'string' || message === '') return undefined
    const text = typeof detail === 'string' ? `${message}: ${detail}` : message
    return text.slice(0, MAX_REASON_LENGTH).replaceAll(/\p{C}/gu, '·')
  } catch {
    return undefined
  }
}
