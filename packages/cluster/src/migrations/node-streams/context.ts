import type { Broker } from '@tsq/broker'

import type { StreamIndex } from '../../replication/stream/stream-index.ts'
import type { StreamContext, StreamTerm } from '../../replication/term/stream-term.ts'
import type { DeletedStreams } from './deleted-streams.ts'
import type { Node, OwnRecords } from './own-records.ts'
import type { Reports } from './reports.ts'

/** A claimed stream on which the topics are about to be opened. */
export interface ReadyStream {
  readonly term: StreamTerm
  /** Has all records up to the claim. */
  readonly streamIndex: StreamIndex
  /** The disk has everything up to this record. */
  readonly record: number
}

/** What `OwnStream` gives to the code that resumes its stream, or leaves it. */
export interface OwnContext {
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
  readonly deleted: DeletedStreams
  /** Whether every publish of the last run to the selected topics went through this stream. */
  isContinuous(streamName: string): boolean
  /** Resolves once the stream has the owner record. @throws {StreamLost} */
  writeOwnerRecord(): Promise<void>
  /** Opens the topics on the stream. */
  serve(stream: ReadyStream): Promise<void>
  /**
   * Opens the topics without a stream, for good.
   *
   * @param renews whether they get new epochs, because their old logs are continued elsewhere.
   */
  openStreamless(renews: boolean): void
}
