// The response types of the demo's API. The page imports them.

import type { FanOutHistory } from './fan-out-sampler.ts'
import type { Topic } from './post-texts.ts'

/** A post with the fields that rankings read. */
export interface ShownPost {
  readonly id: string
  readonly actor: string
  readonly verb: string
  readonly object: string
  readonly time: string
  readonly text: string
  readonly topic: Topic
  readonly reaction_counts: { readonly like?: number; readonly comment?: number }
  /** The feed it came from. */
  readonly origin?: string
}

/** A user's timeline, newest first. */
export interface FeedResponse {
  readonly person: string
  readonly topic: Topic
  readonly following: number
  readonly posts: readonly ShownPost[]
}

/** A server-sent event of `/api/live/:person`. */
export interface LiveEvent {
  readonly actor: string
  readonly verb: 'post' | 'like' | 'comment'
}

export interface StatusResponse extends FanOutHistory {
  readonly people: number
  /** The users whose timelines the page offers. */
  readonly watched: readonly string[]
  /** The fraction of users that are set up. */
  readonly progress: number
  /** The depth of the fan-out topics; undefined without `--nsqd-http-address`. */
  readonly waiting?: number
  /** The number of posts in a burst. */
  readonly rushPosts: number
  /** The URL of nsqadmin's topic list; undefined without `--nsqadmin-http-address`. */
  readonly nsqadmin?: string
}
