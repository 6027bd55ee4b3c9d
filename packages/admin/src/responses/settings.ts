// nsqd's responses about settings and declarations.

import {
  annotated,
  boolean,
  choice,
  essential,
  integer,
  list,
  map,
  name,
  object,
  text,
} from './fields.ts'
import { level } from './level.ts'
import { scoped } from './scope.ts'

const damaged = boolean("True if the node could not read the topic's stored settings.")

const widensFilter = boolean(
  'True in a dry run if the change widens the filter of a channel that is not replicated. A node that misses it would lose messages.',
)

const preview = object(
  {
    waiting: integer('How many messages are waiting, deferred or in flight.'),
    skipped: integer('How many of them the filter would skip.'),
    unchecked: integer('How many of them could not be read within 2 s. Those may be skipped too.'),
  },
  {},
  { description: 'Present with `preview=true` and `channel`.' },
)

const discard = object(
  {
    setting: choice(
      [
        'filter',
        'ttl',
        'max_depth',
        'retain_for',
        'retain_bytes',
        'max_dead',
        'keep_dead_for',
        'keep_finished',
      ],
      'The limit that discards. `ttl` includes `when_expired`, and `max_depth` includes `when_full`.',
    ),
    count: integer(
      'How many messages, dead letters or records it would discard. For a size, the number follows from their average size.',
    ),
    unchecked: integer('How many could not be read within 2 s. Those may be discarded too.'),
  },
  { channel: name('Absent for history, and for the messages of a topic without channels.') },
)

const filterTrial = object({
  channel: name(),
  checked: integer('How many stored messages were read, up to the first match or for 2 s.'),
  has_match: boolean('True if the filter matches one of them.'),
})

const fieldTrial = object(
  {
    setting: choice(['order_by', 'dedupe_by']),
    field: text('Such as `json:/customer`.'),
    checked: integer('How many waiting messages were read, up to the first match or for 2 s.'),
    has_match: boolean('True if one of them has the field, or the header that takes its place.'),
  },
  { near_match: text('A similar field that one of them has.') },
)

export const SETTINGS = object(
  {
    settings: map('The effective value of every setting, by name.'),
    own: map('The overrides that are set on this topic or channel itself.'),
    from: map('Where each inherited value comes from, by setting name.'),
    channels: map("The overrides on the topic's channels, by channel name."),
    warnings: list(text(), 'Warnings about values that were accepted but may be mistakes.'),
  },
  {
    declared: list(text(), 'The names in `own` whose values an application has declared.'),
    damaged,
    created: boolean('True if this node lacked the topic, and the change has created it.'),
    preview,
    discards: list(
      discard,
      'With `preview=true` and `with_channels=true`: what the change would discard.',
    ),
    filters: list(filterTrial, 'Likewise: whether each given filter matches a stored message.'),
    key_fields: list(
      fieldTrial,
      'Likewise, with `partitions` above 1: whether a waiting message has each field of the keys.',
    ),
    warning_codes: list(
      choice(['SETTINGS_UNSAVED']),
      'The codes of the warnings that a program may act on. `SETTINGS_UNSAVED`: a crash would undo the last change.',
    ),
    widens_filter: widensFilter,
    ...scoped,
  },
)

/** All overrides of a topic and its channels, as one node passes them to another. */
export const SETTINGS_COPY_FIELDS = {
  revision: annotated(integer('How many changes have led to these overrides.'), { minimum: 0 }),
  topic: map('The overrides on the topic, by setting name.'),
  channels: map("The overrides on the topic's channels, by channel name."),
}

const pauses = object(
  { topic: boolean(), channels: list(text()) },
  {},
  {
    description:
      'What was paused with `cluster=true` and still is. A node that gets the topic later follows it. Absent if nothing is.',
  },
)

export const SETTINGS_COPY_STATE = object(
  {
    ...SETTINGS_COPY_FIELDS,
    unlisted: boolean(
      "True if consumers are not sent to this node until it gets the topic's first message.",
    ),
    replicated: boolean(
      'True if the topic is replicated. Its settings are then shared through the catalog, not copied.',
    ),
    damaged,
    asks_peers: boolean('True if this node asks other nodes for the settings of a new topic.'),
  },
  {
    warnings: list(text(), 'Warnings about values that have no effect on this node.'),
    needs_replica: boolean('True if the topic is replicated and must be so on every node.'),
    pauses,
  },
)

export const SHARED_TOPICS = object({
  topics: list(
    object(
      {
        topic_name: text(),
        for_all_nodes: boolean('False if only some of its channels were created for all nodes.'),
        channels: list(text(), 'The channels that were created for all nodes.'),
      },
      {
        settings: object(
          SETTINGS_COPY_FIELDS,
          {},
          { description: 'Absent if the stored settings are damaged.' },
        ),
        pauses,
      },
    ),
  ),
})

export const DECLARED = object(
  {
    changed: boolean('True if the declaration changed anything.'),
    incarnation: text(
      'Identifies this instance of the topic, and changes when the topic is deleted. Pass it as `repeat` when you repeat the declaration.',
    ),
    settings: essential(map('The effective value of every setting of the topic and the channel.')),
    limits: essential(
      object(
        {
          max_delay: integer(),
          max_requeue_delay: integer(),
          max_run_time: integer(),
          max_own_run_time: integer("The ceiling of a message's header `##max_run_time`."),
        },
        {},
        {
          description:
            "The `max_delay`, `max_requeue_delay` and `max_run_time` that the settings and nsqd's flags together allow, in milliseconds.",
        },
      ),
    ),
    warnings: list(
      text(),
      'The parts of the declaration that were not applied, each with the reason.',
    ),
  },
  {
    ...level,
    widens_filter: widensFilter,
    ids_across_keys: boolean(
      'For a replicated topic: true if `track_ids` finds an id whatever its key.',
    ),
    ...scoped,
  },
)
