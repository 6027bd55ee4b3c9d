// `tsq schedule set|list|show|pause|unpause|run|delete`

import { type Admin, AdminError, type Schedule, type ScheduleDefinition } from '@tsq/admin/api'
import { actingOnSchedule, deletingSchedule, savingSchedule } from '@tsq/admin/changes'
import {
  argument,
  type Column,
  defineVerb,
  plain,
  tableLines,
  UsageError,
  type Verb,
} from '@tsq/daemon/command'

import { askAndChange, changeOnCluster } from '../common/change.ts'
import { safetyOptions } from '../common/safety.ts'
import { clusterOptions, onCluster, topicArgs } from '../common/nodes.ts'
import { definitionOptions } from './definition-options.ts'
import { inZone } from './in-zone.ts'

const GUIDE = 'See [the schedules guide](../../guides/build/delays-and-schedules.md#schedules).'
const args = { name: argument('the name of the schedule') }

export const set = defineVerb({
  options: {
    ...definitionOptions,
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
    const definition = { topic, body, key, ...job, cron, zone, every, missed, maxMissed }
    return changeOnCluster(call, {
      change: async (admin: Admin): Promise<ReturnType<typeof savingSchedule>> => {
        const saving = savingSchedule(admin, name, definition)
        const isNew = await isMissing(admin, name)
        const apply = async () => {
          const done = await saving.apply()
          if (isNew && done.result.nodes.length > 0)
            call.warn(`note: schedule ${name} did not exist, and has been created`)
          return done
        }
        return { ...saving, apply }
      },
      lines: ({ nodes }) =>
        nodes.map(
          (one) =>
            `${name}: ${one.changed ? 'set' : 'unchanged'}, ${locationOf(one)}; ${stateOf(one)}`,
        ),
    })
  },
})

/** The change itself reports any other failure. */
async function isMissing(admin: Admin, name: string): Promise<boolean> {
  try {
    await admin.schedule(name)
    return false
  } catch (error) {
    if (error instanceof AdminError) return error.code === 'SCHEDULE_NOT_FOUND'
    throw error
  }
}

const columns: readonly Column<Schedule>[] = [
  { name: 'SCHEDULE', of: ({ name }) => name, isText: true },
  { name: 'TOPIC', of: ({ topic }) => topic, isText: true },
  { name: 'WHEN', of: timingOf, isText: true },
  { name: 'OWNER', of: ({ owner }) => owner ?? '-', isText: true },
  { name: 'STATE', of: stateOf, isText: true },
]

export const list = defineVerb({
  examples: ['--json'],
  notes: [
    "For the schedules that a queue's `schedule()` has added, see [`tsq queue-schedule`](tsq-queue-schedule.md).",
  ],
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

export const pause = acting('pause', stateOf, 'Due times during a pause are never published.')
export const unpause = acting('unpause', stateOf, 'It resumes at its next due time.')
export const run = acting(
  'run',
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
    return askAndChange(call, {
      change: (admin) => deletingSchedule(admin, name),
      lines: () => [`${name}: deleted`],
    })
  },
})

function acting(
  verb: 'pause' | 'unpause' | 'run',
  describe: (schedule: Schedule) => string,
  note: string,
): Verb {
  return defineVerb({
    options: clusterOptions,
    args,
    examples: ['nightly'],
    notes: [note],
    run: (call) =>
      changeOnCluster(call, {
        change: (admin) => actingOnSchedule(admin, verb, call.args.name),
        lines: ({ nodes }) => nodes.map((one) => `${one.name}: ${describe(one)}`),
      }),
  })
}

function timingOf({ cron, zone, every }: Schedule): string {
  if (cron !== undefined) return `${cron} (${zone})`
  return every === undefined ? 'unknown' : `every ${every}`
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
