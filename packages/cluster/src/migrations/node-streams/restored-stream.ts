import path from 'node:path'

import { type Broker, type LogFiles, RestoredTopics } from '@tsq/broker'

import { BrokerSource } from '../../replication/compaction/broker-source.ts'
import {
  decodeOwnerRecord,
  encodeOwnerRecord,
  type OwnerRecord,
  withClaim,
} from '../../replication/record/owner-record.ts'
import { retryForever } from '../../replication/retry.ts'
import { type AdoptedStream, messagesLeft } from '../../replication/stats.ts'
import type { StreamIndex } from '../../replication/stream/stream-index.ts'
import type { Claim } from '../../replication/term/claim.ts'
import { StreamRestore } from '../../replication/term/stream-restore.ts'
import { type StreamContext, StreamTerm } from '../../replication/term/stream-term.ts'
import type { DeletedStreams } from './deleted-streams.ts'
import type { OwnStream } from './own-stream.ts'

/**
 * Holds the previous owner's record. This file is written last, so a folder without the file is
 * incomplete.
 */
const OWNER_FILE = 'owner.json'

/** Why a node gives up a stream. */
type Ending = 'settled' | 'lost' | 'unreadable'

export interface RestoreContext {
  readonly own: OwnStream
  readonly broker: Broker
  readonly streams: StreamContext
  readonly deleted: DeletedStreams
  /** Aborted on shutdown, which must happen before the broker is closed. */
  readonly signal: AbortSignal
}

/** A stream that is about to be restored. */
export interface TakenStream {
  readonly streamName: string
  readonly nodeId: number
  readonly bytes: number
  /** The previous owner. */
  readonly owner: OwnerRecord
  /** Undefined if NATS has lost the stream or its end. The messages are then only in the local folder. */
  readonly claim: Claim | undefined
}

/** The previous owner of the stream that was restored to a folder; undefined if the restore is incomplete. */
export function ownerIn(files: LogFiles, folder: string): OwnerRecord | undefined {
  const content = files.readWhole(path.join(folder, OWNER_FILE))
  return content && decodeOwnerRecord(content)
}

/** The stream of a node that is gone. This node has claimed it in order to move its logs into shards. */
export class RestoredStream implements AdoptedStream {
  readonly streamName: string
  readonly bytes: number
  /** The HTTP address of the node that is gone. */
  readonly from: string
  /** The backlog at the time of the claim; undefined until the stream is restored. */
  messageCount: number | undefined
  /** Whether the stream's node has left the cluster by draining. */
  readonly isDrained: boolean
  /** Called once, when this node gives the stream up. */
  onGone: ((why: Ending) => void) | undefined
  readonly #context: RestoreContext
  readonly #folder: string
  readonly #nodeId: number
  readonly #stopping = new AbortController()
  /** Aborts restoring and opening. */
  readonly #signal: AbortSignal
  readonly #term: StreamTerm | undefined
  #owner: OwnerRecord
  #restore: StreamRestore | undefined
  #topics: RestoredTopics | undefined

  /** @param folder the data path for the stream's topics. */
  constructor(context: RestoreContext, folder: string, taken: TakenStream) {
    const { streamName, nodeId, bytes, owner, claim } = taken
    this.#signal = AbortSignal.any([context.signal, this.#stopping.signal])
    this.#context = context
    this.#folder = folder
    this.streamName = streamName
    this.bytes = bytes
    this.#nodeId = nodeId
    this.isDrained = owner.from === undefined && owner.waitMs === 0
    this.from = owner.from ?? owner.http
    this.#owner = { ...owner, from: this.from }
    if (claim !== undefined) {
      this.#term = new StreamTerm(context.streams, claim, () => ({
        ...context.own.ownerRecord(this.#owner),
        from: this.from,
      }))
      this.#term.onLost = () => void this.#lost()
    }
    void this.#run(claim)
  }

  /** The messages that have not moved yet; undefined until the stream is restored. */
  get depth(): number | undefined {
    return this.#topics && messagesLeft(this.#topics.parts)
  }

  /** Resolves once everything done so far is in the stream. @throws {StreamLost} */
  async written(): Promise<void> {
    await this.#term?.writer.written()
  }

  get readBytes(): number {
    return this.#topics === undefined ? (this.#restore?.readBytes ?? 0) : this.bytes
  }

  get state(): AdoptedStream['state'] {
    return this.messageCount === undefined ? 'reading' : 'served'
  }

  async #run(claim: Claim | undefined): Promise<void> {
    const { clock, logger } = this.#context.streams
    const signal = this.#signal
    const logFailure = ({ message }: Error): void =>
      logger.error(`cannot open replica stream ${this.streamName}, will retry - ${message}`, {
        about: 'cluster',
      })
    try {
      const streamIndex = claim && (await this.#read(claim))
      await retryForever(clock, signal, () => this.#open(streamIndex), logFailure)
    } catch (error) {
      // An abort means that the stream was lost or the node is shutting down.
      if (!signal.aborted) await this.#leaveToOthers(error as Error)
      return
    }
    const topics = this.#topics!.parts.length
    logger.info(`restored ${this.streamName}: ${topics} topics, ${this.messageCount} messages`)
  }

  async #read(claim: Claim): Promise<StreamIndex> {
    const { streams } = this.#context
    this.#restore = new StreamRestore(streams, this.streamName, this.#folder, this.#signal)
    const streamIndex = await this.#restore.complete(claim)
    if (this.#restore.hasLostRecords) {
      this.#owner = withClaim(this.#owner, this.streamName, 0)
      this.#term!.isPreserved = true
      this.#term!.writer.writeOwnerRecord()
    }
    streams.files.replace(path.join(this.#folder, OWNER_FILE), encodeOwnerRecord(this.#owner), true)
    return streamIndex
  }

  async #open(streamIndex: StreamIndex | undefined): Promise<void> {
    const topics = new RestoredTopics(this.#context.broker, {
      dataPath: this.#folder,
      nodeId: this.#nodeId,
      hasFollowedCatalog: this.#owner.catalog !== undefined,
      replicator: this.#term?.replicator((last) => last + 1),
    })
    topics.onSettled = () => void this.#settled()
    this.#topics = topics
    await topics.opened
    // Begin the term only once all topics are open. The initial sync would record any closed topic
    // as deleted.
    this.#signal.throwIfAborted()
    if (streamIndex !== undefined)
      this.#term?.begin(streamIndex, new BrokerSource(() => topics.parts))
    this.messageCount = this.depth
  }

  /** Called when all messages have moved. */
  async #settled(): Promise<void> {
    const { deleted, streams } = this.#context
    const { replicaStreams, clock, logger } = streams
    const { streamName } = this
    const term = this.#term
    const attempt = async (): Promise<void> => {
      await deleted.inherit({ ...this.#owner, settled: [...this.#owner.settled, streamName] })
      // Without a term, a stream of that name has other records than the folder had.
      if (term !== undefined)
        await (term.isPreserved ? term.retire() : replicaStreams.delete(streamName))
    }
    try {
      await retryForever(clock, this.#stopping.signal, attempt, ({ message }) =>
        logger.warn(`cannot delete replica stream ${streamName} yet - ${message}`, {
          about: 'cluster',
        }),
      )
    } catch {
      return
    }
    if (term?.isPreserved === true)
      logger.warn(
        `replica stream ${streamName} has moved except for its lost records, and stays in NATS`,
      )
    else logger.info(`replica stream ${streamName} has moved into shards, and is deleted`)
    term?.writer.markObsolete()
    await this.#leave('settled')
  }

  /** Call when a listing lacks the stream. A write to a deleted stream would wait for ever. */
  vanished(): void {
    if (this.#term === undefined || this.#stopping.signal.aborted) return
    void this.#leave('lost')
  }

  async #lost(): Promise<void> {
    this.#context.streams.logger.error(
      `replica stream ${this.streamName} of ${this.from} was taken over by another node`,
      { about: 'cluster' },
    )
    await this.#leave('lost')
  }

  /**
   * Gives up a stream that this node cannot restore. Another node may succeed, for example if only
   * this node's disk is full.
   */
  async #leaveToOthers({ message }: Error): Promise<void> {
    this.#context.streams.logger.error(
      `cannot restore replica stream ${this.streamName}, leaving it to other nodes - ${message}`,
      { about: 'cluster' },
    )
    await this.#leave('unreadable')
  }

  async #leave(why: Ending): Promise<void> {
    if (this.#stopping.signal.aborted) return
    this.#stopping.abort()
    this.#term?.close()
    await this.#topics?.close()
    // Keep the folder of a lost stream. The next poll first checks that NATS still has its records.
    if (why !== 'lost') this.#context.streams.files.removeFolderLater(this.#folder)
    this.onGone?.(why)
  }

  /** Ends the term on shutdown, and lets another node go on at once. The topics must be closed. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#term?.stop(RELEASED_WAIT_MS)
  }
}

/** The shortest wait that an owner record can ask for. Other nodes read 0 as "drained". */
export const RELEASED_WAIT_MS = 1
