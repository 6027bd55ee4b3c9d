// The JSON bodies that the documents list: nsqd's responses, which `@tsq/admin` declares because it
// reads them, and the requests. Only the generators of the documents load this file.

import {
  annotated,
  boolean,
  integer,
  list,
  map,
  object,
  type Schema,
  text,
} from '@tsq/admin/fields'
import { RESPONSES, SCHEDULE_DEFINITION_FIELDS, SETTINGS_COPY_FIELDS } from '@tsq/admin/responses'
import { SETTINGS } from '@tsq/broker'

const { body, ...timing } = SCHEDULE_DEFINITION_FIELDS

const REQUESTS = {
  Calls: annotated(object({ calls: list(map('A call.'), 'Up to 256 job calls.') }), {
    examples: [{ calls: [{ op: 'counts', topic: 'orders', channel: 'billing' }] }],
  }),
  Watches: annotated(
    object(
      {},
      {
        watcher: text('From the latest response. Without it, the request creates a watcher.'),
        watch: list(map('A watch.'), 'Up to 1,000 watches to start.'),
        forget: list(integer('A key.'), 'The keys of up to 1,000 watches to end.'),
        wait_ms: integer(
          'How long to wait for an update, up to 10,000. Without it, the request takes no updates.',
        ),
      },
    ),
    {
      examples: [
        { watch: [{ key: 1, topic: 'orders', channel: 'billing', id: 'order-17' }], wait_ms: 0 },
      ],
    },
  ),
  Receive: annotated(object({}, { finish: list(text(), 'Tokens to finish first.') }), {
    description: 'Any parameter of the route may be a field too.',
    examples: [{ finish: [] }],
  }),
  Tokens: annotated(object({}, { tokens: list(text(), 'The tokens of received messages.') }), {
    description:
      'Any parameter of the route may be a field too. For `/finish` and `/progress`, a token may be listed as an object with `token` and its own result or progress.',
    examples: [{ tokens: [] }],
  }),
  PublishBatch: annotated(
    object({
      messages: list(
        object(
          {},
          {
            body: text('The body as text. Give either `body` or `body_base64`.'),
            body_base64: text('The body in Base64.'),
            headers: map('Message headers, such as `name` and `##priority`.'),
            id: text('As for `/pub`.'),
            skip_if_taken: boolean('As for `/pub`.'),
            key: text('As for `/pub`.'),
            defer: text('As for `/pub`.'),
          },
        ),
        'Up to 1,000 messages.',
      ),
    }),
    { examples: [{ messages: [{ body: 'hello', id: 'greeting-1', defer: '30s' }] }] },
  ),
  Replacement: annotated(
    object(
      {},
      {
        body: text('The body of the new message as text. Give either `body` or `body_base64`.'),
        body_base64: text('The body of the new message in Base64.'),
        headers: map('The headers of the new message.'),
      },
    ),
    { examples: [{ body: 'hello' }] },
  ),
  SettingsCopy: annotated(object(SETTINGS_COPY_FIELDS), {
    examples: [{ revision: 1, topic: { max_attempts: 5 }, channels: {} }],
  }),
  SettingsChange: annotated(map('New values by setting name. `null` removes an override.'), {
    propertyNames: { enum: SETTINGS.map(({ name }) => name) },
    additionalProperties: { type: ['string', 'number', 'boolean', 'null'] },
    examples: [{ max_attempts: 5 }],
  }),
  Declaration: annotated(
    object(
      {},
      {
        settings: map(
          'Settings of the topic and the channel, by name. An omitted setting keeps its value, and `null` withdraws one that was declared earlier.',
        ),
        defaults: map('Settings that are applied only if they have no value yet.'),
        schedules: map(
          'Schedule definitions by name. If this field is given, schedules that were declared earlier and are missing from it are deleted.',
        ),
        version: annotated(
          integer(
            'The version of the application; 0 by default. A declaration changes no setting that a higher one has given in `settings`, and no schedule if a higher one has given `schedules`.',
          ),
          { minimum: 0 },
        ),
      },
    ),
    { examples: [{ settings: { max_attempts: 5 } }] },
  ),
  ScheduleDefinition: annotated(object({ body }, timing), {
    examples: [{ cron: '0 2 * * *', zone: 'Europe/Berlin', body: '{"day":"{{due}}"}' }],
  }),
}

export type SchemaName = keyof typeof RESPONSES | keyof typeof REQUESTS

export const SCHEMAS: Readonly<Record<string, Schema>> = Object.fromEntries(
  Object.entries({ ...RESPONSES, ...REQUESTS }).map(([name, { schema }]) => [name, schema]),
)
