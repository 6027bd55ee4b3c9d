import { Histogram } from '@tsq/protocol'

/** What all logs have done since the start, as plain numbers for `/metrics`. */
export class LogFigures {
  commits = 0
  writeFailures = 0
  syncFailures = 0
  /** Messages that were skipped because they could not be read. */
  lostMessages = 0
  compactions = 0
  /** Disk space that compaction has freed. */
  reclaimedBytes = 0
  /** How long it took the operating system to accept a commit. */
  readonly writeTimes = new Histogram()
  /** How long it took to bring it to the device. */
  readonly syncTimes = new Histogram()
}
