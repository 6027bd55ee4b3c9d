// nsqd's responses to consumers over HTTP.

import { boolean, choice, exactText, integer, list, map, object, ref, text } from './fields.ts'

export const RECEIVED_MESSAGE = object(
  {
    token: exactText('Names this delivery in a response or a renewal. Treat it as opaque.'),
    id: text('The message id: 16 hexadecimal digits. It is the same in every delivery.'),
    attempts: integer('Which attempt this is, from 1.'),
    published_ms: integer('When the message was published, in Unix milliseconds.'),
    headers: map("The message's headers, exactly as published."),
  },
  {
    publish_id: exactText('The id that its publisher gave it, such as the id of a job.'),
    key: exactText('The key that its publisher gave it.'),
    suspect: boolean('With `X-Tsq-Worker`: the job may have crashed its earlier workers.'),
    run_limit_ms: integer(
      "How long its handler may run, if it has the header `##max_run_time`. It replaces the response's `run_limit_ms` and `max_run_time_ms`.",
    ),
    body: exactText('The body, if it is valid UTF-8.'),
    body_base64: exactText('The body in Base64, if `body` is absent.'),
  },
)

export const TOKEN_RESULT = object(
  {
    token: exactText(),
    outcome: choice(
      ['ok', 'lost', 'wrong_node', 'unavailable'],
      '`lost`: the lease had already ended, perhaps by an earlier copy of this request, and nothing has changed. `wrong_node` makes the status 409 and `unavailable` 503; such a response still has `results`.',
    ),
  },
  {
    node: text('With `wrong_node`: the HTTP address of the nsqd that has delivered the message.'),
    stop: boolean(
      'From `/extend`: the job is cancelled, so its handler should stop. Any response but a finish then ends the job as cancelled.',
    ),
    result_error: text('From a finish: why nsqd has not stored the result.'),
    unsaved: boolean(
      'With `unavailable`: the response is applied, but a crash or a failover could still undo it. This alone does not fail a `/receive` with `X-Tsq-Worker`.',
    ),
  },
)

const results = (description: string): ReturnType<typeof list> =>
  list(ref('TokenResult', TOKEN_RESULT), description)

const runLimit = integer(
  'With `X-Tsq-Worker`, from `/receive` and `/extend`: how long a handler may run, unless its message has a limit of its own.',
)

export const RECEIVED = object(
  {
    messages: list(ref('ReceivedMessage', RECEIVED_MESSAGE), 'Empty if none came in time.'),
    lease_ms: integer('How long each lease lasts unless it is extended.'),
  },
  {
    max_run_time_ms: integer(
      "The channel's `max_run_time`, if it is shorter than the lease. It is then the worker's to enforce.",
    ),
    run_limit_ms: runLimit,
    max_attempts: integer("For a job worker: the channel's `max_attempts`, if it has a limit."),
    keeps_results: boolean(
      'True if the channel has `keep_results`, so that a finish should have a result.',
    ),
    results: results('With `finish`: the outcome of each token, in the order given.'),
    scope: text(
      '`node` if this node is replicated and the topic has no leader, so other nodes may have more.',
    ),
  },
)

export const TOKEN_RESULTS = object(
  {
    results: results('The outcome of each token, in the order given.'),
  },
  { run_limit_ms: runLimit },
)
