/** Reconnects soon after an nsqd is back. A shutdown closes clients in two steps, and has 30 s even if nsqd is stalled. */
export const RECONNECTING = { reconnectMaxMs: 2_000, closeTimeoutMs: 5_000 } as const

/** When another process can take over, nsqd must drop a frozen or unreachable one and redeliver its messages quickly. */
export const FAILING_OVER = {
  ...RECONNECTING,
  heartbeatIntervalMs: 2_000,
  readTimeoutMs: 6_000,
  msgTimeoutMs: 8_000,
  autoTouch: true,
} as const
