/** A workload of the speed guard. */
export interface GuardedWorkload {
  readonly name: string
  /** A setting that it uses. A baseline whose manual lacks it cannot be compared. */
  readonly needs?: string
  /**
   * Runs it once, and returns its cost: the servers' CPU time per message in microseconds, unless its name says otherwise.
   *
   * @param nsqd the script that starts nsqd.
   * @param folder empty, and removed afterwards.
   * @throws if a message was lost or repeated.
   */
  measure(nsqd: string, folder: string): Promise<number>
}
