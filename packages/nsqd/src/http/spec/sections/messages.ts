// The routes that publish, show and change messages.

import { text } from '@tsq/admin/fields'
import { isObject, MAX_PRIORITY, parseInteger } from '@tsq/protocol'

import type { Section } from '../endpoint.ts'
import {
  anyText,
  checked,
  count,
  described,
  flag,
  goBoolean,
  matching,
  textIfAny,
} from '../parameter.ts'
import {
  bodyBytes,
  channel,
  deadFilter,
  defer,
  delay,
  dryRun,
  listing,
  MESSAGE_ID,
  PAGE_LIMIT,
  pageState,
  peekedChannel,
  peekedTopic,
  publishId,
  state,
  topic,
  ttl,
  ttlInMs,
} from '../parameters.ts'
import {
  BYTES,
  DECLARED_ONLY,
  EXISTING_ONLY,
  FOR_QUEUES,
  NO_CHANNEL,
  NO_TOPIC,
  NOT_DURABLE,
  TEXT,
  topicAndChannel,
} from './shared.ts'

const BY_PUBLISH_ID =
  'Give either `id` or `publish_id`. If the topic has `track_ids`, a request by `publish_id` needs only the permission to publish.'
const priority = checked(
  text(
    'An integer, 0 by default. A channel with the setting `priorities` delivers the lowest first. Any other than 0 is refused unless the topic or a channel states that setting.',
  ).schema,
  (given) =>
    given === '' || Math.abs(parseInteger(given) ?? Infinity) <= MAX_PRIORITY ? given : undefined,
  `an integer from -${MAX_PRIORITY} to ${MAX_PRIORITY}`,
)
const KEY =
  'The key by which `order_by` and `fair_by` group messages. It is refused if the topic and its channels have neither.'
const DURABLE =
  'With `durable=true`, the messages are events. From then on the topic is synced, or replicated on a node that replicates, unless it states another `durability`.'
const PUBLISH_REFUSED = { 503: 'TOPIC_FULL NOT_REPLICATED DURABILITY_UNAVAILABLE EXITING' }

function parseHeaders(given: string): Record<string, string> | undefined {
  try {
    const headers: unknown = JSON.parse(given)
    const isValid =
      isObject(headers) && Object.values(headers).every((one) => typeof one === 'string')
    return isValid ? (headers as Record<string, string>) : undefined
  } catch {
    return undefined
  }
}

export const MESSAGES = {
  'POST /pub': {
    summary: 'Publish one message',
    notes:
      'Creates the topic if necessary, unless `--auto-create-topics` is false. A request header `X-Nsqext-<name>` becomes a message header.',
    permission: 'publish',
    required: { topic },
    optional: {
      defer,
      delay,
      key: anyText(KEY),
      id: anyText(
        'The publish id, by which `dedupe_by` recognizes duplicates. A message whose id belongs to another body, name or key is refused with `ID_TAKEN`.',
      ),
      skip_if_taken: flag(
        'Treat the message as a duplicate if its id is taken, even by other content.',
      ),
      ttl,
      priority,
      channel: described(
        channel,
        'Deliver the message to this channel only. This cannot be combined with `defer`.',
      ),
      answer: checked(
        text(
          'With `answer=id`, the response is the message id instead of `OK`, except for a duplicate.',
        ).schema,
        (given) => given === 'id' || undefined,
        'id',
      ),
      headers_json: checked(
        text(
          'Message headers, as a JSON object of strings. Unlike request headers, their names keep their case and pass any proxy. Needs the feature `queues`.',
        ).schema,
        parseHeaders,
        'a JSON object of strings',
      ),
      declared: flag(DECLARED_ONLY),
      durable: flag(DURABLE),
      existing: anyText(EXISTING_ONLY),
    },
    body: BYTES,
    returns: [TEXT],
    errors: {
      400: 'MSG_EMPTY INVALID_DEFER INVALID_HEADER KEY_UNUSED OPTION_UNUSED',
      ...NO_CHANNEL,
      409: 'IDS_NOT_TRACKED ID_TAKEN',
      413: 'MSG_TOO_BIG',
      ...PUBLISH_REFUSED,
    },
  },
  'POST /mpub': {
    summary: 'Publish a batch',
    notes:
      'The body has one message per line. Empty lines are skipped. `key`, `ttl` and `priority` apply to every message. The other parameters of `/pub` are refused: use `/pub/batch` for them. As in NSQ, a `defer` of less than 1000 milliseconds is ignored.',
    tolerates: (name, value) => name === 'defer' && /^\d{1,3}$/.test(value),
    isBodyOptional: true,
    permission: 'publish',
    required: { topic },
    optional: {
      binary: goBoolean(
        text(
          'Any value but `false` or `0` selects the binary format: the number of messages, then each message preceded by its size. The numbers are big-endian int32.',
        ).schema,
        false,
      ),
      // NSQ ignores it, so an empty one stays harmless.
      key: textIfAny(KEY),
      ttl,
      priority,
      durable: flag(DURABLE),
    },
    body: BYTES,
    returns: [TEXT],
    errors: {
      400: 'INVALID_HEADER KEY_UNUSED OPTION_UNUSED',
      ...NO_TOPIC,
      409: 'ID_TAKEN',
      413: 'MSG_TOO_BIG BAD_BODY BAD_MESSAGE',
      ...PUBLISH_REFUSED,
    },
  },
  'POST /pub/batch': {
    summary: 'Publish messages that each have their own id, key, delay and headers',
    notes:
      'They are stored in order. If one is invalid, none is stored. After status 503 some may be, so give each an `id` and repeat the request. With `ID_TAKEN`, only the messages that the response marks were refused, and the others are published.',
    permission: 'publish',
    required: { topic },
    optional: {
      declared: flag(DECLARED_ONLY),
      durable: flag(DURABLE),
      existing: anyText(EXISTING_ONLY),
    },
    refuses: 'all',
    body: 'PublishBatch',
    returns: ['PublishedBatch'],
    errors: {
      400: 'MSG_EMPTY INVALID_BODY INVALID_DEFER INVALID_HEADER KEY_UNUSED OPTION_UNUSED',
      ...NO_CHANNEL,
      409: 'IDS_NOT_TRACKED ID_TAKEN',
      413: 'MSG_TOO_BIG',
      ...PUBLISH_REFUSED,
    },
  },
  'POST /calls': {
    summary: 'Find, change, count and list jobs, with many calls in one request',
    notes:
      'Each call has its own permission and its own reply, which holds for the whole cluster. [Job calls](job-calls.md) describes them.',
    permission: 'subscribe',
    isCheckedByHandler: true,
    body: 'Calls',
    returns: ['CallReplies'],
    errors: { 400: 'INVALID_BODY UNSUPPORTED_ARG' },
  },
  'POST /watch': {
    summary: 'Wait for changes to jobs, or for their results',
    notes:
      'Each watch has its own permission and its own updates. [Watching jobs](job-calls.md#watching-jobs) describes them.',
    permission: 'subscribe',
    isCheckedByHandler: true,
    body: 'Watches',
    returns: ['WatchUpdates'],
    errors: {
      400: 'INVALID_BODY UNSUPPORTED_ARG',
      404: 'WATCHER_NOT_FOUND',
      409: 'TOO_MANY_WATCHES',
      503: 'EXITING',
    },
  },
  'GET /peek': {
    refuses: 'all',
    summary: 'Show messages without consuming them',
    permission: 'subscribe',
    required: { topic: peekedTopic },
    optional: { channel: peekedChannel, state, ...listing },
    returns: ['Peeked'],
    errors: { ...NO_CHANNEL, 503: 'TOO_MANY_PEEKS' },
  },
  'GET /channel/messages': {
    summary: "List a channel's messages, a page at a time",
    notes:
      'A topic has one log on a node, and one more for each partition that the node leads. Each log is listed oldest first, or newest first for `finished`. To continue while one has `more`, add every `last` to `after`. A request reads at most 128 MiB and returns about 4 MiB, so a page may be short or empty.',
    permission: 'subscribe',
    required: topicAndChannel,
    optional: {
      state: pageState,
      where: described(
        deadFilter.where,
        'Select messages by a value in their JSON body: `json:/path=value`, or by a filter without `=`.',
      ),
      job_name: matching(
        "Select messages by their header `name`, which is a job's name.",
        /^[\s\S]+$/,
        'a name that is not empty',
      ),
      after: matching(
        'Message ids, comma-separated. Each log continues after the furthest one that is its own.',
        /^[0-9a-f]{16}(,[0-9a-f]{16})*$/,
        'message ids, comma-separated',
      ),
      limit: count('The maximum number of messages to list from each log.', PAGE_LIMIT),
      max_bytes: described(
        bodyBytes,
        'Truncate each message body to this many bytes; 4096 by default.',
      ),
    },
    refuses: 'all',
    returns: ['MessagePages'],
    errors: NO_CHANNEL,
  },
  'GET /channel/counts': {
    summary: "Count a channel's messages by state",
    permission: 'subscribe',
    required: topicAndChannel,
    refuses: 'all',
    returns: ['Counts'],
    errors: NO_CHANNEL,
  },
  'GET /message': {
    summary: 'Show the state of a message in each channel',
    permission: 'subscribe',
    isForPublishers: true,
    notes: `${BY_PUBLISH_ID} That permission is not enough to read the body with \`max_bytes\`, and the response then lacks the \`error\` of each channel that the user may not subscribe to.`,
    required: { topic },
    optional: {
      id: matching('Message id.', MESSAGE_ID, '16 hexadecimal digits'),
      publish_id: publishId,
      channel,
      max_bytes: bodyBytes,
    },
    refuses: 'all',
    returns: ['MessageStatus'],
    errors: { 404: `${NO_CHANNEL[404]} MESSAGE_NOT_FOUND` },
  },
  'POST /message/cancel': {
    summary: 'Remove a waiting or deferred message from every channel',
    permission: 'manage',
    isForPublishers: true,
    isForQueues: true,
    discards: true,
    notes: `The message's publish id can then be used again. ${BY_PUBLISH_ID} ${FOR_QUEUES} with \`id\`.`,
    required: { topic },
    optional: { id: anyText('Message id.'), publish_id: publishId, ...dryRun },
    refuses: 'all',
    returns: ['Cancelled'],
    errors: {
      404: 'TOPIC_NOT_FOUND MESSAGE_NOT_FOUND',
      503: 'NOT_SAVED NOT_REPLICATED',
    },
  },
  'POST /message/promote': {
    summary: 'End the delay of a deferred message',
    permission: 'subscribe',
    isForPublishers: true,
    notes: `It applies to a delayed publish and to a retry. ${BY_PUBLISH_ID}`,
    required: { topic },
    optional: {
      id: matching('Message id.', MESSAGE_ID, '16 hexadecimal digits'),
      publish_id: publishId,
      channel: described(channel, 'End the delay in this channel only, instead of in all.'),
    },
    refuses: 'all',
    returns: ['Promoted'],
    errors: {
      404: `${NO_CHANNEL[404]} MESSAGE_NOT_FOUND`,
      409: 'MESSAGE_WITHHELD',
      ...NOT_DURABLE,
    },
  },
  'POST /message/rerun': {
    summary: 'Deliver a finished message again, from its record',
    permission: 'subscribe',
    notes:
      'The record comes from `keep_finished`, and stays. Only this channel receives the new message, which has the same body and headers, and no delay.',
    required: {
      ...topicAndChannel,
      id: matching('Message id.', MESSAGE_ID, '16 hexadecimal digits'),
    },
    refuses: 'all',
    returns: ['Rerun'],
    errors: {
      404: `${NO_CHANNEL[404]} MESSAGE_NOT_FOUND`,
      409: 'CHILDREN_CANCELLED',
      ...PUBLISH_REFUSED,
    },
  },
  'POST /message/replace': {
    summary: 'Replace the pending message that has a given publish id',
    notes:
      'The topic must have `track_ids`. Nothing of the earlier message is kept. If that is in flight, this one is delivered when that delivery has ended.',
    permission: 'publish',
    required: { topic, publish_id: publishId },
    optional: {
      token: textIfAny(
        'A value that is unique to this replacement. Repeating the request with the same token within `dedupe_for` changes nothing.',
      ),
      if_id: matching(
        'Change nothing unless the message with this message id is the one that is waiting or deferred. Refused for a [parent or a child](children.md), which would leave its family.',
        MESSAGE_ID,
        '16 hexadecimal digits',
      ),
      after_run: flag(
        'With `if_id`: replace that message even if it is in flight. Any other replacement does so anyway.',
      ),
      defer,
      key: anyText('The key by which `order_by` and `fair_by` group messages.'),
      ttl: ttlInMs,
      existing: anyText(`${EXISTING_ONLY} Needs the feature \`replace_existing\`.`),
    },
    refuses: 'all',
    body: 'Replacement',
    returns: ['Replaced'],
    errors: {
      400: 'MSG_EMPTY INVALID_BODY INVALID_DEFER INVALID_HEADER',
      ...NO_CHANNEL,
      409: 'IDS_NOT_TRACKED',
      413: 'MSG_TOO_BIG',
      ...PUBLISH_REFUSED,
    },
  },
} satisfies Section
