/** Something found while checking a data path. */
export interface Finding {
  /** `problem`: messages or states are lost or damaged. `note`: harmless, or repaired by the next start. */
  readonly severity: 'problem' | 'note'
  /** The file or folder, below the data path. */
  readonly where: string
  readonly text: string
}

export interface ChannelReport {
  readonly name: string
  readonly isPaused: boolean
  /** Unfinished messages, delivered or not. */
  readonly owed: number
  /** How many of them are deferred, according to its checkpoint. */
  readonly deferred: number
  /** Sequence number of the first message that was never delivered. */
  readonly cursor: number
}

export interface TopicReport {
  readonly name: string
  readonly isPaused: boolean
  readonly segments: number
  readonly bytes: number
  readonly messages: number
  readonly deferredBatches: number
  /** The range of sequence numbers in the log; equal if it is empty. */
  readonly firstSequence: number
  readonly endSequence: number
  readonly channels: readonly ChannelReport[]
}

export interface DataPathReport {
  readonly dataPath: string
  readonly topics: readonly TopicReport[]
  readonly findings: readonly Finding[]
  /** An nsqd is running here, or the last one was killed. */
  readonly isMarkedRunning: boolean
  readonly bytes: number
  readonly messages: number
}
