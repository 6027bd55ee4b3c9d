export type ScheduleErrorCode =
  | 'INVALID_SCHEDULE'
  | 'SCHEDULE_NOT_FOUND'
  | 'SCHEDULE_CONFLICT'
  | 'TOO_MANY_SCHEDULES'

/** A request about a schedule was refused, and has changed nothing. */
export class ScheduleError extends Error {
  override readonly name = 'ScheduleError'
  readonly code: ScheduleErrorCode

  constructor(code: ScheduleErrorCode, message: string) {
    super(message)
    this.code = code
  }
}
