// The routes that list, return and discard dead letters.

import type { Section } from '../endpoint.ts'
import { byteCount, count, matching } from '../parameter.ts'
import { deadFilter, dryRun, listing, MESSAGE_ID, requestId, SETTLE_LIMIT } from '../parameters.ts'
import { FOR_QUEUES, NO_CHANNEL, onChannel, PROTECTED, topicAndChannel } from './shared.ts'

const settling = {
  ...onChannel,
  optional: {
    ...deadFilter,
    limit: count(
      'The maximum number of dead letters to take. The oldest are taken first.',
      SETTLE_LIMIT,
    ),
    limit_bytes: byteCount(
      'Stop taking dead letters once their total size has reached this many bytes. A dry run ignores this limit.',
    ),
    after: matching(
      'The `last` of the previous response. The search continues after that dead letter, and `left` in the response is then only a lower bound.',
      MESSAGE_ID,
      'the "last" of the previous response',
    ),
    ...dryRun,
    ...requestId,
  },
  refuses: 'all',
  errors: { ...NO_CHANNEL, 503: 'NOT_SAVED NOT_REPLICATED EXITING' },
} as const

export const DEAD_LETTERS = {
  'GET /dead/list': {
    refuses: 'all',
    summary: 'List dead letters, oldest first',
    permission: 'subscribe',
    required: topicAndChannel,
    optional: { ...deadFilter, ...listing },
    returns: ['DeadLetters'],
    errors: NO_CHANNEL,
  },
  'POST /dead/return': {
    summary: 'Return dead letters to their channel',
    ...settling,
    permission: 'subscribe',
    notes:
      'A channel that drops messages at `max_depth` takes only the dead letters that fit, but a dry run counts all that match. A request without a filter also returns the failed messages whose dead letters could not be written for lack of disk space. With `track_ids`, a dead letter whose publish id a later job has used is returned only if one message id in `id` is the whole selection, or if it has `##reuse`.',
    returns: ['Returned'],
  },
  'POST /dead/drop': {
    summary: 'Discard dead letters',
    ...settling,
    isForQueues: true,
    notes: `${FOR_QUEUES}, if the request has \`id\` or \`publish_id\`.`,
    returns: ['Dropped'],
    errors: { ...settling.errors, ...PROTECTED },
  },
} satisfies Section
