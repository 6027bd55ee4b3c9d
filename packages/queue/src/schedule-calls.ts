// The calls about the schedules that a queue stores. See docs/reference/job-calls.md#schedules.

import { randomUUID } from 'node:crypto'

import { MAX_SCHEDULE_ID_BYTES, type ScheduleView } from '@tsq/protocol'
import { isOptions, kindOf, type PlainTimes } from '@tsq/protocol/calls'

import { LIST_SCHEDULES_ADVICE } from './arguments/advice.ts'
import type { KeyUseCheck } from './arguments/key-use.ts'
import { warnOfMissingPart } from './arguments/likely-mistakes.ts'
import { withScheduleOptionNames } from './arguments/option-names.ts'
import { schemaFor } from './arguments/schemas.ts'
import type { QueueConnector } from './connector.ts'
import { dataOf } from './found-job.ts'
import type { OnDemandSetting } from './on-demand-settings.ts'
import { checkNames, fieldsOf, refuse, scheduleProblems, settingsNeededBy } from './options.ts'
import { warnOfRetryAsCount } from './retry.ts'
import type {
  FoundSchedule,
  ListSchedulesOptions,
  SchedulePage,
  ScheduleResult,
  UnscheduleResult,
} from './schedule-types.ts'
import type { QueueOptions, QueueSchedule } from './types.ts'

const MAX_PAGE = 1_000
/** How many different warnings a queue remembers, in order to emit each once. */
const MAX_WARNINGS = 100

export class ScheduleCalls {
  readonly #connector: QueueConnector
  readonly #options: QueueOptions<unknown, unknown>
  readonly #keyUse: KeyUseCheck
  readonly #warned = new Set<string>()

  constructor(
    connector: QueueConnector,
    options: QueueOptions<unknown, unknown>,
    keyUse: KeyUseCheck,
  ) {
    this.#connector = connector
    this.#options = options
    this.#keyUse = keyUse
  }

  /** @throws {ArgumentError} */
  check(id: string, schedule: PlainTimes<QueueSchedule>): void {
    checkScheduleId(id)
    warnOfMissingPart('id', id)
    if (!isOptions(schedule))
      refuse(
        `write schedule(id, { cron: '0 9 * * *', data }), not ${kindOf(schedule)} after the id`,
      )
    const [problem] = scheduleProblems(id, schedule)
    if (problem !== undefined) refuse(problem)
    // JSON would drop these, and nsqd would then apply the option's default.
    for (const [option, value] of Object.entries(schedule))
      if (option !== 'data' && (typeof value === 'function' || Number.isNaN(value)))
        refuse(`schedule ${id}: ${option} cannot be ${kindOf(value)}`)
    warnOfRetryAsCount(schedule.retry, schedule.attempts)
  }

  async set(id: string, schedule: PlainTimes<QueueSchedule>): Promise<ScheduleResult> {
    const connector = this.#connector
    const definition = await fieldsOf(
      connector.topic,
      schedule,
      schemaFor(this.#options, schedule.name),
    )
    if (this.#keyUse.isInDoubt([schedule])) await this.#keyUse.check()
    for (const setting of Object.keys(settingsNeededBy([schedule])))
      await connector.onDemand.enable(setting as OnDemandSetting)
    const { result, warnings = [] } = await connector
      .call({ op: 'schedule', ...this.#queue, id, definition, token: randomUUID() })
      .catch((error: Error) => Promise.reject(withScheduleOptionNames(error)))
    for (const text of warnings) {
      if (this.#warned.has(text) || this.#warned.size === MAX_WARNINGS) continue
      this.#warned.add(text)
      connector.warn(`schedule ${id}: ${text}`)
    }
    return result as ScheduleResult
  }

  async remove(id: string): Promise<UnscheduleResult> {
    const call = { op: 'unschedule', ...this.#queue, id, token: randomUUID() } as const
    const { result } = await this.#connector.call(call)
    if (result === 'not_found' && Object.hasOwn(this.#options.schedules ?? {}, id))
      this.#connector.warn(`unschedule does not remove ${id}; take it out of the option schedules`)
    return result as UnscheduleResult
  }

  async find(id: string): Promise<FoundSchedule | undefined> {
    const { schedule } = await this.#connector.call({ op: 'find_schedule', ...this.#queue, id })
    return schedule && foundScheduleOf(schedule)
  }

  async list(options: ListSchedulesOptions): Promise<SchedulePage> {
    checkNames(options, ['prefix', 'limit', 'after'], LIST_SCHEDULES_ADVICE)
    const { prefix, limit = 1, after } = options
    if (!Number.isInteger(limit) || limit < 1 || limit > MAX_PAGE)
      refuse(`limit must be an integer from 1 to ${MAX_PAGE}`)
    for (const [option, value] of Object.entries({ prefix, after }))
      if (value !== undefined && typeof value !== 'string')
        refuse(`${option} must be a string, not ${kindOf(value)}`)
    const call = { op: 'list_schedules', ...this.#queue, ...options } as const
    const { schedules, next, total } = (await this.#connector.call(call)).schedule_page!
    return { schedules: schedules.map(foundScheduleOf), next, total }
  }

  get #queue(): { readonly topic: string; readonly channel: string | undefined } {
    return { topic: this.#connector.topic, channel: this.#connector.requiredChannel }
  }
}

/** @throws {ArgumentError} */
export function checkScheduleId(id: unknown): void {
  if (typeof id === 'string' && id !== '' && Buffer.byteLength(id) <= MAX_SCHEDULE_ID_BYTES) return
  const given = typeof id === 'string' ? '' : `, not ${kindOf(id)}`
  refuse(`a schedule's id must be a string of 1 to ${MAX_SCHEDULE_ID_BYTES} bytes${given}`)
}

function foundScheduleOf(view: ScheduleView): FoundSchedule {
  const { id, definition, next, last, skipped = 0, declared = false, paused = false } = view
  const { body, job_name, max_attempts, max_run_time, max_missed, ...same } = definition
  const renamed = {
    name: job_name,
    attempts: max_attempts,
    maxRunTime: max_run_time,
    maxMissed: max_missed,
  }
  const given = Object.entries(renamed).filter(([, value]) => value !== undefined)
  return {
    id,
    options: { data: dataOf(body), ...same, ...Object.fromEntries(given) },
    next: next === undefined ? undefined : new Date(next),
    last: last === undefined ? undefined : new Date(last),
    skipped,
    declared,
    paused,
  }
}
