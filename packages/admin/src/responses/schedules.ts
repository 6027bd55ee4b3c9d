// nsqd's responses about schedules.

import {
  annotated,
  boolean,
  choice,
  exactText,
  integer,
  list,
  name,
  nullable,
  object,
  ref,
  text,
  type TypeOf,
} from './fields.ts'
import { scoped } from './scope.ts'

/** The fields that a request to set a schedule has in common with the response. */
export const SCHEDULE_DEFINITION_FIELDS = {
  body: exactText(
    'The body of the message to publish. `{{due}}` and `{{due_ms}}` in it are replaced by the due time.',
  ),
  key: exactText("The key of the schedule's messages."),
  id: exactText(
    "The id of the schedule's messages. On a topic with `track_ids`, a due time is skipped while a message with this id is pending.",
  ),
  job_name: exactText(
    "The header `name` of the schedule's messages, by which a `Queue` chooses their handler.",
  ),
  priority: integer(
    "The priority of the schedule's messages, for a channel with `priorities`. The lowest goes first.",
  ),
  max_attempts: annotated(
    integer(
      "Replaces the setting `max_attempts` for the schedule's messages, on a channel with `message_retries`.",
    ),
    { minimum: 1, maximum: 65_535 },
  ),
  retry: text('Replaces the setting `retry` likewise: a range such as `1s..10m`, or `off`.'),
  max_run_time: text('Replaces the setting `max_run_time` for them: a duration from `1s` to `7d`.'),
  cron: text(
    'A cron expression with five fields, or with six if the first is the second. A schedule has either `cron` or `every`.',
  ),
  zone: text('The IANA time zone of `cron`; UTC by default.'),
  every: text('The interval between messages, such as `10m`.'),
  missed: choice(
    ['once', 'skip', 'all'],
    'Which of the due times that were missed during downtime are published: the latest (`once`), none (`skip`) or `all`.',
  ),
  max_missed: annotated(
    integer('With `missed` set to `all`, how many of the latest are published; 100 by default.'),
    { minimum: 1, maximum: 1_000 },
  ),
}

export const SCHEDULE = object(
  {
    name: name(),
    topic: name(),
    paused: boolean(),
    configured: boolean('True if the schedule comes from a configuration file.'),
    owner: nullable(text('The HTTP address of the node that publishes the next message.')),
    next: list(text(), 'The next five due times. Those in the past are overdue.'),
    last: nullable(text('The due time of the last message that was published.')),
    runs: integer('How many messages the schedule has published.'),
    requested: integer('How many manual runs have been requested and not published yet.'),
    skipped: nullable(
      object(
        { from: text(), to: text() },
        {},
        { description: 'The latest range of missed due times that was skipped: `from` and `to`.' },
      ),
    ),
    error: nullable(text('Why the schedule cannot publish now; null if it can.')),
  },
  {
    ...SCHEDULE_DEFINITION_FIELDS,
    overlaps: object(
      { count: integer(), last: text() },
      {},
      {
        description:
          'The due times that were skipped because a message with `id` was pending: their `count`, and the `last`.',
      },
    ),
    declared: boolean('True if a channel of its topic has declared the schedule.'),
    changed: boolean(
      'In the response to `PUT`: false if the schedule had this definition already.',
    ),
    warnings: list(text(), 'Warnings about parts of the definition that may be mistakes.'),
    ...scoped,
  },
)

export const SCHEDULES = object(
  {
    cluster: boolean('True if the schedules belong to the cluster; false if to this node alone.'),
    schedules: list(ref('Schedule', SCHEDULE)),
  },
  scoped,
)

export type ScheduleBody = TypeOf<typeof SCHEDULE>
