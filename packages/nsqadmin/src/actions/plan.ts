// A request for a change, once it is parsed. The same plan serves its preview and its execution.

import type { NodeResult, PartialResult } from '@tsq/admin'
import type { AdminResult } from '@tsq/admin/api'
import type { Change, Outcome, Preview } from '@tsq/admin/changes'

import { isAbsence, nodeResults } from './cluster-admin.ts'

/** Every change that nsqadmin makes to the cluster, by its name in the audit log. */
export const ACTION_NAMES = [
  'create_topic',
  'create_channel',
  'pause_topic',
  'pause_channel',
  'unpause_topic',
  'unpause_channel',
  'empty_topic',
  'empty_channel',
  'delete_topic',
  'delete_channel',
  'tombstone_topic_producer',
  'set_topic',
  'set_channel',
  'seek_channel',
  'publish',
  'cancel_message',
  'replace_message',
  'promote_message',
  'rerun_message',
  'return_dead',
  'drop_dead',
  'set_schedule',
  'run_schedule',
  'pause_schedule',
  'unpause_schedule',
  'delete_schedule',
] as const

/** A user's action, named as in nsqadmin's notifications. */
export interface Action {
  readonly name: (typeof ACTION_NAMES)[number]
  readonly topic: string
  readonly channel?: string | undefined
  readonly node?: string | undefined
  /**
   * Whether the notification is sent even if the action fails, as nsqadmin 1.3.0 does for pausing, unpausing and
   * emptying.
   */
  readonly notifiesOnFailure?: boolean
  /** An action to notify first: the creation of the topic that a new channel needs. */
  readonly notifyFirst?: Action
  /** Details for the audit log. */
  readonly detail?: string
  /** An action that NSQ's nsqadmin lacks, such as a publish. It is audited but not notified. */
  readonly isPrivate?: boolean
}

export interface Done extends PartialResult<readonly NodeResult[]> {
  readonly outcome: Outcome
  /** Further fields of the response. */
  readonly fields?: object
}

export interface Plan {
  readonly action: Action
  preview(): Promise<Preview>
  apply(): Promise<Done>
}

interface Response<Result extends AdminResult> {
  /** The numbers to report for a node that succeeded. */
  readonly counts?: (node: Result['nodes'][number]) => Pick<NodeResult, 'count' | 'skipped'>
  /** Changes what the response says apart from the outcome. */
  readonly amend?: (done: Done, result: Result) => Done
}

/** As in NSQ's nsqadmin, a name that is missing on the nodes is a warning for each of them, not an error. */
export function planOf<Result extends AdminResult>(
  action: Action,
  change: Change<Result>,
  { counts, amend = (done) => done }: Response<Result> = {},
): Plan {
  return {
    action,
    preview: () =>
      change.preview().catch((error: unknown) => {
        if (!isAbsence(error)) throw error
        return { effect: 'none', summary: `Nothing to do: ${error.message}.`, notes: [], gaps: [] }
      }),
    async apply() {
      try {
        const { result, outcome } = await change.apply()
        return amend({ ...nodeResults(result, counts), outcome }, result)
      } catch (error) {
        if (!isAbsence(error)) throw error
        const summary = `Nothing was done: ${error.message}.`
        const outcome = { status: 'unchanged', summary, notes: [], gaps: [] } as const
        return { ...nodeResults({ ...error.result, nodes: [] }), outcome }
      }
    },
  }
}

export function withWarnings(done: Done, warnings: readonly string[]): Done {
  return { ...done, warnings: [...done.warnings, ...warnings] }
}
