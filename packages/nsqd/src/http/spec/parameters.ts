// The parameters that several routes share, or whose parser takes more than a line.

import { integer, text } from '@tsq/admin/fields'
import {
  type DeadLetterSelector,
  expectedWhere,
  parseFailure,
  parseWhere,
  PEEK_STATES,
  type PeekState,
  WHERE,
} from '@tsq/broker'
import { PAUSE_MS } from '@tsq/cluster'
import { HttpError, parseGoInteger } from '@tsq/daemon'
import type { HttpErrorCode } from '@tsq/daemon/error-codes'
import {
  type ChannelName,
  parseChannelName,
  parseDuration,
  parseTopicName,
  quoteBytes,
  type TopicName,
} from '@tsq/protocol'

import { CONFIG_KEYS } from '../config-routes.ts'
import {
  anyText,
  byteCount,
  checked,
  count,
  type Defaulted,
  described,
  duration,
  flag,
  invalidArg,
  textIfAny,
  type Parameter,
  type Range,
  yesOrNo,
} from './parameter.ts'
import { GIVEN_POSITION_SYNTAX, type GivenPosition, parseGivenPosition } from '../../positions.ts'

export const LIST_LIMIT: Range = { default: 10, maximum: 100 }
export const PAGE_LIMIT: Range = { default: 100, maximum: 1_000 }
export const SETTLE_LIMIT: Range = { default: 1_000, maximum: 100_000 }
const BODY_BYTES: Range = { default: 4 * 1024, maximum: 1024 * 1024 }
const PROFILE_SECONDS: Range = { default: 30, maximum: 300 }

export const MESSAGE_ID = /^[0-9a-f]{16}$/
const NAME = { pattern: '^[.a-zA-Z0-9_-]+(#ephemeral)?$', maxLength: 64 }
const DECIMAL = /^[+-]?\d+$/
const MAX_INT64 = 2n ** 63n - 1n

function refuse(code: HttpErrorCode): never {
  throw new HttpError(400, code)
}

function refuseWithoutCode(message: string): never {
  throw HttpError.withoutCode(400, message)
}

// --- names

export const topic: Parameter<TopicName> = {
  schema: { ...text('Topic name.').schema, ...NAME, examples: ['orders'] },
  parse: (given) => parseTopicName(given) ?? refuse('INVALID_TOPIC'),
}
/** NSQ's routes for channels have another error code. */
export const topicOfChannel: Parameter<TopicName> = {
  schema: topic.schema,
  parse: (given) => parseTopicName(given) ?? refuse('INVALID_ARG_TOPIC'),
}
/** Not checked, since an invalid name is simply not found. */
export const anyTopic = anyText('Topic name.')
export const channel: Parameter<ChannelName> = {
  schema: { ...text('Channel name.').schema, ...NAME, examples: ['billing'] },
  parse: (given) => parseChannelName(given) ?? refuse('INVALID_ARG_CHANNEL'),
}
export const schedule: Parameter<string> = {
  schema: { ...text('Schedule name.').schema, ...NAME, examples: ['nightly'] },
  parse: (given) => given,
}
export const option = (keys = CONFIG_KEYS): Parameter<string> => ({
  schema: { ...text('The option, named by its key in the configuration file.').schema, enum: keys },
  parse: (given) => given,
})

// --- publishing

/** In milliseconds. NaN if it is invalid, since the routes differ in what they do then. */
export const defer: Defaulted<number> = {
  kind: 'duration',
  schema: text(
    'How long to delay the message, in milliseconds or as a duration (`30s`). The limit is `max_delay` or `--max-defer-timeout`.',
  ).schema,
  parse: (given) => {
    const ms = DECIMAL.test(given) ? Number(given) : Math.floor(parseDuration(given) ?? -1)
    return ms >= 0 ? ms : Number.NaN
  },
  absent: () => 0,
}
/** In milliseconds. A bare number is refused, because other brokers read it as seconds. */
export const delay: Parameter<number> = {
  ...duration(
    'Like `defer`, but it needs a unit, and cannot be given beside `defer`. Prefer `defer`.',
  ),
  isDeprecated: true,
}
/** The value of the header. Anything but a duration is passed on, for the header validation to check. */
export const ttlInMs: Parameter<string> = {
  kind: 'duration',
  schema: text(
    'How long the message may wait before it expires, as a duration (`1d`) or in milliseconds.',
  ).schema,
  parse: (given) => {
    const ms = parseDuration(given)
    return ms === undefined ? given : String(Math.round(ms))
  },
}
/** For the routes that people call by hand. A number that was meant as seconds would expire the message at once. */
export const ttl: Parameter<string> = {
  kind: 'duration',
  schema: text('How long the message may wait before it expires, as a duration such as `1d`.')
    .schema,
  parse: (given, name, request) => {
    if (!/^[1-9]\d{0,11}$/.test(given)) return ttlInMs.parse(given, name, request)
    throw invalidArg(name, `a duration with a unit, such as ${given}s or ${given}ms`)
  },
}
/** True for this word. Any other value is the same as none. */
export const word = (
  description: string,
  value: string,
  ...others: string[]
): Defaulted<boolean> => ({
  schema: text(description).schema,
  parse: (given) => given === value,
  absent: () => false,
  understood: [value, ...others],
})

export const publishId = checked(
  {
    ...text('The id that the publisher gave the message. The topic must have `dedupe_by`.').schema,
    minLength: 1,
  },
  (given) => given || undefined,
  'at least one character',
)

// --- changes

export const dryRun = { dry_run: flag('Report the effect and change nothing.') }
export const requestId = {
  request_id: textIfAny(
    'An id for this change. Requests with the same id take effect once, even if they are repeated or sent to several nodes.',
  ),
}
export const forCluster = yesOrNo('Answer for every replicated node.')
export const inCluster = {
  cluster: yesOrNo(
    'Act on every replicated node. For a replicated topic this is implied, and a request to discard messages is refused if it has `cluster=false`.',
  ),
  ...requestId,
}
export const maxPause = duration(
  'How long a change of `partitions` may pause publishes, from `1s` to `1h`; `5s` by default.',
  PAUSE_MS.minimum,
  PAUSE_MS.maximum,
)

// --- positions

/** A position may be relative to the broker's clock. @throws {HttpError} 400 */
export type PositionAt = (nowMs: number) => GivenPosition

export const position: Parameter<PositionAt> = {
  kind: 'time',
  schema: {
    ...text(`A position in the topic's log: ${GIVEN_POSITION_SYNTAX}.`).schema,
    minLength: 1,
    examples: ['beginning', '2h'],
  },
  parse: (given, name) => (nowMs) => parseGivenPosition(given, nowMs) ?? noPosition(name),
}
export const requiredPosition: Defaulted<PositionAt> = { ...position, absent: noPosition }

function noPosition(name: string): never {
  throw invalidArg(name, GIVEN_POSITION_SYNTAX)
}

// --- listing messages

export const listing = {
  limit: count('The maximum number of messages to list.', LIST_LIMIT),
  max_bytes: count('Truncate each message body to this many bytes.', BODY_BYTES, 'size'),
}
export const bodyBytes = byteCount(
  'Include the message body in the response, truncated to this many bytes.',
)
export const peekedTopic: Parameter<TopicName> = {
  schema: topic.schema,
  parse: (given, name, request) =>
    (request.query.get('channel') ? topicOfChannel : topic).parse(given, name, request),
}
export const peekedChannel: Parameter<ChannelName | undefined> = {
  schema: text('Channel name. Required if the topic has channels.').schema,
  parse: (given, name, request) => (given === '' ? undefined : channel.parse(given, name, request)),
}
export const state: Defaulted<PeekState> = {
  schema: {
    ...text('Show only the messages in this state. An empty value means the default.').schema,
    enum: [...PEEK_STATES, ''],
    default: 'waiting',
  },
  parse: (given) =>
    PEEK_STATES.find((known) => known === (given || 'waiting')) ?? refuse('INVALID_ARG_STATE'),
  absent: () => 'waiting',
}
const PAGE_STATES = ['pending', ...PEEK_STATES, 'dead', 'finished'] as const
export const pageState: Defaulted<(typeof PAGE_STATES)[number]> = {
  ...checked(
    {
      ...text(
        'List the messages in this state. `pending` stands for all but `dead` and `finished`, which lists the records of `keep_finished`.',
      ).schema,
      enum: [...PAGE_STATES],
      default: 'pending',
    },
    (given) => PAGE_STATES.find((known) => known === given),
    `one of ${PAGE_STATES.join(', ')}`,
  ),
  absent: () => 'pending',
}
export const deadFilter: {
  readonly id: Parameter<DeadLetterSelector['ids']>
  readonly publish_id: Parameter<string>
  readonly where: Parameter<DeadLetterSelector['where']>
  readonly why: Parameter<DeadLetterSelector['why']>
} = {
  id: checked(
    {
      ...text(
        'Select dead letters by their own ids or by those of the original messages, comma-separated. An id that does not have 16 hexadecimal digits is taken for a publish id.',
      ).schema,
      minLength: 1,
    },
    (given) => {
      const ids = given.split(',').flatMap((one) => one.trim() || [])
      return ids.length === 0 ? undefined : new Set(ids)
    },
    'one or more message ids',
  ),
  publish_id: described(
    publishId,
    'Select dead letters by one publish id, which may have any form. It adds to those that `id` selects.',
  ),
  where: {
    kind: 'filter',
    ...checked(
      {
        ...text(
          `Select dead letters by a value in their JSON body: \`${WHERE}\`, or by a filter without \`=\`.`,
        ).schema,
        pattern: '^json:/.*=|\\s[iI][nN]\\b',
      },
      parseWhere,
      expectedWhere,
    ),
  },
  why: checked(
    {
      ...text('Select the messages that were dead-lettered for this reason.').schema,
      enum: ['requeued', 'rejected', 'timed out', 'connection lost', 'expired', 'child failed'],
    },
    parseFailure,
    '"requeued", "rejected", "timed out", "connection lost", "expired" or "child failed"',
  ),
}

// --- debugging

export const seconds: Defaulted<number> = {
  ...count('How long to record the profile, in seconds.', PROFILE_SECONDS),
  parse: (given) => {
    const value = parseGoInteger(given)
    const { maximum } = PROFILE_SECONDS
    const isValid = typeof value === 'number' && value >= 1 && value <= maximum
    return isValid ? value : refuseWithoutCode(`seconds must be 1 to ${maximum}`)
  },
}
export const blockRate: Defaulted<number> = {
  kind: 'integer',
  schema: {
    ...integer('The shortest stall to record, in nanoseconds. 0 or less stops the recording.')
      .schema,
    format: 'int64',
  },
  parse: parseBlockRate,
  absent: () => parseBlockRate(''),
}

/** @throws {HttpError} with the error text of nsqd 1.3.0. */
function parseBlockRate(given: string): number {
  const isNumber = DECIMAL.test(given)
  const rate = isNumber ? BigInt(given.replace('+', '')) : 0n
  const isInRange = rate <= MAX_INT64 && rate >= -MAX_INT64 - 1n
  if (isNumber && isInRange) return Number(rate)
  const why = isNumber ? 'value out of range' : 'invalid syntax'
  const quoted = quoteBytes(Buffer.from(given))
  return refuseWithoutCode(`invalid block rate : strconv.Atoi: parsing ${quoted}: ${why}`)
}

export const filterPreview = {
  preview: flag(
    'With `dry_run` and `channel`: count the waiting messages that the given `filter` would skip; needs the feature `filter`. With `dry_run` and `with_channels`: count all that the change would discard; needs the feature `preview_settings`. Trying a filter on messages needs `subscribe_only` for its channel.',
  ),
}

export const discardConsent = {
  discard: flag(
    'Apply the settings even if they discard stored messages, dead letters or records. Without it, such a request fails with `WOULD_DISCARD`, also as a dry run. Needs the feature `discard`.',
  ),
}
