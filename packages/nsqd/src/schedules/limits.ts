// Apart from `schedules.ts`, which an nsqd loads only once it has a schedule.

export const MAX_SCHEDULES = 1_000

/** The manual runs of one schedule that may wait. */
export const MAX_REQUESTS = 100
