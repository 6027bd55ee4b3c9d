// The routes that manage channels.

import type { Section } from '../endpoint.ts'
import { duration, flag, matching, textIfAny, yesOrNo } from '../parameter.ts'
import { discardConsent, dryRun, inCluster, position, requiredPosition } from '../parameters.ts'
import {
  discarding,
  FOR_QUEUES,
  isTarget,
  NO_CHANNEL,
  onChannel,
  PROTECTED,
  topicAndChannel,
  unregistering,
} from './shared.ts'

const positioning = {
  ...onChannel,
  errors: {
    400: 'CHANNEL_FULL',
    404: `${NO_CHANNEL[404]} MESSAGE_NOT_FOUND`,
    503: 'NOT_SAVED NOT_REPLICATED',
  },
}

const pausing = {
  ...onChannel,
  notes: `${FOR_QUEUES}.`,
  isForQueues: true,
  tolerates: isTarget,
} as const

export const CHANNELS = {
  'POST /channel/create': {
    summary: 'Create a channel',
    notes:
      'An existing channel is not moved, and the response is then empty. `discard` concerns the limits of `with=settings` without `from`, which apply to the messages that have waited for a first channel. Unless the topic is partitioned, `from` creates the channel on this node only, whatever `cluster` says.',
    ...positioning,
    permission: 'subscribe',
    optional: {
      from: position,
      ...dryRun,
      ...inCluster,
      with: matching(
        'What the body holds, so that a new channel never runs without its settings. `settings`: an object with the settings of each channel by its name. Without `from` it may name further channels, which begin with the same message. `declaration`: the body of the `PUT /channel/declare` that must follow. An existing channel keeps its settings, and a dry run with `from` fails with `CHANNEL_STARTED_LATER` if it is known to have begun later. Needs the permission `declare` too, and the feature `create_with`.',
        /^(settings|declaration)$/,
        'settings or declaration',
      ),
      ...discardConsent,
      events: flag('With `with=declaration`: as for `PUT /channel/declare`.'),
    },
    declaresWith: 'with',
    isForEvents: true,
    body: 'application/json',
    isBodyOptional: true,
    errors: {
      ...positioning.errors,
      400: 'CHANNEL_FULL INVALID_SETTING',
      409: 'SETTINGS_DAMAGED CHANNEL_STARTED_LATER WOULD_DISCARD',
    },
    returnsWith: ['from', 'Position'],
  },
  'PUT /channel/declare': {
    summary: 'Declare a channel with its settings and schedules',
    notes:
      'Applications call this at every start. It creates the topic and the channel, and writes only the values that differ; with replication it writes them to the catalog. A value that an operator has set, by a request or in the configuration file, is kept and named in `warnings` until the operator unsets it. Of two values of `hold_until`, the later time wins, whoever has set it. A schedule that an operator has edited is also kept and named there. A declaration does not change pauses, or a partition count above one. If two declarations conflict, the one with the higher `version` wins, also if they are of different channels. With equal versions the later one wins, and `warnings` names what it has changed. A value that would discard stored data needs a higher `version` than the channel has had; otherwise it is left out, and named in `warnings`. With `--http-auth`, creating the channel also needs `subscribe_only` for it, unless it is the first channel of the topic.',
    permission: 'declare',
    isForEvents: true,
    required: topicAndChannel,
    optional: {
      repeat: textIfAny(
        'The `incarnation` of an earlier response. If the topic still has that incarnation, its existing declaration is not changed.',
      ),
      renew: flag(
        'With `repeat` and `schedules`, which a running instance of a queue sends every 10 s: restores a listed schedule that a declaration without a higher `version` has deleted. It is deleted again once other instances omit it and none lists it. Nothing else is changed.',
      ),
      queue: flag(
        "Declare a job queue: adds `dedupe_by=id` and `track_ids=yes` to `settings`, and uses a `Queue`'s `defaults` if the body has none. Needs the feature `queues`.",
      ),
      events: flag(
        'Declare a consumer of events: unless it has other values, the channel gets `max_attempts=5`, `retry=10s..1h`, `retry_jitter=0.25` and `max_run_time=1d`. With the body `{}`, the permission `subscribe_only` for the channel is enough.',
      ),
      several_nodes: flag(
        "The declaration is a queue's, and its connection has several nodes. It is refused unless the topic is replicated, or becomes so. Needs the feature `several_nodes`.",
      ),
      replicated: flag(
        'Another node has answered that it replicates the topic. A node without replication then declares `durability=replicated`, and so refuses publishes instead of storing them on one disk.',
      ),
      dry_run: flag(
        'Check that this node accepts the declaration, and return the unchanged settings. The topic must exist. Needs the feature `declare_dry_run`.',
      ),
      hold_for: duration(
        "Sets `hold_until` to this long from now, by nsqd's clock. A `hold_until` in the body is kept if it is within 2 s of that. Needs the feature `hold_for`.",
      ),
    },
    refuses: 'all',
    body: 'Declaration',
    returns: ['Declared'],
    errors: {
      400: 'INVALID_SETTING INVALID_SCHEDULE',
      404: 'TOPIC_NOT_FOUND',
      409: 'SETTINGS_DAMAGED SEVERAL_NODES SCHEDULE_CONFLICT TOO_MANY_SCHEDULES',
      503: 'NOT_SAVED NOT_REPLICATED',
    },
  },
  'POST /channel/delete': {
    summary: 'Delete a channel',
    notes:
      "A queue's channel is deleted with its dead jobs, records and declared schedules, which a dry run counts.",
    ...onChannel,
    ...discarding,
    errors: { ...onChannel.errors, ...PROTECTED },
  },
  'POST /channel/unregister': {
    summary: "Delete a channel from all of this node's nsqlookupds",
    notes:
      'Send it before `/channel/delete`, or an nsqlookupd gives the channel to the next node that gets the topic. The node need not have the channel.',
    permission: 'manage_channel',
    required: topicAndChannel,
    ...unregistering,
  },
  'POST /channel/empty': {
    summary: "Discard a channel's waiting, in-flight and deferred messages",
    notes: 'With `cluster=true`, a local topic is refused if other nodes may have it too.',
    ...onChannel,
    ...discarding,
    errors: { ...onChannel.errors, ...PROTECTED },
  },
  'POST /channel/pause': {
    summary: "Stop delivering a channel's messages",
    ...pausing,
  },
  'POST /channel/unpause': {
    summary: "Resume delivering a channel's messages",
    ...pausing,
  },
  'POST /channel/seek': {
    summary: 'Restart a channel at a position',
    notes:
      'Unfinished messages before the position are kept, unless the request asks to skip them: with `to=end`, `to=channel:name` or `keep_unread=false`. They are then discarded and counted in `skipped`. `cluster` matters only for a replicated topic.',
    ...positioning,
    errors: { ...positioning.errors, ...PROTECTED },
    required: { ...topicAndChannel, to: requiredPosition },
    optional: {
      keep_unread: yesOrNo(
        'Whether to keep the unfinished messages before the position. The default is true for a time or a message, and false for `end`. It cannot be true with `to=channel:name`.',
      ),
      ...dryRun,
      ...inCluster,
    },
    refuses: 'all',
    returns: ['Position'],
  },
} satisfies Section
