// nsqd's responses about messages: peeks, dead letters, single messages, keys and positions.

import { type Json, ShapeError } from '../shapes.ts'
import {
  address,
  boolean,
  choice,
  essential,
  exactText,
  integer,
  list,
  map,
  name,
  names,
  nullable,
  number,
  object,
  readAs,
  ref,
  type Shape,
  text,
  textLike,
  type TypeOf,
} from './fields.ts'
import { RECORD, RECORDS } from './records.ts'
import { onNode, scoped } from './scope.ts'

export const MESSAGE_ID = /^[0-9a-f]{16}$/
const ISO_TIME = /^[\dT:.Z-]{1,30}$/

const bodyBytes = integer('The size of the whole body in bytes, before truncation.')

const children = object(
  {
    total: integer('How many children the message has.'),
    ended: integer('How many of them have ended.'),
  },
  {},
  { description: 'Present for a deferred message that waits for its children. It has no `due`.' },
)

export const MESSAGE = object(
  {
    id: textLike(MESSAGE_ID, 'The message id: 16 hexadecimal digits.'),
    timestamp_ns: textLike(/^\d{1,20}$/, 'When the message was published, in Unix nanoseconds.'),
    attempts: integer('How many times the message has been delivered.'),
    state: choice(['waiting', 'in_flight', 'deferred'], "The message's state in the channel."),
    body_base64: essential(exactText('The body in Base64, truncated to `max_bytes`.')),
    body_bytes: bodyBytes,
    truncated: boolean('True if `body_base64` holds only the beginning of the body.'),
  },
  {
    due: number('When a deferred message is due or one in flight times out, in Unix milliseconds.'),
    client: text('The consumer that has the message in flight.'),
    error: text(
      'In `/channel/messages`: the last error of a leased message that waits for a retry, while nsqd remembers it.',
    ),
    progress_json: exactText(
      'In `/channel/messages`: what the run of a message in flight has last reported.',
    ),
    stopping: boolean('In `/channel/messages`: true for a message in flight that is cancelled.'),
    children,
    result_json: exactText(
      'In `/channel/messages`: the result in a finished record. Empty if the handler has returned nothing.',
    ),
    headers: map("The message's headers, exactly as published. Absent if it has none."),
    ...onNode,
  },
)

export const PEEKED = object(
  {
    messages: list(ref('Message', MESSAGE)),
    complete: boolean(
      'False if the search reached an internal limit or a read failed, so more messages may exist.',
    ),
  },
  scoped,
)

const warnings = list(
  text(),
  'Present if `where` looks like another syntax, such as `!=`. Says how it was read.',
)

export const MESSAGE_PAGES = object(
  {
    logs: list(
      object(
        {
          messages: list(
            ref('Message', MESSAGE),
            'The matching messages, oldest first. Records come newest first.',
          ),
          more: boolean('True if the search stopped before the end of this log.'),
        },
        {
          last: textLike(MESSAGE_ID, 'The id up to which this log was searched, for `after`.'),
          ...onNode,
        },
      ),
      "What was found in each of the topic's logs.",
    ),
  },
  { warnings, records: RECORDS, ...scoped },
)

export const COUNTS = object(
  {
    waiting: integer('How many messages are ready for delivery, or held by a paused topic.'),
    deferred: integer('How many messages are delayed, or wait for a retry.'),
    in_flight: integer('How many messages consumers have.'),
    dead: integer('How many dead letters there are.'),
    paused: boolean('True if the channel or its topic is paused.'),
  },
  {
    waiting_for_children: integer(
      'How many of the deferred messages wait for their children. Absent if none does.',
    ),
    records: RECORDS,
    nodes: list(
      address(),
      'With `cluster=true`: the HTTP addresses of the nodes that have the channel.',
    ),
    ...scoped,
  },
)

const left = integer('How many dead letters that match the filter remain.')
const unstored = integer(
  'How many failed messages are waiting for disk space for their dead letters. Absent if there are none, or if the request has a filter.',
)
const last = exactText(
  'Present if the filter matches more dead letters, except with `cluster=true`. Pass it as `after` in the next request.',
)

export const DEAD_LETTERS = object(
  {
    messages: list(ref('Message', MESSAGE)),
    left: integer('How many dead letters match the filter but are not listed.'),
  },
  { unstored, warnings, ...scoped },
)

export const RETURNED = object(
  { returned: integer('How many messages were returned to the channel.'), left },
  {
    last,
    warnings,
    unstored,
    full: boolean('True if some dead letters were kept because the channel is at its `max_depth`.'),
    id_taken: integer(
      'How many dead letters were kept because a pending message has their publish id, because a later job with that id has superseded them, or because they belong to a job with children that was cancelled or added again. They do not count as `left`.',
    ),
    ...scoped,
  },
)

export const DROPPED = object(
  { dropped: integer('How many dead letters were discarded.'), left },
  { last, warnings, ...scoped },
)

export const DISCARDED = object(
  {
    messages: integer(
      'How many unfinished messages the request would discard, counted once per channel.',
    ),
  },
  {
    queue: object(
      {
        dead_jobs: integer(),
        records: integer('The records of `keep_finished`.'),
        schedules: list(text(), 'The names of the named schedules.'),
      },
      {},
      { description: "For the deletion of a queue's topic or channel: what is deleted with it." },
    ),
    ...scoped,
  },
)

const MESSAGE_IN_CHANNEL = object(
  {
    channel: name(),
    state: choice(
      ['waiting', 'deferred', 'in_flight', 'finished', 'finished_or_removed', 'dead'],
      "The message's state in this channel. It is `finished` only if a consumer is known to have finished it. Any other message that the channel no longer has is `finished_or_removed`, and its `record`, if it has one, says how it has ended.",
    ),
  },
  {
    completed: boolean(
      'True if a consumer is known to have finished it. Without `keep_finished`, nsqd remembers that until a restart for the latest 100,000 leases of a channel, and with `track_ids` for any deliveries.',
    ),
    attempts: integer(
      'How many times the message has been delivered. Absent once it is finished, unless it has a record.',
    ),
    due: integer(
      'When a deferred message is due or one in flight times out, in Unix milliseconds.',
    ),
    client: text(
      'The consumer that has the message in flight, or that had it last if it has a dead letter or a record.',
    ),
    interruptions: integer(
      'How many runs ended with their worker, and so used no attempt. Absent if none is known.',
    ),
    started: integer('When a message in flight was delivered, in Unix milliseconds.'),
    children,
    record: RECORD,
    why: text('How the last delivery of a dead letter failed.'),
    error: text(
      'The last error that a consumer reported for a dead letter or a record, or for a leased message that waits for a retry.',
    ),
  },
)

export const MESSAGE_STATUS = object(
  {
    stored: boolean("True if the topic's log still has the message."),
    channels: list(MESSAGE_IN_CHANNEL, "The message's state in each channel."),
  },
  {
    id: exactText('The message id. Present if the request has `publish_id`.'),
    body_base64: exactText('The body in Base64. Present if the request has `max_bytes`.'),
    headers: map("The message's headers. Present if it has any and the request has `max_bytes`."),
    published: integer(
      'When the message was published, in Unix milliseconds. Present with the body while the log has the message.',
    ),
    body_bytes: bodyBytes,
    ...onNode,
    ...scoped,
  },
)

export const PUBLISHED_BATCH = object({
  results: list(
    object(
      { duplicate: boolean('Whether the message was discarded as a duplicate.') },
      { id: text('The id of the stored message.') },
    ),
    'The result of each message, in the order given.',
  ),
})

export const TAKEN_IN_BATCH = list(
  object(
    { duplicate: boolean('Whether the message was discarded as a duplicate.') },
    {
      id: text('The id of the stored message.'),
      taken: boolean('Whether the message was refused, because its id belongs to other content.'),
    },
  ),
  'With `ID_TAKEN` from `/pub/batch`: the result of each message, in the order given.',
)

export const CALL_REPLIES = object({
  replies: list(map('A reply.'), 'The reply to each job call, in the order given.'),
})

export const WATCH_UPDATES = object({
  watcher: exactText('To send in the next request.'),
  updates: list(map('An update.'), 'The latest update of each watch that has had one.'),
})

export const REPLACED = object(
  {
    result: choice(
      ['added', 'replaced', 'duplicate', 'running', 'changed'],
      '`added`: no message with the id was pending. `replaced`: the pending message was replaced. `duplicate`: this token was applied before. `running`, only from nsqd 0.9.0: the message is in flight, and nothing has changed. `changed`, only with `if_id`: that message is no longer waiting or deferred, and nothing is stored.',
    ),
  },
  { id: text('The id of the new message.'), ...onNode, ...scoped },
)

export const CANCELLED = object(
  {
    cancelled: names('The channels that will not deliver the message.'),
    late: names('The channels that already have the message in flight or have finished it.'),
  },
  { ...onNode, ...scoped },
)

export const PROMOTED = object(
  {
    promoted: names('The channels in which the message was deferred, and is now due.'),
  },
  { ...onNode, ...scoped },
)

export const KEY_BACKLOG = object({
  key: nullable(
    text('The key, truncated after 200 characters. Null stands for the messages without a key.'),
  ),
  waiting: integer(
    'How many messages with this key are waiting, including requeued ones that are deferred.',
  ),
  in_flight: integer('How many messages with this key are in flight.'),
})

export const KEYS = object(
  {
    keys: list(ref('KeyBacklog', KEY_BACKLOG), 'The keys, the one with the largest backlog first.'),
  },
  scoped,
)

export const POSITION = object(
  {
    from: nullable(textLike(MESSAGE_ID, 'The id of the first message at the position.')),
    time: nullable(textLike(ISO_TIME, 'When the first message at the position was published.')),
    messages: integer("The channel's backlog at the new position."),
    skipped: integer(
      "How many unfinished messages the channel loses. For a topic's first channel, this counts the skipped messages that the topic had kept for it.",
    ),
  },
  {
    ordered_since: textLike(
      ISO_TIME,
      'Present if an ordered channel would start before the partition count was last set: that time.',
    ),
    expires_after: text(
      "Present if the first message at the position is older than the channel's `ttl`: that setting.",
    ),
    unreadable: text('Present if a read error left `from` and `time` unknown: that error.'),
    ...scoped,
  },
)

export type MessageBody = TypeOf<typeof MESSAGE>
export type MessageInChannelBody = TypeOf<typeof MESSAGE_IN_CHANNEL>

/**
 * Reads the response of `/peek` or `/dead/list`.
 *
 * @param maxBytes the `max_bytes` of the request. A longer body makes the response invalid.
 * @throws {ShapeError}
 */
export function messagesIn<T extends { readonly messages: readonly MessageBody[] }>(
  shape: Shape<T>,
  json: Json,
  maxBytes: number,
): T {
  const response = readAs(shape, json)
  if (response.messages.some((one) => Buffer.byteLength(one.body_base64, 'base64') > maxBytes))
    throw new ShapeError('body_base64 is longer than requested')
  return response
}
