// What the page is told. It imports these types.

import type { Pulse } from './pulse.ts'
import type { Topic } from './sayings.ts'

/** A post as rankings see it. */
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

/** What a person sees, the newest first. */
export interface FeedAnswer {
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

export interface PulseAnswer extends Pulse {
  readonly people: number
  /** Names of those who see most. */
  readonly watched: readonly string[]
  /** From 0 to 1: how many have moved in. */
  readonly progress: number
  /** Jobs that wait in the topics between posts and timelines; undefined where no nsqd is named. */
  readonly waiting?: number
  /** Posts that a rush brings. */
  readonly rushPosts: number
  /** Where to look at the queue; undefined where no nsqadmin is named. */
  readonly nsqadmin?: string
}
