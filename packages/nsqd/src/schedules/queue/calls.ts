// The calls about a queue's schedules, as nodes send them to each other.

import type {
  FindScheduleCall,
  JobAnswer,
  JobRefusal,
  JobUnknown,
  ListSchedulesCall,
  SetScheduleCall,
  UnscheduleCall,
} from '@tsq/protocol'

import type { QueueDefinition, SavedSchedule } from './stored.ts'

export interface NodeSetCall extends SetScheduleCall {
  /** False: only changes a schedule that this node has. Otherwise the reply has `has_schedules`. */
  readonly creates?: boolean | undefined
  /** The shard of the partition that takes a new schedule. */
  readonly shard?: number | undefined
  /** For a declared schedule: its definition, which the sender has checked. */
  readonly declared?: QueueDefinition | undefined
  /** Stores this, unless the id is taken. */
  readonly saved?: SavedSchedule | undefined
}

export interface NodeUnscheduleCall extends UnscheduleCall {
  /** The shard of the partition that would take a later schedule with the id. */
  readonly shard?: number | undefined
  /** Also removes a declared schedule. The reply has its last `state`. */
  readonly declared?: true | undefined
}

export interface NodeFindScheduleCall extends FindScheduleCall {
  /** The reply has `state`. */
  readonly declared?: true | undefined
}

/** An operator's change to a declared schedule. */
export interface SteerScheduleCall extends Omit<UnscheduleCall, 'op'> {
  readonly op: 'steer_schedule'
  readonly action: 'pause' | 'unpause' | 'run'
}

export interface ScheduleState {
  readonly saved: SavedSchedule
  /** Why it cannot run now. */
  readonly failure?: string | undefined
  /** How many logs have a schedule with the id. */
  readonly copies: number
}

export type NodeScheduleCall =
  | NodeSetCall
  | NodeUnscheduleCall
  | NodeFindScheduleCall
  | SteerScheduleCall
  | ListSchedulesCall

export interface ScheduleAnswer extends JobAnswer {
  readonly state?: ScheduleState | undefined
}

export type ScheduleReply = ScheduleAnswer | JobUnknown | JobRefusal
