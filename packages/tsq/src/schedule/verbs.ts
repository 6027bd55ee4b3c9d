// `tsq schedule set|list|show|pause|unpause|run|delete`

import type { Schedule, ScheduleDefinition } from '@tsq/admin/api'
import { integer, text } from '@tsq/daemon'
import {
  argument,
  type Column,
  defineVerb,
  plain,
  tableLines,
  UsageError,
  type Verb,
} from '@tsq/daemon/command'
import { MAX_PRIORITY } from '@tsq/protocol'

import { printable } from '../common/output.ts'
import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import { withoutDefault } from '../common/selector.ts'
import { clusterOptions, onCluster, topicArgs } from '../common/nodes.ts'

const group = 'Schedule'
const GUIDE = 'See [the schedules guide](../../guides/build/delays-and-schedules.md#schedules).'
const args = { name: argument('the name of the schedule') }

const option = (flag: string, doc: string) =>
  withoutDefault(text({ flag, default: '', group, doc }))

export const set = defineVerb({
  options: {
    cron: option('cron', 'when to publish: five cron fields, or six with the second first'),
    zone: option('zone', 'IANA time zone of --cron, such as Europe/Berlin; UTC by default'),
    every: option('every', 'interval to publish at, such as 10m, instead of --cron'),
    key: option(
      'key',
      "ordering key of the schedule's messages; with order_by=key, runs then do not overlap",
    ),
    id: option(
      'id',
      'id of its messages; with track_ids=yes, a run is skipped while the last one is pending',
    ),
    jobName: option('job-name', 'name of its jobs, by which a Queue chooses their handler'),
    priority: integer({
      flag: 'priority',
      default: 0,
      min: -MAX_PRIORITY,
      max: MAX_PRIORITY,
      group,
      doc: 'priority of its messages, for a channel with priorities=yes; the lowest goes first',
    }),
    maxAttempts: withoutDefault(
      integer({
        flag: 'max-attempts',
        default: 0,
        min: 1,
        group,
        doc: 'max_attempts of its messages, for a channel with message_retries=yes',
      }),
    ),
    retry: option(
      'retry',
      'backoff of its messages, such as 1s..10m or off, for a channel with message_retries=yes',
    ),
    maxRunTime: option(
      'max-run-time',
      'limit on the run time of each attempt of its messages, such as 10m',
    ),
    missed: option(
      'missed',
      'what to publish after more than a minute of downtime: once (the default), skip or all',
    ),
    maxMissed: withoutDefault(
      integer({
        flag: 'max-missed',
        default: 0,
        min: 1,
        group,
        doc: 'with --missed=all: how many of the latest missed runs to publish; 100 by default',
      }),
    ),
    ...clusterOptions,
  },
  args: {
    ...args,
    ...topicArgs,
    body: argument('the message; {{due}} and {{due_ms}} are replaced by the due time'),
  },
  examples: [
    `nightly --cron='0 2 * * *' --zone=Europe/Berlin reports '{"kind":"daily"}'`,
    `poll --every=10m --missed=skip mailboxes '{"at":"{{due}}"}'`,
  ],
  notes: [
    `Setting the same definition again changes nothing. With replication the schedule lives in the cluster, and otherwise on one nsqd, which the output names. ${GUIDE}`,
  ],
  run(call) {
    const { name, topic, body } = call.args
    const { id, jobName, maxAttempts, retry, maxRunTime } = call.options
    const { key, cron, zone, every, maxMissed } = call.options
    if ((cron === undefined) === (every === undefined)) {
      throw new UsageError('give either --cron or --every')
    }
    const missed = call.options.missed as ScheduleDefinition['missed']
    // 0 is the flag's default, and is not stored.
    const priority = call.options.priority || undefined
    const job = { id, jobName, priority, maxAttempts, retry, maxRunTime }
    return onCluster(
      call,
      (admin) =>
        admin.setSchedule(name, { topic, body, key, ...job, cron, zone, every, missed, maxMissed }),
      ({ nodes }) =>
        nodes.map(
          (one) =>
            `${name}: ${one.changed ? 'set' : 'unchanged'}, ${locationOf(one)}; ${stateOf(one)}`,
        ),
    )
  },
})

const columns: readonly Column<Schedule>[] = [
  { name: 'SCHEDULE', of: ({ name }) => name, isText: true },
  { name: 'TOPIC', of: ({ topic }) => topic, isText: true },
  { name: 'WHEN', of: timingOf, isText: true },
  { name: 'OWNER', of: ({ owner }) => owner ?? '-', isText: true },
  { name: 'STATE', of: stateOf, isText: true },
]

export const list = defineVerb({
  examples: ['--json'],
  options: clusterOptions,
  run: (call) =>
    onCluster(
      call,
      (admin) => admin.listSchedules(),
      ({ schedules }) =>
        schedules.length === 0 ? ['no schedules'] : tableLines(columns, schedules, plain),
    ),
})

export const show = defineVerb({
  options: clusterOptions,
  args,
  examples: ['nightly'],
  run: (call) =>
    onCluster(
      call,
      (admin) => admin.schedule(call.args.name),
      ({ nodes }) => nodes.flatMap(detailsOf),
    ),
})

export const pause = acting(
  'pauseSchedule',
  stateOf,
  'Due times during a pause are never published.',
)
export const unpause = acting('unpauseSchedule', stateOf, 'It resumes at its next due time.')
export const run = acting(
  'runSchedule',
  ({ requested, error }) =>
    requested === 0 ? 'published' : `requested, and not published yet${error ? `: ${error}` : ''}`,
  "The message is due now, and is published even if the schedule is paused. Later due times stay as they are. It fails while a message with the schedule's id is pending.",
)

export const remove = defineVerb({
  options: { ...clusterOptions, ...safetyOptions },
  args,
  isDestructive: true,
  examples: ['nightly'],
  notes: ['Messages that it has published stay in their topic.'],
  run(call) {
    const { name } = call.args
    const { dryRun, yes } = call.options
    if (dryRun) {
      const lines = [`${name}: deleted`, 'dry run: nothing was changed']
      return onCluster(
        call,
        (admin) => admin.schedule(name),
        () => lines,
      )
    }
    return onCluster(
      call,
      async (admin) => {
        if (!yes && isInteractive()) await confirm(`Delete the schedule ${printable(name)}?`)
        return admin.deleteSchedule(name)
      },
      () => [`${name}: deleted`],
    )
  },
})

function acting(
  method: 'pauseSchedule' | 'unpauseSchedule' | 'runSchedule',
  describe: (schedule: Schedule) => string,
  note: string,
): Verb {
  return defineVerb({
    options: clusterOptions,
    args,
    examples: ['nightly'],
    notes: [note],
    run: (call) =>
      onCluster(
        call,
        (admin) => admin[method](call.args.name),
        ({ nodes }) => nodes.map((one) => `${one.name}: ${describe(one)}`),
      ),
  })
}

function timingOf({ cron, zone, every }: Schedule): string {
  return cron === undefined ? `every ${every}` : `${cron} (${zone})`
}

function locationOf({ replicated, owner }: Schedule): string {
  return replicated ? 'in the cluster' : `on ${owner} only`
}

function stateOf({ paused, error, next: [next], zone, last = '', overlaps }: Schedule): string {
  if (error !== undefined) return `failing: ${error}`
  if (paused) return 'paused'
  if (next === undefined) return 'never due again'
  const isSkipping = overlaps !== undefined && overlaps.last > last
  return `next run ${inZone(next, zone)}${isSkipping ? '; skipped the last, as its id was pending' : ''}`
}

/** Swedish dates are in the order of ISO 8601. */
function inZone(time: string, zone = 'UTC'): string {
  return `${new Date(time).toLocaleString('sv-SE', { timeZone: zone })} ${zone}`
}

function detailsOf(schedule: Schedule): string[] {
  const { zone, last, skipped, overlaps, missed, maxMissed, next, error, requested } = schedule
  const rows = [
    ['schedule', `${schedule.name}${schedule.configured ? ' (from a configuration file)' : ''}`],
    ['topic', schedule.topic],
    ['body', schedule.body],
    ['key', schedule.key],
    ['id', schedule.id],
    ['job name', schedule.jobName],
    ['priority', schedule.priority?.toString()],
    ['attempts', schedule.maxAttempts?.toString()],
    ['retry', schedule.retry],
    ['run time', schedule.maxRunTime],
    ['when', timingOf(schedule)],
    ['missed', maxMissed === undefined ? missed : `${missed}, up to ${maxMissed}`],
    ['stored', locationOf(schedule)],
    ['owner', schedule.owner ?? 'none yet'],
    ['runs', `${schedule.runs}${requested > 0 ? `, and ${requested} requested` : ''}`],
    ['last', last && inZone(last, zone)],
    ['skipped', skipped && `${inZone(skipped.from, zone)} to ${inZone(skipped.to, zone)}`],
    [
      'overlaps',
      overlaps &&
        `${overlaps.count} skipped while the id was pending, last ${inZone(overlaps.last, zone)}`,
    ],
    ['error', error],
    ['next', schedule.paused ? 'paused' : undefined],
    ...next.map((time, i) => [i === 0 ? 'next' : '', inZone(time, zone)]),
  ]
  return rows.flatMap(([label, value]) =>
    value === undefined ? [] : `${label!.padEnd(10)}${value}`,
  )
}
