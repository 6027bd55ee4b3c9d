// Apart from `schedules.ts`, which an nsqd loads only once it has a schedule.

/** The named schedules of a node or a cluster, and also the schedules of one declaration. */
export const MAX_SCHEDULES = 1_000

/** How long a read or a change is repeated in a cluster. */
export const STORE_WAIT_MS = 6_000

/** The manual runs of one schedule that may wait. */
export const MAX_REQUESTS = 100

/** The schedules of one queue. Each takes about 130 bytes of memory. */
export const MAX_QUEUE_SCHEDULES = 2_000_000
