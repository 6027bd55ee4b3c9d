// JSON Schemas of nsqd's request and response bodies.

import { PEEK_STATES, SETTINGS } from '@tsq/broker'
import { STATS_SCHEMAS } from '@tsq/admin/stats'

export interface Schema {
  readonly type?: string | readonly string[]
  readonly description?: string
  readonly $ref?: string
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly enum?: readonly string[]
  readonly default?: string | number | boolean
  readonly minimum?: number
  readonly maximum?: number
  readonly [keyword: string]: unknown
}

type Fields = Readonly<Record<string, Schema>>

const typed =
  (type: string) =>
  (description?: string): Schema =>
    description === undefined ? { type } : { type, description }
export const text = typed('string')
export const integer = typed('integer')
export const boolean = typed('boolean')
const number = typed('number')
const map = typed('object')

export function ref(name: string): Schema {
  return { $ref: `#/components/schemas/${name}` }
}

function list(items: Schema, description?: string): Schema {
  return { ...typed('array')(description), items }
}

function nullable(schema: Schema): Schema {
  return { ...schema, type: [String(schema.type), 'null'] }
}

function object(required: Fields, optional: Fields = {}): Schema {
  return {
    type: 'object',
    properties: { ...required, ...optional },
    required: Object.keys(required),
  }
}

const left = integer('Matching dead letters that remain.')
const unstored = integer(
  'Failed messages that wait for disk space for their dead letters. Absent if there are none, and with a filter.',
)
const last = text('If a filter has more matches: the value of `after` for the next request.')
const node = {
  broadcast_address: text(),
  hostname: text(),
  tcp_port: integer(),
  http_port: integer(),
  version: text('The NSQ version that it is compatible with.'),
}

const scheduleBody = text('The message. `{{due}}` and `{{due_ms}}` are replaced by the due time.')
const timing = {
  key: text('The key of its messages.'),
  cron: text('Five fields, or six with the second first. Give this or `every`.'),
  zone: text('IANA time zone of `cron`; UTC by default.'),
  every: text('An interval, such as `10m`.'),
  missed: { ...text('What is published after downtime.'), enum: ['once', 'skip', 'all'] },
  max_missed: { ...integer('The limit of `all`; 100 by default.'), minimum: 1, maximum: 1_000 },
}

const settingsCopy = {
  revision: { ...integer('How many changes have led to these values.'), minimum: 0 },
  topic: map('The overrides on the topic.'),
  channels: map('The overrides on its channels.'),
}

export const SCHEMAS = {
  Error: object(
    { message: text('An error code, sometimes followed by a space and the cause.') },
    { detail: text('An explanation for people.'), https_port: integer('With `TLS_REQUIRED`.') },
  ),
  Info: object(
    {
      ...node,
      start_time: integer('Unix seconds.'),
      max_heartbeat_interval: integer('Nanoseconds.'),
      max_output_buffer_size: integer('Bytes.'),
      max_output_buffer_timeout: integer('Nanoseconds.'),
      max_deflate_level: integer(),
      topology_zone: text(),
      topology_region: text(),
      features: list(
        text(),
        'Extensions to NSQ: `settings`, `headers`, `replay`, `dead`, `dry_run`, `keep_unread`.',
      ),
    },
    {
      gossip_address: text(),
      peers: list(text(), 'With replication: the HTTP addresses of the other nodes.'),
    },
  ),
  ...STATS_SCHEMAS,
  Message: object(
    {
      id: text(),
      timestamp_ns: text('Publish time in Unix nanoseconds.'),
      attempts: integer('Deliveries so far.'),
      state: { ...text(), enum: PEEK_STATES },
      body_base64: text(),
      body_bytes: integer('Length before truncation.'),
      truncated: boolean(),
    },
    {
      due: number(
        'When a deferred message is due or one in flight times out, in Unix milliseconds.',
      ),
      client: text('The consumer that has it in flight.'),
      headers: map('Exactly as published.'),
    },
  ),
  KeyBacklog: object({
    key: nullable(text('Truncated after 200 characters. Null for the messages without a key.')),
    waiting: integer('Includes requeued messages that are deferred.'),
    in_flight: integer(),
  }),
  Keys: object({ keys: list(ref('KeyBacklog'), 'The largest first.') }),
  Peeked: object({
    messages: list(ref('Message')),
    complete: boolean('False if the search stopped at its own limits.'),
  }),
  DeadLetters: object(
    {
      messages: list(ref('Message')),
      left: integer('Matching dead letters that are not listed.'),
    },
    { unstored },
  ),
  Returned: object(
    { returned: integer(), left },
    {
      last,
      unstored,
      full: boolean('Set if some were kept because the channel is at its `max_depth`.'),
    },
  ),
  Dropped: object({ dropped: integer(), left }, { last }),
  Discarded: object({
    messages: integer('Unfinished messages that would be discarded, counted once per channel.'),
  }),
  MessageStatus: object(
    {
      stored: boolean('Whether the log still has the message.'),
      channels: list(
        object(
          {
            channel: text(),
            state: {
              ...text(
                '`finished` also stands for cancelled, expired and dropped, which nsqd does not record.',
              ),
              enum: ['waiting', 'deferred', 'in_flight', 'finished', 'dead'],
            },
          },
          {
            attempts: integer('Deliveries so far. Not kept for a finished message.'),
            due: integer('Unix ms at which it comes due, or times out in flight.'),
            client: text('The consumer that has it in flight, or that had it last if it is dead.'),
            why: text('How the last delivery of a dead letter failed.'),
            error: text('The last error of a dead letter.'),
          },
        ),
      ),
    },
    {
      id: text('With `publish_id`: the message id.'),
      body_base64: text('With `max_bytes`.'),
      body_bytes: integer('Length before truncation.'),
    },
  ),
  Replacement: {
    ...object(
      {},
      {
        body: text('Give this or `body_base64`.'),
        body_base64: text(),
        headers: map('Message headers.'),
      },
    ),
    examples: [{ body: 'hello' }],
  },
  Replaced: object(
    {
      result: {
        ...text(
          '`added`: no message with the id was pending. `duplicate`: this token was applied before. `running`: the message is in flight, and nothing has changed.',
        ),
        enum: ['added', 'replaced', 'duplicate', 'running'],
      },
    },
    { id: text('The id of the new message.') },
  ),
  Cancelled: object({
    cancelled: list(text(), 'Channels that will not deliver it.'),
    late: list(text(), 'Channels that have it in flight or have finished it.'),
  }),
  Position: object(
    {
      from: nullable(text('Id of the first message at the position.')),
      time: nullable(text('When that message was published.')),
      messages: integer("The channel's backlog afterwards."),
      skipped: integer(
        'Unfinished messages that the channel loses. For a first channel: messages that the topic kept for it.',
      ),
    },
    {
      replayed: list(
        text(),
        'Ranges of ids that this node replays and that an adopter may also have.',
      ),
      unreadable: text('The read error that left `from` and `time` unknown.'),
    },
  ),
  Settings: object(
    {
      settings: map('Every effective value.'),
      own: map('The overrides on this topic or channel.'),
      from: map('The source of each inherited value.'),
      channels: map("The overrides on the topic's channels."),
      warnings: list(text(), 'Values that were accepted but may be mistakes.'),
    },
    { damaged: boolean('The stored settings are unreadable.') },
  ),
  SettingsCopy: {
    ...object(settingsCopy),
    examples: [{ revision: 1, topic: { max_attempts: 5 }, channels: {} }],
  },
  SettingsCopyState: object(
    {
      ...settingsCopy,
      unlisted: boolean('Consumers are not sent to this node before its first message.'),
      replicated: boolean('The settings are shared through the catalog instead.'),
      damaged: boolean('The stored settings are unreadable.'),
      asks_peers: boolean('This node asks others for the settings of a new topic.'),
    },
    { warnings: list(text(), 'Values that have no effect on this node.') },
  ),
  SettingsChange: {
    type: 'object',
    description: 'New values by setting name. `null` removes an override.',
    propertyNames: { enum: SETTINGS.map(({ name }) => name) },
    additionalProperties: { type: ['string', 'number', 'boolean', 'null'] },
    examples: [{ max_attempts: 5 }],
  },
  Declaration: {
    ...object(
      {},
      {
        settings: map(
          'Settings of the topic and the channel. Omitted ones stay; `null` withdraws one.',
        ),
        defaults: map('Settings that apply only where there is no value yet.'),
        schedules: map(
          'Schedule definitions by name. If given, those that were declared earlier and are missing are deleted.',
        ),
      },
    ),
    examples: [{ settings: { max_attempts: 5 } }],
  },
  Declared: object({
    changed: boolean(),
    incarnation: text('For `repeat`. It changes when the topic is deleted.'),
    settings: map('Every effective value of the topic and the channel.'),
    limits: {
      ...object({ max_delay: integer(), max_requeue_delay: integer(), max_run_time: integer() }),
      description:
        '`max_delay`, `max_requeue_delay` and `max_run_time` after the flags, in milliseconds.',
    },
    warnings: list(text(), 'What was not applied, and why.'),
  }),
  ScheduleDefinition: {
    ...object({ body: scheduleBody }, timing),
    examples: [{ cron: '0 2 * * *', zone: 'Europe/Berlin', body: '{"day":"{{due}}"}' }],
  },
  Schedule: object(
    {
      name: text(),
      topic: text(),
      paused: boolean(),
      configured: boolean('Whether it comes from a configuration file.'),
      owner: nullable(text('HTTP address of the node that publishes the next message.')),
      next: list(text(), 'The next five due times. Those in the past are overdue.'),
      last: nullable(text('The due time of the last message.')),
      runs: integer('Messages published.'),
      requested: integer('Manual runs that are waiting.'),
      skipped: nullable({
        ...object({ from: text(), to: text() }),
        description: 'The missed due times that were skipped last.',
      }),
      error: nullable(text('Why it cannot publish now.')),
    },
    {
      body: scheduleBody,
      ...timing,
      changed: boolean('For `PUT`: whether it was different.'),
      warnings: list(text(), 'What its author may not have meant.'),
    },
  ),
  Schedules: object({
    cluster: boolean('Whether they belong to the cluster, and not to this node.'),
    schedules: list(ref('Schedule')),
  }),
  StrandedCopies: object({ copies: list(ref('StrandedCopy')) }),
  StrandedCopy: object(
    {
      name: text(),
      folder: text(),
      lost: boolean('False if a loss could only not be ruled out.'),
      standby: boolean('Whether a standby wrote it.'),
    },
    { term: integer(), term_id: text('Copies with the same one overlap.') },
  ),
  StrandedDelivery: object({
    done: boolean(),
    messages: integer('Published so far, including those that `dedupe_by` has dropped.'),
    problems: list(text(), 'Why the copy may still have undelivered messages.'),
    skip: text('For the next copy with the same `term_id`.'),
  }),
  Draining: object({
    draining: boolean(),
    messages_left: integer('Unfinished messages, counted once per channel.'),
  }),
  Node: object(node, { remote_address: text(), topics: list(text()), tombstones: list(boolean()) }),
  Lookup: object({ channels: list(text()), producers: list(ref('Node')) }),
  Nodes: object({ producers: list(ref('Node')) }),
  Topics: object({ topics: list(text()) }),
  Channels: object({ channels: list(text()) }),
} satisfies Fields

export type SchemaName = keyof typeof SCHEMAS
