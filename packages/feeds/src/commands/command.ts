import type { Activity } from '../activity/activity.ts'
import type { Mark } from '../aggregate/marks.ts'
import type { FeedId } from '../feed-id.ts'
import type { Put } from '../records/record.ts'

/** What an application asks for. */
export type Wish =
  | {
      readonly op: 'add'
      readonly activity: Activity
      /** Absent for `add_to_many`, whose targets do not pass the activity to their followers. */
      readonly feed?: FeedId
      /** Feeds that get it too. */
      readonly to: readonly FeedId[]
    }
  | { readonly op: 'remove'; readonly feed: FeedId; readonly id: string }
  | { readonly op: 'remove'; readonly feed: FeedId; readonly foreignId: string }
  /** Removes an activity from all feeds and deletes its content. */
  | { readonly op: 'erase'; readonly id: string }
  /** Creates, changes or deletes a user, collection entry or reaction. */
  | ({ readonly op: 'put' } & Put)
  /** Replaces an activity in all feeds. */
  | { readonly op: 'replace'; readonly activity: Activity }
  /** Changes fields of an activity. A field is a path: `shares.total`. */
  | {
      readonly op: 'change'
      readonly id: string
      readonly set: Readonly<Record<string, unknown>>
      readonly unset: readonly string[]
    }
  /** Changes where an activity of `feed` is sent. */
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
      /** So many of the target's newest activities are copied. */
      readonly copy: number
    }
  | {
      readonly op: 'unfollow'
      readonly source: FeedId
      readonly target: FeedId
      /** What came from the target stays. */
      readonly keep: boolean
    }
  /** Somebody reads the feed these days, so that it gets what is new before others. */
  | { readonly op: 'visit'; readonly feed: FeedId }
  /** The reader of a feed has seen or read what is in it. */
  | { readonly op: 'mark'; readonly feed: FeedId; readonly seen: Mark; readonly read: Mark }

/**
 * A wish as it lies in the topic of commands. `at` is a stamp: of two commands about the same thing the later one counts, in
 * whatever order they arrive and however often.
 */
export type Command = { readonly v: 1; readonly at: string } & Wish

export type CommandOf<Op extends Command['op']> = Extract<Command, { readonly op: Op }>

/** An activity came to a feed or left it: its followers must know, those behind `after`. */
interface News {
  readonly feed: FeedId
  readonly id: string
  /** The stamp of the command; absent where nobody need be told. */
  readonly at?: string
  /** Of a removed activity, whose content may be deleted before the update is sent. */
  readonly foreignId?: string
  readonly after?: FeedId
  /** Followers met so far. */
  readonly count?: number
  /** The batch in which `readers` began: who was among them then is done. */
  readonly begun?: string
}

/**
 * What follows from a command: timelines that must be looked at again. A job says where, not what: whoever does it reads what holds now. So
 * it can be done late, twice, or behind another one.
 */
export type Job = { readonly v: 1 } &
  /** First the followers who read their feeds these days. */
  (
    | ({ readonly op: 'readers' } & News)
    /** Then all. */
    | ({ readonly op: 'followers' } & News)
    /** The feeds to which an activity was sent, behind `after`. */
    | ({ readonly op: 'sent' } & Pick<News, 'id' | 'at' | 'foreignId' | 'after'>)
    /** What `source` has of `target`. */
    | { readonly op: 'edge'; readonly source: FeedId; readonly target: FeedId }
    /** A feed is read these days: the feeds that it follows, behind `after`, must know. */
    | { readonly op: 'visited'; readonly feed: FeedId; readonly after?: FeedId }
    /** A feed is no longer read by its followers, but written to them: those behind `after` need what they missed. */
    | {
        readonly op: 'push'
        readonly feed: FeedId
        readonly since: string
        readonly after?: FeedId
      }
  )

export type JobOf<Op extends Job['op']> = Extract<Job, { readonly op: Op }>

/** Jobs lie in a topic for each priority. */
export const PRIORITIES = ['high', 'low'] as const
export type Priority = (typeof PRIORITIES)[number]

/** What takes long or can wait is low. */
export function priorityOf({ op }: Job): Priority {
  return op === 'readers' || op === 'sent' || op === 'edge' ? 'high' : 'low'
}
