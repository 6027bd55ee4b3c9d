// The routes for consuming over HTTP, as a section of the table in endpoints.ts.

import { text } from '@tsq/admin/fields'
import { formatDuration } from '@tsq/protocol'

import { DEFAULT_WAIT_MS, MAX_BATCH, MAX_WAIT_MS, MIN_LEASE_MS } from '../../../receive/limits.ts'
import {
  anyText,
  checked,
  count,
  described,
  duration,
  flag,
  type Parameter,
  textIfAny,
  yesOrNo,
} from '../parameter.ts'
import { channel, position, topicOfChannel } from '../parameters.ts'
import { DECLARED_ONLY, EXISTING_ONLY } from './shared.ts'

const MAX_CLIENT_ID_LENGTH = 200

function tokens(description: string): Parameter<string[]> {
  return {
    schema: text(`${description} Separate several with commas, or give them in the body.`).schema,
    parse: (given) => given.split(',').flatMap((one) => one.trim() || []),
  }
}

const error = textIfAny(
  'What went wrong. If the message becomes a dead letter now, that keeps 1,024 bytes of its beginning and its end.',
)
const stack = textIfAny('A stack trace, of which a dead letter keeps 4,096 bytes. Needs `error`.')
const cluster = yesOrNo('Changes nothing, since every node serves all of a replicated topic.')
const UNSETTLED = { 409: 'WRONG_NODE', 503: 'LEASE_UNAVAILABLE' }
const withTokens = {
  permission: 'subscribe',
  isCheckedByHandler: true,
  optional: { token: tokens('The token of a received message.'), cluster },
  body: 'Tokens',
  isBodyOptional: true,
  returns: ['TokenResults'],
  errors: UNSETTLED,
} as const

export const RECEIVING = {
  'POST /receive': {
    summary: 'Wait for messages, and lease them',
    notes:
      'It responds as soon as it has a message, and creates the topic and the channel if necessary. A channel that nobody has declared gets the retry defaults of events. The routes of this section also read their parameters from a JSON or form body, and refuse unknown ones. The request header `X-Tsq-Worker` asks for the rules of a job worker, under which an expired lease uses no attempt.',
    permission: 'subscribe',
    isCheckedByHandler: true,
    required: { topic: topicOfChannel, channel },
    optional: {
      max: count('The maximum number of messages.', { default: 1, maximum: MAX_BATCH }),
      wait: {
        ...duration(
          `How long to wait for the first message: \`${formatDuration(DEFAULT_WAIT_MS)}\` by default, and at most \`${formatDuration(MAX_WAIT_MS)}\`.`,
          0,
          MAX_WAIT_MS,
        ),
        absent: (): number => DEFAULT_WAIT_MS,
      },
      lease: duration(
        "How long the messages are yours unless you extend that: `--msg-timeout` (`1m`) by default, and from `1s` to the channel's `max_run_time` (`1d`), or to `--max-msg-timeout` if that is set.",
        MIN_LEASE_MS,
      ),
      finish: tokens('Tokens to finish first.'),
      encoding: checked(
        {
          ...text('With `base64`, every message has `body_base64`, even if it is text.').schema,
          enum: ['auto', 'base64'],
        },
        (given) => (given === 'auto' || given === 'base64' ? given : undefined),
        'auto or base64',
      ),
      client_id: checked(
        {
          ...text('A name for this worker in statistics and dead letters.').schema,
          maxLength: MAX_CLIENT_ID_LENGTH,
        },
        (given) => (given.length <= MAX_CLIENT_ID_LENGTH ? given : undefined),
        `at most ${MAX_CLIENT_ID_LENGTH} characters`,
      ),
      from: described(position, 'Where the channel begins, if this request creates it.'),
      declared: flag(DECLARED_ONLY),
      existing: anyText(EXISTING_ONLY),
      cluster,
    },
    body: 'Receive',
    isBodyOptional: true,
    returns: ['Received'],
    errors: {
      400: 'CHANNEL_FULL INVALID_HEADER',
      404: 'TOPIC_NOT_FOUND CHANNEL_NOT_FOUND MESSAGE_NOT_FOUND',
      409: `${UNSETTLED[409]} IDS_NOT_TRACKED`,
      503: `${UNSETTLED[503]} TOO_MANY_RECEIVES CHANNEL_FULL NOT_DELIVERING EXITING`,
    },
  },
  'POST /finish': {
    summary: 'Report that messages were handled',
    notes:
      'A [result](results.md#over-http) is stored if the channel has `keep_results`. One that is too large or is no JSON does not prevent the finish.',
    ...withTokens,
    optional: {
      ...withTokens.optional,
      result_json: anyText(
        'What the handler has returned, as JSON text of up to 1 MiB. Empty for no value.',
      ),
      result_error: anyText("Instead of a result: why the handler's value cannot be stored."),
    },
  },
  'POST /progress': {
    summary: 'Report the progress of jobs',
    notes: 'It is kept in memory until the run ends, and renews no lease.',
    ...withTokens,
    optional: {
      ...withTokens.optional,
      progress_json: anyText(
        'Any JSON text of up to 4 KiB. Required unless each token is listed with its own.',
      ),
    },
    errors: { 400: 'MISSING_ARG_PROGRESS_JSON', ...UNSETTLED },
  },
  'POST /extend': {
    summary: 'Renew leases',
    notes:
      "Each lasts its lease time from now, but ends at the channel's `max_run_time`, or else `--max-msg-timeout`, after its delivery.",
    ...withTokens,
    optional: {
      ...withTokens.optional,
      lease: duration('A new lease time, for this and later renewals.', MIN_LEASE_MS),
      stopping: yesOrNo(
        'Whether the worker is shutting down. If it is then killed, its jobs are not suspected of crashing it.',
      ),
    },
    errors: { 400: 'INVALID_HEADER', ...UNSETTLED },
  },
  'POST /requeue': {
    summary: 'Report that messages have failed, and retry them',
    notes: 'A message that has used up `max_attempts` becomes a dead letter.',
    ...withTokens,
    optional: {
      ...withTokens.optional,
      delay: duration(
        "When to retry. By default after the channel's `retry` backoff, or at once if it has none.",
      ),
      error,
      stack,
    },
  },
  'POST /postpone': {
    summary: 'Return messages without using an attempt',
    ...withTokens,
    optional: {
      ...withTokens.optional,
      delay: duration('When to deliver them again. By default at once, ahead of the backlog.'),
      reason: checked(
        {
          ...text(
            '`interrupted`: the worker has stopped the handler. `unhandled`: it has no handler for the job. nsqd then chooses the delay, and limits the repeats.',
          ).schema,
          enum: ['interrupted', 'unhandled'],
        },
        (given) => (given === 'interrupted' || given === 'unhandled' ? given : undefined),
        'interrupted or unhandled',
      ),
      error: textIfAny('With `reason=unhandled`: which handler is missing.'),
    },
  },
  'POST /reject': {
    summary: 'Make messages dead letters, without a retry',
    ...withTokens,
    optional: { ...withTokens.optional, error, stack },
  },
} as const
