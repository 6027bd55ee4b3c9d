// The routes that manage topics and settings.

import { MAX_PARTITIONS } from '@tsq/broker'

import type { Section } from '../endpoint.ts'
import { count, flag } from '../parameter.ts'
import {
  anyTopic,
  channel,
  discardConsent,
  filterPreview,
  inCluster,
  LIST_LIMIT,
  maxPause,
  topic,
} from '../parameters.ts'
import {
  discarding,
  isTarget,
  NO_CHANNEL,
  NO_TOPIC,
  NOT_DURABLE,
  PROTECTED,
  topicAndChannel,
  unregistering,
} from './shared.ts'

const onTopic = {
  permission: 'manage',
  required: { topic },
  optional: inCluster,
  errors: { ...NO_TOPIC, ...NOT_DURABLE },
} as const
const pausing = {
  ...onTopic,
  required: { topic: { ...anyTopic, schema: topic.schema } },
  tolerates: isTarget,
} as const

export const TOPICS = {
  'POST /topic/create': {
    summary: 'Create a topic',
    ...onTopic,
    permission: 'publish',
    tolerates: isTarget,
    errors: { 503: 'NOT_REPLICATED EXITING' },
  },
  'POST /topic/delete': {
    summary: 'Delete a topic with its channels',
    notes:
      "A queue's topic is deleted with its dead jobs, records and named schedules, which a dry run counts. With gossip, deleting an unknown topic or channel succeeds. A node that is tombstoned for a replicated topic deletes nothing and hands its partitions over, unless the request has `cluster=true`. A node that cannot tell whether it is tombstoned responds with 503 and changes nothing. To avoid that, state the intent with `cluster=true` or `tombstone=true`.",
    ...onTopic,
    required: { topic: anyTopic },
    ...discarding,
    discards: true,
    optional: {
      ...discarding.optional,
      tombstone: flag('Act as a tombstoned node, without asking nsqlookupd.'),
    },
    errors: { ...NO_TOPIC, ...PROTECTED, 503: 'NOT_SAVED NOT_REPLICATED AMBIGUOUS_DELETE' },
  },
  'POST /topic/unregister': {
    summary: "Delete a topic from all of this node's nsqlookupds",
    notes: 'Send it before `/topic/delete`. The node need not have the topic.',
    permission: 'manage',
    required: { topic },
    ...unregistering,
  },
  'POST /topic/empty': {
    summary: 'Discard the messages that no channel has received',
    notes: 'With `cluster=true`, a local topic is refused if other nodes may have it too.',
    ...onTopic,
    discards: true,
    ...discarding,
    errors: { ...onTopic.errors, ...PROTECTED },
  },
  'POST /topic/pause': {
    summary: 'Hold new messages back from the channels',
    ...pausing,
  },
  'POST /topic/unpause': { summary: 'Resume a topic', ...pausing },
  'GET /channel/keys': {
    refuses: 'all',
    summary: 'List the keys of a channel that have the most messages waiting',
    notes: 'The keys are those of `fair_by`, or of `order_by` if the channel has no `fair_by`.',
    permission: 'subscribe',
    required: topicAndChannel,
    optional: { limit: count('The maximum number of keys to list.', LIST_LIMIT) },
    returns: ['Keys'],
    errors: NO_CHANNEL,
  },
  'GET /topic/settings': {
    refuses: 'all',
    summary: 'Show the settings of a topic or channel',
    permission: 'publish',
    required: { topic },
    optional: { channel },
    returns: ['Settings'],
    errors: NO_CHANNEL,
  },
  'PUT /topic/settings': {
    summary: 'Change the settings of a topic or channel',
    notes: 'Without `channel`, creates the topic if necessary, and then responds with `created`.',
    ...onTopic,
    permission: 'declare',
    optional: {
      channel,
      max_pause: maxPause,
      dry_run: flag(
        'Check that this node accepts the values, and return the unchanged settings. The catalog may still refuse them. Needs the feature `settings_dry_run`.',
      ),
      ...discardConsent,
      ...filterPreview,
      with_channels: flag(
        'Without `channel`: the body also has `channels`, with the settings of each by its name. The missing ones are created in the same step, so no client finds a new topic without them. Needs `subscribe_only` for them, and the feature `create_with`.',
      ),
      unlisted: flag(
        "If the request creates the topic, do not send consumers to this node until it gets the topic's first message.",
      ),
      ...inCluster,
    },
    refuses: 'all',
    body: 'SettingsChange',
    returns: ['Settings'],
    errors: {
      400: 'INVALID_SETTING',
      ...NO_CHANNEL,
      409: 'SETTINGS_DAMAGED PARTITIONS_UNCHANGED TOPIC_PROTECTED WOULD_DISCARD',
      503: 'NOT_REPLICATED EXITING',
    },
  },
  'POST /topic/grow': {
    summary: "Move a topic's logs to its leader now, and report the progress",
    notes:
      'Needs replication. The nodes also do this by themselves. Any node acts for the cluster. It responds within a few seconds and continues in the background, so repeat the request until `state` is `done`.',
    permission: 'manage',
    required: { topic },
    optional: {
      partitions: count(
        'The partition count, if the topic has no leader yet. Otherwise use the setting `partitions`.',
        {
          minimum: 1,
          default: 1,
          maximum: MAX_PARTITIONS,
        },
      ),
      max_pause: maxPause,
      dry_run: flag('Report what would move and what prevents it, and change nothing.'),
    },
    refuses: 'all',
    returns: ['Growth'],
    errors: {
      400: 'INVALID_SETTING',
      ...NO_TOPIC,
      409: 'PARTITIONS_UNCHANGED',
      503: 'NOT_REPLICATED',
    },
  },
  'GET /topic/shared': {
    summary: 'List the local topics and channels that were created for all nodes, for another node',
    notes: 'A node that starts [copies them](state.md#nodes-that-return).',
    permission: 'operate',
    refuses: 'all',
    returns: ['SharedTopics'],
  },
  'GET /topic/settings/copy': {
    summary: 'Read all overrides of a topic and its channels, for another node',
    permission: 'publish',
    required: { topic },
    refuses: 'all',
    returns: ['SettingsCopyState'],
    errors: { 404: 'TOPIC_NOT_FOUND' },
  },
  'PUT /topic/settings/copy': {
    summary:
      "Store another node's overrides, so that they apply from the topic's first message on this node",
    notes:
      'Creates the topic [unlisted](settings.md#in-a-cluster) if necessary. The request never replaces newer overrides, or the overrides of a listed topic, and never discards stored messages.',
    permission: 'declare',
    required: { topic },
    refuses: 'all',
    body: 'SettingsCopy',
    returns: ['SettingsCopyState'],
    errors: {
      400: 'INVALID_SETTING',
      409: 'SETTINGS_KEPT',
      500: 'INTERNAL_ERROR',
      503: 'EXITING',
    },
  },
} satisfies Section
