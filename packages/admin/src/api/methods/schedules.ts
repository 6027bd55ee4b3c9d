import { checkArguments, plain } from '../arguments.ts'
import {
  actOnSchedule,
  deleteSchedule,
  listSchedules,
  setSchedule,
} from '../operations/schedules.ts'
import type { Schedule, ScheduleChange, ScheduleDefinition } from '../schedule-types.ts'
import type { AdminResult, TotalResult } from '../types.ts'
import { RUNNER } from './base.ts'
import { DeadLetterMethods } from './dead-letters.ts'

/** The methods of `Admin` that manage schedules. */
export abstract class ScheduleMethods extends DeadLetterMethods {
  /**
   * Creates or replaces a schedule, which publishes one message per due time from now on. The same definition again changes nothing.
   * Without replication it lives on one nsqd, the result's `owner`. A new one waits for up to a minute after a node has left,
   * since that node may have it.
   */
  setSchedule(name: string, definition: ScheduleDefinition): Promise<TotalResult<ScheduleChange>> {
    const attempt = (mayWait: boolean): Promise<TotalResult<ScheduleChange>> =>
      this[RUNNER].runOnAll(
        'schedules',
        { name, definition },
        [],
        (op) => {
          checkArguments({ topic: definition.topic })
          return setSchedule(op, name, plain(definition), mayWait)
        },
        this[RUNNER].perNode(undefined),
      )
    return this[RUNNER].waitingForRestarts(attempt)
  }

  /** Sorted by name. A schedule that several nodes run separately is listed for each, with a warning. */
  listSchedules(): Promise<TotalResult<{ readonly schedules: readonly Schedule[] }>> {
    return this[RUNNER].runOnAll(
      'schedules',
      {},
      [],
      listSchedules,
      this[RUNNER].perNode(undefined),
    )
  }

  /** @throws {AdminError} `SCHEDULE_NOT_FOUND`, as do the other methods that take an existing schedule. */
  schedule(name: string): Promise<TotalResult<Schedule>> {
    return this[RUNNER].runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'show', name),
      this[RUNNER].perNode(undefined),
    )
  }

  /** Due times during a pause are never published. */
  pauseSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this[RUNNER].runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'pause', name),
      this[RUNNER].perNode(undefined),
    )
  }

  unpauseSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this[RUNNER].runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'unpause', name),
      this[RUNNER].perNode(undefined),
    )
  }

  /** Publishes one extra message, due now. If `requested` is not 0, that has not happened within 5 s and follows later. */
  runSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this[RUNNER].runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'run', name),
      this[RUNNER].perNode(undefined),
    )
  }

  deleteSchedule(name: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'schedules',
      { name },
      [],
      (op) => deleteSchedule(op, name),
      this[RUNNER].perNode(undefined),
    )
  }
}
