// A call as one node runs it, on its own logs. Nodes send these to each other.

import type { ResponseBody } from '@tsq/admin/responses'
import type { KeptId } from '@tsq/broker'
import type {
  AddCall,
  CancelCall,
  ChildrenCall,
  CountsCall,
  EndedJobCall,
  FindCall,
  JobAnswer,
  JobRefusal,
  JobUnknown,
  JobView,
  ListCall,
  PromoteCall,
  ReplaceCall,
} from '@tsq/protocol'

import type { NodeScheduleCall, ScheduleState } from '../schedules/queue/calls.ts'

/** Here `id` is always a publish id. Only the node that serves the caller tries both kinds. */
export type ByIdCall = FindCall | CancelCall | PromoteCall | NodeEndedCall

export interface NodeEndedCall extends EndedJobCall {
  /** Only shows the job, or replies `done` if the token has made its change on this node. */
  readonly dry_run?: boolean | undefined
}

/** Finds a job for its replacement. The reply has `publishes`. */
export interface LocateCall extends Omit<FindCall, 'op'> {
  readonly op: 'locate'
}

/** One round of a `list`. The reply has `logs`. */
export interface PagesCall extends Omit<ListCall, 'op' | 'after'> {
  readonly op: 'pages'
  /** Message ids. Each log continues after its own. */
  readonly after: readonly string[]
}

export type NodeCall =
  | ByIdCall
  | AddCall
  | ReplaceCall
  | ChildrenCall
  | CountsCall
  | LocateCall
  | PagesCall
  | NodeScheduleCall

/** What a search of one log has found. */
export interface LogJobs {
  readonly entries: readonly {
    /** The id of the message, dead letter or record in this log. */
    readonly position: string
    /** When that was written, in Unix ns. */
    readonly time: number
    readonly job: JobView
  }[]
  /** The id up to which the log was searched. */
  readonly last: string | undefined
  readonly more: boolean
}

export interface NodeAnswer extends JobAnswer {
  readonly logs?: readonly LogJobs[]
  readonly keeps_records?: boolean
  /** Whether the node's own log of the topic has, or has had, schedules. */
  readonly has_schedules?: boolean
  readonly state?: ScheduleState | undefined
  /** For `counts` of one of several nodes: what `records_since` is made of. */
  readonly records?: ResponseBody<'Counts'>['records']
  /** The node's TCP address, and whether it refuses publishes. */
  readonly publishes?: { readonly address: string; readonly isDraining: boolean }
}

export type NodeReply = NodeAnswer | JobUnknown | JobRefusal

export function isAnswer(reply: NodeReply): reply is NodeAnswer {
  return reply.outcome !== 'unknown' && reply.outcome !== 'refused'
}

export function isChange(call: { readonly op: string; readonly dry_run?: unknown }): boolean {
  return CHANGES.has(call.op) && call.dry_run !== true
}

const CHANGES = new Set([
  'add',
  'cancel',
  'promote',
  'retry',
  'rerun',
  'drop',
  'replace',
  'schedule',
  'unschedule',
  'steer_schedule',
])

export function targetOf({ id, message_id: messageId }: Omit<FindCall, 'op'>): KeptId {
  return id === undefined ? { messageId: messageId! } : { publishId: id }
}

/** The call's token, qualified so that a caller who uses it for another call gets no false `done`. */
export function tokenOf(call: Exclude<ByIdCall, FindCall>): string | undefined {
  const { op, channel = '', id, message_id: messageId, token } = call
  return token === undefined ? undefined : `${op} ${channel} ${id ?? messageId} ${token}`
}

export function unknown(
  code: string,
  detail: string,
  mayHaveChanged: boolean,
  scope: JobUnknown['scope'] = 'cluster',
): JobUnknown {
  return { outcome: 'unknown', scope, code, detail, may_have_changed: mayHaveChanged }
}

export function refused(status: number, code: string, detail?: string): JobRefusal {
  return { outcome: 'refused', status, code, detail }
}
