import path from 'node:path'

import { AdoptedTopics, type Broker, expectsIds, type LogFiles } from '@tsq/broker'

import { ADOPTION_POLL_MS } from '../../detection/times.ts'
import type { Claim } from '../term/claim.ts'
import { BrokerSource } from '../compaction/broker-source.ts'
import type { StreamIndex } from '../stream/stream-index.ts'
import type { PrimaryStream } from '../primary/primary-stream.ts'
import { type StreamContext, StreamTerm } from '../term/stream-term.ts'
import {
  encodeOwnerRecord,
  type OwnerRecord,
  decodeOwnerRecord,
  withAdoption,
} from '../record/owner-record.ts'
import { ENTRY } from '../record/record.ts'
import { pause, retryForever } from '../retry.ts'
import { StreamLost } from '../stream/fenced-appender.ts'
import { REPLICAS, type StreamView } from '../stream/replica-streams.ts'
import { lastOwnerOf } from '../term/owners.ts'
import { StreamRestore } from '../term/stream-restore.ts'
import { type AdoptedStream as AdoptedView, messagesLeft } from '../stats.ts'

/**
 * Holds the previous owner's record. This file is written last, so a folder without the file is
 * incomplete.
 */
const OWNER_FILE = 'owner.json'
/** How many topics one log line names. */
const MAX_NAMED = 20

/**
 * Why a node stops serving a stream. `taken empty` means that another node claimed the stream after
 * everything was delivered.
 */
type Ending = 'settled' | 'lost' | 'taken empty' | 'unreadable'

/** A stream that is about to be restored and served. */
export interface TakenStream {
  readonly streamName: string
  readonly nodeId: number
  readonly bytes: number
  /** The previous owner. */
  readonly owner: OwnerRecord
  /**
   * Undefined if the stream has been deleted from NATS. The stream's messages then exist only in
   * the local folder.
   */
  readonly claim: Claim | undefined
}

/** The previous owner of the stream that was restored to a folder; undefined if the restore is incomplete. */
export function ownerIn(files: LogFiles, folder: string): OwnerRecord | undefined {
  const content = files.readWhole(path.join(folder, OWNER_FILE))
  return content && decodeOwnerRecord(content)
}

/**
 * The stream of a dead node, which this node has claimed in order to deliver the dead node's
 * backlog.
 */
export class AdoptedStream implements AdoptedView {
  readonly streamName: string
  readonly bytes: number
  /** The HTTP address of the dead node. */
  readonly from: string
  /** The backlog at the time of the adoption; undefined until the stream is restored. */
  messageCount: number | undefined
  /** Called once, when this node stops serving the stream. */
  onGone: ((why: Ending) => void) | undefined
  readonly #own: PrimaryStream
  readonly #broker: Broker
  readonly #context: StreamContext
  readonly #folder: string
  #owner: OwnerRecord
  readonly #stopping = new AbortController()
  /** Aborts restoring and opening. */
  readonly #signal: AbortSignal
  readonly #term: StreamTerm | undefined
  readonly #termNumber: number | undefined
  #restore: StreamRestore | undefined
  #topics: AdoptedTopics | undefined
  readonly #nodeId: number
  /** Whether the stream's node has left the cluster by draining. */
  readonly isDrained: boolean
  /** The latest listing of all streams. */
  #views: readonly StreamView[] = []
  /** Whether the backlog is delivered and the topics are closed, while the term goes on. */
  #isEmptied = false
  #isOffered = false

  /**
   * @param folder the data path for the stream's topics.
   * @param signal aborted on shutdown, which must happen before the broker is closed.
   */
  constructor(
    own: PrimaryStream,
    broker: Broker,
    context: StreamContext,
    folder: string,
    { streamName, nodeId, bytes, owner, claim }: TakenStream,
    signal: AbortSignal,
  ) {
    this.#signal = AbortSignal.any([signal, this.#stopping.signal])
    this.#own = own
    this.#broker = broker
    this.#context = context
    this.#folder = folder
    this.streamName = streamName
    this.bytes = bytes
    this.#nodeId = nodeId
    this.isDrained = owner.from === undefined && owner.waitMs === 0
    this.from = owner.from ?? owner.http
    this.#owner = { ...owner, from: this.from }
    if (claim !== undefined) {
      this.#termNumber = claim.term.number
      this.#term = new StreamTerm(context, claim, () => ({
        ...this.#own.ownerRecord(this.#owner),
        from: this.from,
        isOffered: this.#isOffered || undefined,
      }))
      this.#term.onLost = () => void this.#lost()
    }
    void this.#serve(claim)
  }

  /** Pending messages; undefined until the stream is restored. */
  get depth(): number | undefined {
    return this.#topics && messagesLeft(this.#parts)
  }

  get #parts(): AdoptedTopics['topics'] {
    return this.#isEmptied ? [] : (this.#topics?.topics ?? [])
  }

  /** Resolves once everything done so far is in the stream. @throws {StreamLost} */
  async written(): Promise<void> {
    await this.#term?.writer.written()
  }

  get readBytes(): number {
    return this.#topics === undefined ? (this.#restore?.readBytes ?? 0) : this.bytes
  }

  get state(): AdoptedView['state'] {
    if (this.#isEmptied) return 'settled'
    return this.#topics === undefined ? 'reading' : 'served'
  }

  /** Call with each listing of all streams. */
  listed(views: readonly StreamView[]): void {
    this.#views = views
    // End the term if the emptied stream has been deleted, because a write to a deleted stream
    // would wait for ever.
    if (this.#isEmptied && !views.some(({ streamName }) => streamName === this.streamName))
      this.#term!.close()
  }

  async #serve(claim: Claim | undefined): Promise<void> {
    const { clock, logger } = this.#context
    const signal = this.#signal
    const logFailure = (error: Error): void => {
      logger.error(
        `cannot serve replica stream ${this.streamName}, will retry - ${error.message}`,
        { about: 'cluster' },
      )
    }
    const startMs = clock.now()
    try {
      const streamIndex = claim && (await this.#read(claim))
      await retryForever(clock, signal, () => this.#open(streamIndex), logFailure)
    } catch (error) {
      // An abort means that the stream was lost or the node is shutting down.
      if (!signal.aborted) await this.#leaveToOthers(error as Error)
      return
    }
    const topics = this.#topics!.topics.length
    const seconds = Math.round((clock.now() - startMs) / 1_000)
    logger.info(
      `adopted ${this.streamName}: ${topics} topics, ${this.messageCount} messages, ${seconds} s`,
    )
    this.#logLeftBehind()
  }

  /**
   * Logs what stays on the dead node's disk. A replica stream keeps only pending messages, so
   * history and the ids of finished messages are not adopted.
   */
  #logLeftBehind(): void {
    const topics = [...this.#topics!.topics, ...this.#broker.list()].filter(
      ({ isReplicated, settings }) => isReplicated && !settings.isPartitioned,
    )
    const log = (what: string, some: typeof topics): void => {
      const names = [...new Set(some.map(({ name }) => name))]
      if (names.length === 0) return
      const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
      this.#context.logger.warn(
        `left in the data path of ${this.from}: its ${what} of ${names.slice(0, MAX_NAMED).join(', ')}${more}`,
      )
    }
    log(
      'history',
      topics.filter(({ settings }) => settings.forTopic().retainForMs > 0),
    )
    log(
      'ids for deduplication',
      topics.filter(({ settings }) => expectsIds(settings.forTopic())),
    )
  }

  async #read(claim: Claim): Promise<StreamIndex> {
    this.#restore = new StreamRestore(this.#context, this.streamName, this.#folder, this.#signal)
    const streamIndex = await this.#restore.complete(claim)
    if (this.#restore.hasLostRecords) {
      this.#owner = withAdoption(this.#owner, this.streamName, 0)
      this.#term!.isPreserved = true
      this.#term!.writer.writeOwnerRecord()
    }
    const owner = encodeOwnerRecord(this.#owner)
    this.#context.files.replace(path.join(this.#folder, OWNER_FILE), owner, true)
    return streamIndex
  }

  async #open(streamIndex: StreamIndex | undefined): Promise<void> {
    const adopted = new AdoptedTopics(this.#broker, {
      dataPath: this.#folder,
      nodeId: this.#nodeId,
      hasFollowedCatalog: this.#owner.catalog !== undefined,
      replicator: this.#term?.replicator((last) => last + 1),
    })
    adopted.onSettled = () => void this.#settled()
    this.#topics = adopted
    await adopted.opened
    // Begin the term only once all topics are open. The initial sync would record any closed topic
    // as deleted.
    this.#signal.throwIfAborted()
    if (streamIndex !== undefined)
      this.#term?.begin(streamIndex, new BrokerSource(() => this.#parts))
    this.messageCount = this.depth
  }

  /** Called when the whole backlog has been delivered. */
  async #settled(): Promise<void> {
    const { replicaStreams, clock, logger } = this.#context
    const { streamName } = this
    const preserved = this.#term?.isPreserved === true ? this.#term : undefined
    const attempt = async (): Promise<void> => {
      await this.#checkStillOwned()
      await this.#own.inherit({ ...this.#owner, settled: [...this.#owner.settled, streamName] })
      await this.#checkStillOwned()
      await (preserved?.retire() ?? replicaStreams.delete(streamName))
    }
    try {
      if (this.#mayOffer && this.#isNeededByItsNode) await this.#offer(this.#term!)
      await retryForever(clock, this.#stopping.signal, attempt, (error) => {
        logger.warn(`cannot delete replica stream ${streamName} yet - ${error.message}`, {
          about: 'cluster',
        })
      })
    } catch {
      return
    }
    if (preserved === undefined) logger.info(`replica stream ${streamName} is settled and deleted`)
    else
      logger.warn(
        `replica stream ${streamName} is delivered except for its lost records, and stays in NATS`,
      )
    this.#term?.writer.markObsolete()
    await this.#leave('settled')
  }

  /**
   * Checks that this node still owns the stream before deleting it, because a deletion is not
   * fenced. While this node was cut off, another node may have adopted the stream and handed it
   * back to its original node, which now publishes to it. No node takes back a stream that is
   * recorded as settled, so a check after that record is final.
   *
   * @throws the abort reason if the stream must not be deleted, or another error if that is
   * unknown.
   */
  async #checkStillOwned(): Promise<void> {
    if (this.#termNumber === undefined) return
    const { signal } = this.#stopping
    const owner = await lastOwnerOf(this.#context.replicaStreams, this.streamName)
    if (owner === 'none') return
    if (owner === 'damaged') {
      // Write a new owner record. The write is fenced, so the next check finds that record only if
      // this node still owns the stream. Skip this while writes are overdue, when each attempt
      // would only queue another record.
      const { writer } = this.#term!
      if (!writer.isWaitingLong) writer.writeOwnerRecord()
      throw new Error('its latest owner record is unreadable')
    }
    if (owner.term <= this.#termNumber && owner.ownerRecord.isOffered !== true) return
    if (!signal.aborted) await this.#lost()
    signal.throwIfAborted()
  }

  /**
   * Whether the emptied stream may be kept for its node. A stream that takes no writes may not,
   * because only deleting such a stream frees its space.
   */
  get #mayOffer(): boolean {
    const term = this.#term
    if (term === undefined || term.isPreserved || term.writer.isWaitingLong) return false
    return this.#context.replicaStreams.fullBecause?.(this.streamName) === undefined
  }

  /**
   * Whether the stream's node may need this stream when it returns, because it could get no other.
   * While one NATS server is down, NATS creates no stream once the two other servers
   * have restarted.
   */
  get #isNeededByItsNode(): boolean {
    const { replicaStreams } = this.#context
    if (this.isDrained || replicaStreams.replicasOf === undefined) return false
    const ofNode = this.#views.filter(({ nodeId }) => nodeId === this.#nodeId)
    if (ofNode.length !== 1 || ofNode[0]!.streamName !== this.streamName) return false
    return (replicaStreams.replicasOf(this.streamName)?.available ?? 0) < REPLICAS
  }

  /**
   * Empties the stream, and keeps it for as long as its node may need it. Resolves once it may be deleted: the withdrawal of the offer
   * and the node's claim are both fenced, so only one of them succeeds. See docs/dev/failover.md#a-stream-for-a-returning-node.
   *
   * @throws the abort reason, if another node claims the stream or this one shuts down.
   */
  async #offer({ writer }: StreamTerm): Promise<void> {
    const { clock, files, logger } = this.#context
    const signal = this.#signal
    const written = async (): Promise<void> => {
      await writer.settled().catch((error: unknown) => {
        // Ignore a lost stream here. If another node has claimed the stream, the signal is aborted
        // and throws below. Otherwise the stream has been deleted.
        if (!(error instanceof StreamLost)) throw error
      })
      signal.throwIfAborted()
    }
    await this.#topics!.close()
    signal.throwIfAborted()
    for (const { epoch } of this.#parts) writer.add(ENTRY.topicGone, epoch, [])
    this.#isEmptied = true
    files.removeFolderLater(this.#folder)
    await written()

    this.#isOffered = true
    writer.writeOwnerRecord()
    logger.info(
      `replica stream ${this.streamName} is settled, and kept for ${this.from} while a NATS server is unavailable`,
    )
    while (this.#isNeededByItsNode) await pause(clock, ADOPTION_POLL_MS, signal)

    this.#isOffered = false
    writer.writeOwnerRecord()
    await written()
  }

  async #lost(): Promise<void> {
    if (this.#isEmptied) {
      this.#context.logger.info(`the emptied replica stream ${this.streamName} has a new owner`)
      await this.#leave('taken empty')
      return
    }
    this.#context.logger.error(
      `replica stream ${this.streamName}, adopted from ${this.from}, was taken over by another node`,
      { about: 'cluster' },
    )
    await this.#leave('lost')
  }

  /**
   * Gives up a stream that this node cannot restore. Another node may succeed, for example if only
   * this node's disk is full.
   */
  async #leaveToOthers({ message }: Error): Promise<void> {
    const { streamName } = this
    this.#context.logger.error(
      `cannot restore replica stream ${streamName}, leaving it to other nodes - ${message}`,
      { about: 'cluster' },
    )
    await this.#leave('unreadable')
  }

  async #leave(why: Ending): Promise<void> {
    this.#stopping.abort()
    this.#term?.close()
    await this.#topics?.close()
    // Keep the folder of a lost stream. The next poll first checks that the new owner has found
    // everything in it.
    if (why !== 'lost' && !this.#isEmptied) this.#context.files.removeFolderLater(this.#folder)
    this.onGone?.(why)
  }

  /** Ends the term on shutdown. The topics must be closed. */
  async stop(waitMs: number): Promise<void> {
    this.#stopping.abort()
    await this.#term?.stop(waitMs, this.#isEmptied ? [] : undefined)
  }
}
