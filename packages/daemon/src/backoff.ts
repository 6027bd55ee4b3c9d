/** The range of the delays of an exponential backoff. */
export interface Backoff {
  /** The delay before the first retry. Must be positive. */
  readonly firstMs: number
  /** The longest delay. By default the delay grows without limit. */
  readonly maxMs?: number
}

/**
 * The delay before the next retry. It doubles with each retry, up to `maxMs`. Callers that need
 * jitter add it themselves.
 *
 * @param retries how many retries have been made so far; 0 before the first.
 */
export function backoffMs({ firstMs, maxMs = Infinity }: Backoff, retries: number): number {
  return Math.min(firstMs * 2 ** retries, maxMs)
}
