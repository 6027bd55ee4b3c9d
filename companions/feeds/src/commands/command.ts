import type { Activity } from '../activity/activity.ts'
import type { Mark } from '../aggregate/marks.ts'
import type { FeedId } from '../feed-id.ts'
import type { Put } from '../records/record.ts'

/** Where a request wants an activity of `feed` to be, whatever the store showed at the time: see intents.ts. */
export interface Placement {
  readonly feed: FeedId
  /** Set if the request adds it to `feed`, and does not only change its targets. */
  readonly isAdded?: boolean
  readonly to: readonly FeedId[]
  /** Absent for all feeds that are not in `to`. */
  readonly notTo?: readonly FeedId[]
}

/** A command without its version and stamp. */
export type CommandBody =
  | {
      readonly op: 'add'
      readonly activity: Activity
      /** Absent for `add_to_many`, whose targets do not pass the activity to their followers. */
      readonly feed?: FeedId
      /** Additional feeds that receive the activity. */
      readonly to: readonly FeedId[]
    }
  /** `hide` is set if the feed got the activity by following another. */
  | { readonly op: 'remove'; readonly feed: FeedId; readonly id: string; readonly hide?: boolean }
  | { readonly op: 'remove'; readonly feed: FeedId; readonly foreignId: string }
  /** Removes an activity from all feeds and deletes its content. */
  | { readonly op: 'erase'; readonly id: string }
  /** Creates, changes or deletes a user, collection entry or reaction. */
  | ({ readonly op: 'put' } & Put)
  /** Replaces an activity in all feeds. */
  | {
      readonly op: 'replace'
      readonly activity: Activity
      /** The stored field `to` stays, whatever `activity` has. */
      readonly keepsTargets?: boolean
      readonly intent?: Placement
    }
  /** Changes fields of an activity. A field is a path: `shares.total`. */
  | {
      readonly op: 'change'
      readonly id: string
      readonly set: Readonly<Record<string, unknown>>
      readonly unset: readonly string[]
      readonly intent?: Placement
    }
  /** Changes the targets of an activity of `feed`. */
  | {
      readonly op: 'send'
      readonly feed: FeedId
      readonly id: string
      readonly foreignId?: string
      readonly to: readonly FeedId[]
      readonly notTo: readonly FeedId[]
    }
  | {
      readonly op: 'follow'
      readonly source: FeedId
      readonly target: FeedId
      /** How many of the target's newest activities are copied. */
      readonly copy: number
    }
  | {
      readonly op: 'unfollow'
      readonly source: FeedId
      readonly target: FeedId
      /** Keep the activities that came from the target. */
      readonly keep: boolean
    }
  /** Marks the feed as active, which gives it high-priority fan-out. */
  | { readonly op: 'visit'; readonly feed: FeedId }
  /** Marks activities or groups as seen or read. */
  | { readonly op: 'mark'; readonly feed: FeedId; readonly seen: Mark; readonly read: Mark }

/** The store that a command or job is for: see queue/ownership.ts. */
export interface Owner {
  readonly store?: string
  /** The store had applied none of its commands when this one was made. */
  readonly first?: boolean
}

/**
 * A message of the command topic. `at` is a stamp: of two commands about the same thing the later one wins, in whatever
 * order and however often they arrive.
 */
export type Command = { readonly v: 1; readonly at: string } & Owner & CommandBody

export type CommandOf<Op extends Command['op']> = Extract<Command, { readonly op: Op }>

/** An activity was added to or removed from `feed`. The job updates the followers that sort after `after`. */
interface FanOutFields {
  readonly feed: FeedId
  readonly id: string
  /** The stamp of the command; absent if no update event is needed. */
  readonly at?: string
  /**
   * The foreign id of a removed activity, whose content may be deleted before the update is sent.
   */
  readonly foreignId?: string
  /** The activity was only hidden in `feed`, whose followers never had it. */
  readonly hide?: boolean
  readonly after?: FeedId
  /** Followers counted so far. */
  readonly count?: number
  /** The stamp of the batch that started the `readers` job. Followers that were active by then can be skipped. */
  readonly begun?: string
}

/**
 * A message of the fan-out topics. A job names the timelines to update, and reads the current state when it runs, so it
 * may run late, twice or out of order.
 */
export type Job = { readonly v: 1 } & Owner &
  /** First stage: the active followers. */
  (
    | ({ readonly op: 'readers' } & FanOutFields)
    /** Second stage: the other followers. */
    | ({ readonly op: 'followers' } & FanOutFields)
    /** The targets of an activity, starting after `after`. */
    | ({ readonly op: 'sent' } & Pick<FanOutFields, 'id' | 'at' | 'foreignId' | 'after'>)
    /** Brings the entries that `source` has from `target` in line with their follow edge. */
    | { readonly op: 'edge'; readonly source: FeedId; readonly target: FeedId }
    /** Records `feed` as an active follower of the feeds that it follows, starting after `after`. */
    | { readonly op: 'visited'; readonly feed: FeedId; readonly after?: FeedId }
    /** A pulled feed returns to fan-out: backfills its followers, starting after `after`. */
    | {
        readonly op: 'push'
        readonly feed: FeedId
        readonly since: string
        readonly after?: FeedId
      }
  )

export type JobOf<Op extends Job['op']> = Extract<Job, { readonly op: Op }>

/** Each priority has its own topic. */
export const PRIORITIES = ['high', 'low'] as const
export type Priority = (typeof PRIORITIES)[number]

/** Jobs that are slow or not urgent have low priority. */
export function priorityOf({ op }: Job): Priority {
  return op === 'readers' || op === 'sent' || op === 'edge' ? 'high' : 'low'
}
