import path from 'node:path'

import { AdoptedTopics, type Broker, type Copies, type LogFiles } from '@tsq/broker'

import type { Claim } from './claim.ts'
import { KeptTopics } from '../compaction/kept-topics.ts'
import { Ledger } from '../compaction/ledger.ts'
import type { OwnTopics } from './own-topics.ts'
import { type StreamWorld, OwnedStream } from '../stream/owned-stream.ts'
import { type OwnerStatement, readStatement, withAdoption } from './owner.ts'
import { persist } from '../persistence.ts'
import { StreamReader } from '../reading/reader.ts'
import { type AdoptedStream as AdoptedView, messagesLeft } from '../stats.ts'

/** Says whose topics are in the folder. Without it the folder is not whole. */
const OWNER_FILE = 'owner.json'

/** What is known of a stream that is to be served. */
export interface TakenStream {
  readonly home: string
  readonly nodeId: number
  readonly bytes: number
  /** Who had it before. */
  readonly owner: OwnerStatement
  /** Undefined if somebody has deleted the stream. Then all that is left of it is in the folder. */
  readonly claim: Claim | undefined
}

/** Who had the stream before that was read into a folder; undefined if the folder is not whole. */
export function ownerIn(files: LogFiles, folder: string): OwnerStatement | undefined {
  const content = files.readWhole(path.join(folder, OWNER_FILE))
  return content && readStatement(content)
}

/** The stream of a dead node, which this one has taken to deliver what is left. */
export class AdoptedStream implements AdoptedView {
  readonly home: string
  readonly bytes: number
  /** The address for HTTP of the dead node. */
  readonly from: string
  /** The messages that were left when it was taken; undefined until it is read. */
  messageCount: number | undefined
  /** The stream belongs to nobody here any more. Called once. */
  onGone: ((why: 'settled' | 'lost' | 'unreadable') => void) | undefined
  readonly #own: OwnTopics
  readonly #broker: Broker
  readonly #world: StreamWorld
  readonly #folder: string
  #owner: OwnerStatement
  readonly #stopping = new AbortController()
  /** Ends reading and opening. */
  readonly #signal: AbortSignal
  readonly #owned: OwnedStream | undefined
  #reader: StreamReader | undefined
  #topics: AdoptedTopics | undefined
  readonly #nodeId: number
  #isSettled = false

  /**
   * @param folder the data path for its topics.
   * @param signal this node stops. Must be aborted before the broker is closed.
   */
  constructor(
    own: OwnTopics,
    broker: Broker,
    world: StreamWorld,
    folder: string,
    { home, nodeId, bytes, owner, claim }: TakenStream,
    signal: AbortSignal,
  ) {
    this.#signal = AbortSignal.any([signal, this.#stopping.signal])
    this.#own = own
    this.#broker = broker
    this.#world = world
    this.#folder = folder
    this.home = home
    this.bytes = bytes
    this.#nodeId = nodeId
    this.from = owner.from ?? owner.http
    this.#owner = { ...owner, from: this.from }
    if (claim !== undefined) {
      this.#owned = new OwnedStream(world, claim, () => ({
        ...this.#own.statement(this.#owner),
        from: this.from,
      }))
      this.#owned.onLost = () => void this.#lost()
    }
    void this.#serve(claim)
  }

  /** Messages that are still pending; undefined until it is read. */
  get depth(): number | undefined {
    return this.#topics && messagesLeft(this.#topics.topics)
  }

  has(topic: string): boolean {
    return this.#topics?.topics.some(({ name }) => name === topic) === true
  }

  /** Resolves once the next owner would know all that was done so far. @throws {StreamLost} */
  async written(): Promise<void> {
    try {
      await this.#owned?.writer.written()
    } catch (error) {
      // There is no next one.
      if (!this.#isSettled) throw error
    }
  }

  get readBytes(): number {
    return this.#topics === undefined ? (this.#reader?.bytes ?? 0) : this.bytes
  }

  get state(): 'reading' | 'served' {
    return this.#topics === undefined ? 'reading' : 'served'
  }

  async #serve(claim: Claim | undefined): Promise<void> {
    const { clock, note } = this.#world
    const signal = this.#signal
    const tell = (error: Error): void => {
      note('error', `home ${this.home} cannot be served, will try again - ${error.message}`)
    }
    const startMs = clock.now()
    try {
      const ledger = claim && (await this.#read(claim))
      await persist(clock, signal, () => this.#open(ledger), tell)
    } catch (error) {
      // Otherwise it is lost, or this node stops.
      if (!signal.aborted) await this.#leaveToOthers(error as Error)
      return
    }
    const topics = this.#topics!.topics.length
    const seconds = Math.round((clock.now() - startMs) / 1_000)
    note(
      'info',
      `adopted ${this.home}: ${topics} topics, ${this.messageCount} messages, ${seconds} s`,
    )
  }

  async #read(claim: Claim): Promise<Ledger> {
    let ledger = new Ledger()
    const watcher = {
      read: ({ number, bytes }: { number: number; bytes: Buffer }) => ledger.add(number, bytes),
      clear: () => {
        ledger = new Ledger()
      },
    }
    const reader = new StreamReader(this.home, this.#world, watcher, this.#signal)
    this.#reader = reader
    await reader.readInto(this.#folder, claim.number)
    if (reader.reportLost(this.#world.metrics)) {
      this.#owner = withAdoption(this.#owner, this.home, 0)
      this.#owned!.isPreserved = true
      this.#owned!.writer.stateOwner()
    }
    ledger.add(claim.number, claim.record)
    const owner = Buffer.from(JSON.stringify(this.#owner))
    this.#world.files.replace(path.join(this.#folder, OWNER_FILE), owner, false)
    return ledger
  }

  async #open(ledger: Ledger | undefined): Promise<void> {
    const adopted = new AdoptedTopics(this.#broker, {
      dataPath: this.#folder,
      nodeId: this.#nodeId,
      copies: this.#owned && this.#copiesTo(this.#owned),
    })
    adopted.onSettled = () => void this.#settled()
    this.#topics = adopted
    await adopted.opened
    // Not before all are open: a topic that is not would be stated as gone.
    this.#signal.throwIfAborted()
    if (ledger !== undefined) this.#owned?.begin(ledger, new KeptTopics(() => adopted.topics))
    this.messageCount = this.depth
  }

  /** How the topics are settled goes to their stream. */
  #copiesTo(owned: OwnedStream): Copies {
    return {
      closedBecause: undefined,
      isCopied: () => true,
      nextEpoch: (last) => last + 1,
      copyOf: (_, epoch, events) => owned.copyOf(epoch, events),
    }
  }

  /** Nothing is pending any more. */
  async #settled(): Promise<void> {
    const { replicaStreams, clock, note } = this.#world
    const { home } = this
    const preserved = this.#owned?.isPreserved === true ? this.#owned : undefined
    const attempt = async (): Promise<void> => {
      await this.#own.inherit({ ...this.#owner, settled: [...this.#owner.settled, home] })
      await (preserved?.retire() ?? replicaStreams.delete(home))
    }
    try {
      await persist(clock, this.#stopping.signal, attempt, (error) => {
        note('warn', `home ${home} cannot be deleted yet - ${error.message}`)
      })
    } catch {
      return
    }
    if (preserved === undefined) note('info', `replica stream ${home} is settled and deleted`)
    else
      note(
        'warn',
        `replica stream ${home} is delivered except for its lost records, and stays in NATS`,
      )
    this.#isSettled = true
    await this.#leave('settled')
  }

  async #lost(): Promise<void> {
    this.#world.note(
      'error',
      `home ${this.home}, adopted from ${this.from}, was taken over by another node`,
    )
    await this.#leave('lost')
  }

  /** Perhaps the disk is full here, and not there. */
  async #leaveToOthers({ message }: Error): Promise<void> {
    const { home } = this
    this.#world.note(
      'error',
      `home ${home} cannot be read, and is left to other nodes - ${message}`,
    )
    await this.#leave('unreadable')
  }

  async #leave(why: 'settled' | 'lost' | 'unreadable'): Promise<void> {
    this.#stopping.abort()
    this.#owned?.close()
    await this.#topics?.close()
    this.#world.files.removeFolderLater(this.#folder)
    this.onGone?.(why)
  }

  /** This node stops. The topics must be closed. */
  async stop(waitMs: number): Promise<void> {
    this.#stopping.abort()
    await this.#owned?.stop(waitMs)
  }
}
