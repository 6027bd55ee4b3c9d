// What keeps a topic's messages from flowing on one node, in nsqd's `/stats`. Readers must accept reasons that they do not know.

import type { ErrorCode } from '@tsq/protocol'

import { boolean, integer, list, object, text, type TypeOf } from '../fields.ts'

export const REFUSAL_REASONS = [
  'max_depth',
  'disk',
  'replication',
  'other',
  'stopping',
  'maintenance',
  'invalid',
  'unauthorized',
  'no_topic',
] as const
export const STALL_REASONS = [
  'no_channel',
  'no_consumer',
  'not_ready',
  'unanswered',
  'failing',
  'disconnecting',
  'blocked_key',
  'unknown',
  'paused',
  'handover',
  'rate',
  'retrying',
  'busy',
  'busy_key',
  'falling_behind',
  'batching',
  'one_per_key',
  'new_channels',
  'mostly_failing',
] as const
const HANDOVER_CAUSES = ['no_mandate', 'replacement', 'in_flight'] as const
const CONNECTION_REFUSAL_REASONS = [
  'descriptors',
  'waiting_receives',
  'memory',
  'bad_protocol',
  'subscription',
] as const
export const DISCARD_REASONS = ['dropped', 'expired', 'lost'] as const
const DROP_CAUSES = ['limit', 'sampling', 'operator', 'attempts', 'unreadable'] as const
export const RISK_REASONS = ['given_up', 'order_timeout'] as const

export type HandoverCause = (typeof HANDOVER_CAUSES)[number]
export type ConnectionRefusalReason = (typeof CONNECTION_REFUSAL_REASONS)[number]
export type DenialCode = ErrorCode | 'TLS_REQUIRED' | 'TLS_HANDSHAKE_FAILED'
export type SettingSource = 'application' | 'operator' | 'configuration'
export type RiskReason = (typeof RISK_REASONS)[number]
export type RefusalReason = (typeof REFUSAL_REASONS)[number]
export type StallReason = (typeof STALL_REASONS)[number]
export type DropCause = (typeof DROP_CAUSES)[number]
export type DiscardReason = (typeof DISCARD_REASONS)[number]

const oneOf = (reasons: readonly string[]): ReturnType<typeof text> =>
  text(`The reason: one of ${reasons.map((reason) => `\`${reason}\``).join(', ')}.`)

const channel = text("The channel's name. Empty if the entry concerns the topic itself.")

const setBy = text('Who has made the setting: `application`, `operator` or `configuration`.')

const run = {
  count: integer('How many occurrences the latest series has. A minute without any ends a series.'),
  first_age_ms: integer('The time since the first occurrence of the latest series.'),
  last_age_ms: integer('The time since the last occurrence.'),
}

const earlierRuns = {
  recurrence_ages_ms: list(
    integer(),
    'The time since each of the last five series began, the latest first. Absent if there was only one.',
  ),
}

const REFUSAL = object(
  {
    reason: oneOf(REFUSAL_REASONS),
    ...run,
    error: text('The error of the last refused publish.'),
  },
  {
    ...earlierRuns,
    code: text(
      "The code of that error: the system's for `disk`, such as `ENOSPC`, and the one that the client received for `unauthorized`. Empty for other reasons.",
    ),
  },
)
const DISCARD = object(
  { channel, reason: oneOf(DISCARD_REASONS), ...run },
  {
    ...earlierRuns,
    cause: text(
      `Why messages were \`dropped\`: one of ${DROP_CAUSES.map((one) => `\`${one}\``).join(', ')}.`,
    ),
  },
)
const RISK = object({ channel: text(), reason: oneOf(RISK_REASONS), ...run }, earlierRuns)
const STALL = object(
  {
    channel,
    reason: oneOf(STALL_REASONS),
    count: integer('How many messages are waiting for this reason, or have failed in a row.'),
    stalled_ms: integer('How long the messages have been waiting.'),
  },
  {
    cause: text(
      `What a \`handover\` waits for: one of ${HANDOVER_CAUSES.map((one) => `\`${one}\``).join(', ')}.`,
    ),
    set_by: setBy,
    key_failing: boolean('True if the message that holds up its key has failed more than once.'),
    backs_off: boolean(
      'True if, in the last 150 s, the consumers have requeued a message and then had RDY 0.',
    ),
    growing_ms: integer('How long the backlog has kept growing, from five minutes on.'),
    unstored: integer('How many failed messages wait for disk space for their dead letters.'),
  },
)
const WAIT = object(
  { channel },
  {
    limit_ms: integer('The value of `alert_after`. Absent for `never`.'),
    waited_ms: integer(
      'How long the oldest waiting message has waited. Absent for `never`, and until its time has been read from disk.',
    ),
  },
)
const TIMED_PAUSE = object({
  channel: text(),
  count: integer('How many messages are waiting.'),
  until: text('The value of `hold_until`.'),
  left_ms: integer("The time until then, by the node's clock."),
  set_by: setBy,
  scope: text('Where it is set: on the `topic` or the `channel`.'),
})
const RATE_WAIT = object({
  channel: text(),
  until: text('When the rate allows the next delivery.'),
})
const UNMATCHED = object(
  {
    channel,
    setting: text('The setting that has the pointer: `order_by`, `fair_by` or `dedupe_by`.'),
    pointer: text(),
    count: integer('How many messages were sampled.'),
    last_age_ms: integer('The time since the last sample.'),
  },
  { near_match: text('A similar pointer that matches the sampled messages.') },
)
const MISSING_FIELD = object(
  {
    channel: text(),
    field: text(),
    reason: text(
      '`absent` if the messages lack the field, `not_json`, `nested` if it is an object or array, or `no_match` if it has never had a wanted value.',
    ),
    count: integer('How many messages were affected.'),
    last_age_ms: integer('The time since the last of them.'),
    skipped: boolean('False if the condition is negated, and so has let them pass.'),
    affects_all: boolean('True if no message has had the field for ten minutes, or ever.'),
  },
  { near_match: text('A similar field that the messages have.') },
)

export const FLOW = object(
  { topic_name: text("The topic's name. `(other)` stands for all topics that do not exist.") },
  {
    full: text(
      'Present while a topic that has refused publishes is at its `max_depth`: the error for the next one.',
    ),
    refusals: list(REFUSAL, 'Publish requests that were refused in the last hour, by reason.'),
    stalls: list(
      STALL,
      'Messages that have been waiting for 10 s or longer, by channel and reason.',
    ),
    waits: list(WAIT, 'The channels that have the setting `alert_after`.'),
    timed_pauses: list(TIMED_PAUSE, 'The channels whose `hold_until` is in the future.'),
    rate_waits: list(
      RATE_WAIT,
      'The channels that have used up their `rate` for now, whether or not messages are waiting.',
    ),
    discards: list(
      DISCARD,
      'Messages that were discarded in the last hour, or lost since the node started.',
    ),
    unmatched_messages: list(
      object(run, earlierRuns),
      "One entry if, in the last hour, there were messages that no channel's filter accepted.",
    ),
    unmatched_pointers: list(UNMATCHED, 'JSON pointers that match none of the newest messages.'),
    missing_filter_fields: list(
      MISSING_FIELD,
      'The fields that filters could not read in the last hour.',
    ),
    client_risks: list(
      RISK,
      'Messages that a client may have discarded or handled out of order in the last hour.',
    ),
  },
)

export const DENIALS = object(
  {
    ...run,
    error: text('The error of the last denial, with the command that failed.'),
    host: text('The host of the client that was denied last. Empty on a Unix socket.'),
  },
  {
    ...earlierRuns,
    code: text(
      'The code of the last denial: that of an error frame, `TLS_REQUIRED` or `TLS_HANDSHAKE_FAILED`.',
    ),
  },
  {
    description:
      "The latest series of failed TLS handshakes and failed IDENTIFY, AUTH, SUB or RDY commands or requests to `/receive`, with the last `error` and that client's `host`. Present for an hour after the last failure. A valid subscription that nsqd could not serve is in `refused_connections` instead.",
  },
)

export const REFUSED_CONNECTIONS = list(
  object({ reason: oneOf(CONNECTION_REFUSAL_REASONS), ...run, error: text() }, earlierRuns),
  'Connections that were turned away in the last hour, by `reason`, with the last `error`.',
)

export type RefusedConnections = TypeOf<typeof REFUSED_CONNECTIONS>
export type TimedPauseSnapshot = TypeOf<typeof TIMED_PAUSE>
export type WaitSnapshot = TypeOf<typeof WAIT>
export type DenialsSnapshot = TypeOf<typeof DENIALS>
export type FlowSnapshot = TypeOf<typeof FLOW>
export type RefusalSnapshot = TypeOf<typeof REFUSAL>
export type StallSnapshot = TypeOf<typeof STALL>
export type DiscardSnapshot = TypeOf<typeof DISCARD>
export type RiskSnapshot = TypeOf<typeof RISK>
export type UnmatchedPointer = TypeOf<typeof UNMATCHED>
