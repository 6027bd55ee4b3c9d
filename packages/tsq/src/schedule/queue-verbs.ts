// `tsq queue-schedule set|list|show|delete`

import { type Admin, AdminError, callAboutSchedules, jobResult } from '@tsq/admin/api'
import { integer, text } from '@tsq/daemon'
import {
  argument,
  type Column,
  defineVerb,
  plain,
  tableLines,
  UsageError,
} from '@tsq/daemon/command'
import type { ScheduleFields, ScheduleView } from '@tsq/protocol'

import { clusterOptions, onCluster } from '../common/nodes.ts'
import { counted, printable } from '../common/output.ts'
import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import { withoutDefault } from '../common/selector.ts'
import { definitionOptions } from './definition-options.ts'
import { inZone } from './in-zone.ts'

const GUIDE =
  'See [a schedule for each user](../../guides/build/delays-and-schedules.md#a-schedule-for-each-user).'
const queueArgs = { queue: argument('the name of the queue') }
const args = { ...queueArgs, id: argument('the id of the schedule') }
const group = 'Selection'

export const set = defineVerb({
  options: { ...definitionOptions, ...clusterOptions },
  args: {
    ...args,
    body: argument('the data of each job; {{due}} and {{due_ms}} are replaced by the due time'),
  },
  examples: [`digests digest:7 --cron='0 9 * * *' --zone=Europe/Berlin '{"user":7}'`],
  notes: [
    `Setting the same definition again changes nothing. The queue must exist. With --id, each job gets the id of the schedule. ${GUIDE}`,
  ],
  run(call) {
    const { queue: topic, id, body } = call.args
    const { cron, zone, every, key, retry, ...options } = call.options
    if ((cron === undefined) === (every === undefined))
      throw new UsageError('give either --cron or --every')
    const definition: ScheduleFields = {
      body,
      cron,
      zone,
      every,
      missed: options.missed as ScheduleFields['missed'],
      max_missed: options.maxMissed,
      id: options.id,
      key,
      job_name: options.jobName,
      priority: options.priority || undefined,
      max_attempts: options.maxAttempts,
      retry,
      max_run_time: options.maxRunTime,
    }
    return onCluster(
      call,
      async (admin) => {
        const answer = await callAboutSchedules(admin, { op: 'schedule', topic, id, definition })
        return jobResult(answer, { result: answer.result })
      },
      ({ result }) => [`${id}: ${result}`],
    )
  },
})

const columns: readonly Column<ScheduleView>[] = [
  { name: 'ID', of: ({ id }) => id, isText: true },
  { name: 'WHEN', of: ({ definition }) => timingOf(definition), isText: true },
  { name: 'NEXT', of: nextOf, isText: true },
]

export const list = defineVerb({
  options: {
    prefix: withoutDefault(
      text({ flag: 'prefix', default: '', group, doc: 'only the ids that begin with this' }),
    ),
    limit: integer({
      flag: 'limit',
      default: 20,
      min: 1,
      max: 1_000,
      group,
      doc: 'size of the page, up to 1000',
    }),
    after: withoutDefault(
      text({ flag: 'after', default: '', group, doc: 'continue after this id' }),
    ),
    ...clusterOptions,
  },
  args: queueArgs,
  examples: ['digests --prefix=digest:7'],
  run(call) {
    const { prefix, limit, after } = call.options
    const query = { op: 'list_schedules', topic: call.args.queue, prefix, limit, after } as const
    return onCluster(
      call,
      async (admin) => {
        const answer = await callAboutSchedules(admin, query)
        return jobResult(answer, answer.schedule_page!)
      },
      ({ schedules, next, total }) => [
        ...(schedules.length === 0 ? [] : tableLines(columns, schedules, plain)),
        `${schedules.length} of ${counted(total, 'schedule')}`,
        ...(next === undefined ? [] : [`for more, add --after=${JSON.stringify(next)}`]),
      ],
    )
  },
})

export const show = defineVerb({
  options: clusterOptions,
  args,
  examples: ['digests digest:7'],
  run: (call) =>
    onCluster(
      call,
      (admin) => ask(admin, 'find_schedule', call.args),
      ({ schedule }) => detailsOf(schedule!),
    ),
})

export const remove = defineVerb({
  options: { ...clusterOptions, ...safetyOptions },
  args,
  isDestructive: true,
  examples: ['digests digest:7'],
  notes: ['Jobs that it has added stay in their queue.'],
  run(call) {
    const { id } = call.args
    const { dryRun, yes } = call.options
    return onCluster(
      call,
      async (admin) => {
        if (dryRun) return ask(admin, 'find_schedule', call.args)
        if (!yes && isInteractive()) await confirm(`Delete the schedule ${printable(id)}?`)
        return ask(admin, 'unschedule', call.args)
      },
      () => [`${id}: deleted`, ...(dryRun ? ['dry run: nothing was changed'] : [])],
    )
  },
})

/** @throws {AdminError} `SCHEDULE_NOT_FOUND` */
async function ask(
  admin: Admin,
  op: 'find_schedule' | 'unschedule',
  { queue: topic, id }: { readonly queue: string; readonly id: string },
) {
  const answer = await callAboutSchedules(admin, { op, topic, id })
  if (answer.outcome !== 'absent') return jobResult(answer, { schedule: answer.schedule })
  throw new AdminError('SCHEDULE_NOT_FOUND', `queue ${topic} has no schedule ${JSON.stringify(id)}`)
}

function timingOf({ cron, zone, every }: ScheduleFields): string {
  return cron === undefined ? `every ${every}` : `${cron} (${zone})`
}

function timeOf({ definition }: ScheduleView, ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : inZone(ms, definition.zone)
}

function nextOf(schedule: ScheduleView): string {
  return timeOf(schedule, schedule.next) ?? (schedule.paused ? 'paused' : 'never')
}

function detailsOf(schedule: ScheduleView): string[] {
  const { definition } = schedule
  const { missed, max_missed: maxMissed } = definition
  const rows = {
    schedule: `${schedule.id}${schedule.declared ? ' (declared by an application)' : ''}`,
    body: definition.body,
    key: definition.key,
    'job id': definition.id,
    'job name': definition.job_name,
    priority: definition.priority,
    attempts: definition.max_attempts,
    retry: definition.retry,
    'run time': definition.max_run_time,
    when: timingOf(definition),
    missed: maxMissed === undefined ? missed : `${missed}, up to ${maxMissed}`,
    last: timeOf(schedule, schedule.last),
    skipped:
      schedule.skipped &&
      `${counted(schedule.skipped, 'time')}, while an earlier job was pending or after an outage`,
    next: nextOf(schedule),
  }
  return Object.entries(rows).flatMap(([label, value]) =>
    value === undefined ? [] : `${label.padEnd(10)}${value}`,
  )
}
