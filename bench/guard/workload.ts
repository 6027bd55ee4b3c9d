/**
 * Starts the servers, and then runs the workload once for each value that is taken. A value is that run's cost: the servers' CPU
 * time per message in microseconds, unless the workload's name says otherwise. `return()` stops the servers.
 *
 * It throws if a message was lost or repeated.
 */
export type Runs = AsyncGenerator<number, void>

/** A workload of the speed guard. */
export interface GuardedWorkload {
  readonly name: string
  /** A setting that it uses. A baseline whose manual lacks it cannot be compared. */
  readonly needs?: string
  /**
   * @param nsqd the script that starts nsqd.
   * @param folder empty, and removed afterwards.
   */
  runs(nsqd: string, folder: string): Runs
}

/** The flags of a workload that measures CPU time, which the timing of syncs would blur. */
export const UNSYNCED: readonly string[] = ['--ack-after=write']
