/** What a request wants added to activities and reactions. */
export interface Enrichment {
  /** Replace references such as `SU:id` with what they name. */
  readonly references: boolean
  readonly counts: boolean
  /** The reader's reactions. */
  readonly own: boolean
  /** Everyone's newest reactions, or the oldest with `isOldestFirst`. */
  readonly recent: boolean
  readonly isOldestFirst: boolean
  readonly recentLimit: number
  /** Only these kinds; all if empty. */
  readonly kinds: readonly string[]
  /** The reader's reactions to each reaction. */
  readonly ownChildren: boolean
  readonly ownChildrenKinds: readonly string[]
  readonly reader: string | undefined
  /** A server that names no reader gets everyone's reactions as its own, as from Stream. */
  readonly ownIncludesAll: boolean
  /** The API's absolute address, for links to more reactions. */
  readonly baseUrl: string
}

/** Reactions of each kind in `latest_reactions` by default, and in `own_reactions` and `own_children`. */
export const RECENT_REACTIONS = 5

export const REFERENCES_ONLY: Enrichment = {
  references: true,
  counts: false,
  own: false,
  recent: false,
  isOldestFirst: false,
  recentLimit: RECENT_REACTIONS,
  kinds: [],
  ownChildren: false,
  ownChildrenKinds: [],
  reader: undefined,
  ownIncludesAll: false,
  baseUrl: '',
}
