// What keeps a topic's messages from flowing on one node, in nsqd's `/stats`. Readers must accept reasons that they do not know.

import { integer, list, object, text, type TypeOf } from '../fields.ts'

export const REFUSAL_REASONS = [
  'max_depth',
  'disk',
  'replication',
  'other',
  'stopping',
  'maintenance',
  'invalid',
  'unauthorized',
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
] as const
export const DISCARD_REASONS = ['dropped', 'expired', 'lost'] as const
export const RISK_REASONS = ['given_up', 'order_timeout'] as const

export type RiskReason = (typeof RISK_REASONS)[number]
export type RefusalReason = (typeof REFUSAL_REASONS)[number]
export type StallReason = (typeof STALL_REASONS)[number]
export type DiscardReason = (typeof DISCARD_REASONS)[number]

const oneOf = (reasons: readonly string[]): ReturnType<typeof text> =>
  text(`One of ${reasons.map((reason) => `\`${reason}\``).join(', ')}.`)

const channel = text('Empty if it concerns the topic itself.')

const run = {
  count: integer('How many there were in the latest run. A minute without any ends a run.'),
  first_age_ms: integer('The time since that run began.'),
  last_age_ms: integer('The time since the last one.'),
}

const REFUSAL = object({ reason: oneOf(REFUSAL_REASONS), ...run, error: text('Of the last one.') })
const DISCARD = object({ channel, reason: oneOf(DISCARD_REASONS), ...run })
const RISK = object({ channel: text(), reason: oneOf(RISK_REASONS), ...run })
const STALL = object({
  channel,
  reason: oneOf(STALL_REASONS),
  count: integer('The messages that wait.'),
  stalled_ms: integer(),
})
const UNMATCHED = object(
  {
    channel,
    setting: text('`order_by`, `fair_by` or `dedupe_by`.'),
    pointer: text(),
    count: integer('The messages that were sampled.'),
    last_age_ms: integer('The time since the last sample.'),
  },
  { near_match: text('A similar pointer that does match.') },
)

export const FLOW = object(
  { topic_name: text('`(other)` stands for topics that do not exist.') },
  {
    refusals: list(REFUSAL, 'Publish requests that were refused in the last hour, by reason.'),
    stalls: list(
      STALL,
      'Messages that have been waiting for 10 s or longer, by channel and reason.',
    ),
    discards: list(
      DISCARD,
      'Messages that were discarded in the last hour, or lost since the start.',
    ),
    unmatched_pointers: list(UNMATCHED, 'JSON pointers that match none of the newest messages.'),
    client_risks: list(
      RISK,
      'Messages that a client may have discarded or handled out of order in the last hour.',
    ),
  },
)

export const DENIALS = object(
  {
    ...run,
    error: text('Of the last one, with its command.'),
    host: text("Of the last one's client. Empty on a Unix socket."),
  },
  {},
  {
    description:
      'Present for an hour after a TLS handshake, IDENTIFY, AUTH, SUB or RDY failed: the latest run, with the last `error` and its `host`.',
  },
)

export type DenialsSnapshot = TypeOf<typeof DENIALS>
export type FlowSnapshot = TypeOf<typeof FLOW>
export type RefusalSnapshot = TypeOf<typeof REFUSAL>
export type StallSnapshot = TypeOf<typeof STALL>
export type DiscardSnapshot = TypeOf<typeof DISCARD>
export type RiskSnapshot = TypeOf<typeof RISK>
export type UnmatchedPointer = TypeOf<typeof UNMATCHED>
