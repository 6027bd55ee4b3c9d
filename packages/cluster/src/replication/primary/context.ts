import type { Broker } from '@tsq/broker'

import type { StreamIndex } from '../stream/stream-index.ts'
import type { StreamContext, StreamTerm } from '../term/stream-term.ts'
import type { Node, OwnRecords } from './own-records.ts'
import type { Reports } from './reports.ts'

/** A claimed stream on which the topics are about to be opened. */
export interface ReadyStream {
  readonly term: StreamTerm
  /** Has all records up to the claim. */
  readonly streamIndex: StreamIndex
  /** The disk has everything up to this record. */
  readonly record: number
  /** Whether the stream is `resumed` or `new`. On a `renewed` one the topics also get new epochs. */
  readonly origin: 'resumed' | 'new' | 'renewed'
}

/** What `PrimaryStream` gives to the code that resumes, creates and repairs its stream. */
export interface PrimaryContext {
  readonly streams: StreamContext
  readonly broker: Broker
  readonly node: Node
  /** As in `--replicated-topics`. */
  readonly patterns: string
  /** The path of `.home`. */
  readonly file: string
  readonly signal: AbortSignal
  readonly records: OwnRecords
  readonly reports: Reports
  /** Undefined until the first stream is open. */
  term(): StreamTerm | undefined
  /** Whether every publish of the last run to the selected topics went through this stream. */
  isContinuous(streamName: string): boolean
  /** Resolves once the current stream has the owner record. @throws {StreamLost} */
  writeOwnerRecord(): Promise<void>
  /** Opens the topics on the stream, or moves them to it if they are open. */
  serve(stream: ReadyStream): Promise<void>
  /** Makes the replicated topics refuse clients until the next {@link serve}. */
  refuse(reason: string): void
  /** Repeats an attempt until it succeeds or nsqd stops. Logs a failure that no repetition can mend. */
  retryLogged(attempt: () => Promise<void>): Promise<void>
}
