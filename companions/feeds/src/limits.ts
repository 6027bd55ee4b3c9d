/** Size limits. Each error names the value and the limit. */
export interface Limits {
  /** One activity as JSON. */
  readonly activityBytes: number
  /** Feeds in an activity's `to`. */
  readonly targets: number
  readonly customFields: number
  /** Nesting of objects and lists in a custom field. */
  readonly depth: number
  readonly activitiesPerAdd: number
  readonly feedsPerAdd: number
  readonly followsPerCall: number
  /** Activities copied when a feed is followed. */
  readonly copied: number
  readonly pageSize: number
  /** Activities that a feed keeps from the feeds that it follows. */
  readonly timelineEntries: number
  /** Activities that a feed keeps of its own. */
  readonly postedEntries: number
  /** Ranking variables in one request. */
  readonly variables: number
  /** A feed with more followers is merged at read time instead of fanned out. */
  readonly pushedFollowers: number
  /** The data of a user, collection entry or reaction, as JSON. */
  readonly recordBytes: number
}

export const DEFAULT_LIMITS: Limits = {
  activityBytes: 10 * 1_024,
  targets: 100,
  customFields: 100,
  depth: 64,
  activitiesPerAdd: 100,
  feedsPerAdd: 5_000,
  followsPerCall: 2_500,
  copied: 1_000,
  pageSize: 100,
  timelineEntries: 1_000,
  postedEntries: 100_000,
  variables: 50,
  pushedFollowers: 100_000,
  recordBytes: 10 * 1_024,
}
