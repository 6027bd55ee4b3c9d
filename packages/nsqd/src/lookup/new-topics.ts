import type { Clock, Topic } from '@tsq/broker'
import { backoffMs, timeoutSignal } from '@tsq/daemon'
import type { GossipMember } from '@tsq/gossip'
import { type ChannelName, formatDuration, parseChannelName } from '@tsq/protocol'

import type { PeerSettings } from './peer-settings.ts'
import { BACKOFF, sleep, untilOrAborted } from './waiting.ts'

/** The most channels that a new topic gets, however many an nsqlookupd returns. */
export const MAX_CHANNELS = 1_000
/** How long gossip takes to report a channel that another node has just created. */
const GOSSIP_DELAY_MS = 50
/** How long a topic keeps its messages for unknown channels. */
export const MAX_KEPT_MS = 600_000
/** For all such topics together. The largest stop first. */
export const MAX_KEPT_BYTES = 1024 ** 3

export interface NewTopicsOptions {
  readonly clock: Clock
  /** The longest time a new topic delivers nothing. */
  readonly requestTimeoutMs: number
  readonly gossip?: Pick<GossipMember, 'directory' | 'joined'> | undefined
  readonly settings?: Pick<PeerSettings, 'follow'> | undefined
  /** Those of other hosts, as `topic/channel`. */
  readonly foreignChannels?: ReadonlySet<string> | undefined
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
  /** Asks the nsqlookupds. Returns false if none has responded that knows all channels. */
  query(
    topic: Topic,
    signal: AbortSignal,
    onNames: (names: readonly ChannelName[]) => void,
    isRepeated: boolean,
  ): Promise<boolean>
}

/**
 * Creates the channels that a new topic has on other nodes, so that they get its messages even before a consumer connects here.
 *
 * The topic holds its messages back during the first query, and during that for its settings. If the former gets no response, or only that of an nsqlookupd which has just
 * restarted, the channels are unknown rather than absent. The topic then delivers to those that it has, and keeps its messages
 * for the others while the query is repeated.
 */
export class NewTopics {
  readonly #options: NewTopicsOptions
  /** Channels deleted locally while their new topic is still querying other nodes' channels. */
  readonly #deleted = new Map<Topic, Set<string>>()
  /** What each waiting topic kept at its last query, and the sum. */
  readonly #keptBytes = new Map<Topic, number>()
  #totalBytes = 0

  constructor(options: NewTopicsOptions) {
    this.#options = options
  }

  channelDeleted(topic: Topic, name: ChannelName): void {
    this.#deleted.get(topic)?.add(name)
  }

  async createChannels(topic: Topic): Promise<void> {
    // Replicated topics also come here when they are opened after a restore. A channel that begins late must not get their history.
    const isNew = topic.own.log.committedSequence === topic.own.log.firstSequence
    topic.suspendFanout()
    this.#deleted.set(topic, new Set())
    try {
      const signal = this.#timeout()
      const [isKnown] = await Promise.all([
        this.#askLookupds(topic, signal, false),
        this.#askMembers(topic, signal),
        this.#options.settings?.follow(topic),
      ])
      if (isKnown || !isNew || topic.own.isEphemeral || !this.#isWanted(topic)) return
      topic.own.keepForLateChannels(true)
      topic.resumeFanout()
      await this.#askUntilKnown(topic)
    } finally {
      this.#deleted.delete(topic)
      this.#totalBytes -= this.#keptBytes.get(topic) ?? 0
      this.#keptBytes.delete(topic)
      topic.own.keepForLateChannels(false)
      topic.resumeFanout()
    }
  }

  #timeout(): AbortSignal {
    const { requestTimeoutMs, signal } = this.#options
    return timeoutSignal(requestTimeoutMs, signal)
  }

  /** A partitioned topic gets its channels from the catalog alone. */
  #isWanted(topic: Topic): boolean {
    return !topic.isExiting && topic.router === undefined && !this.#options.signal.aborted
  }

  async #askMembers(topic: Topic, signal: AbortSignal): Promise<void> {
    const { gossip } = this.#options
    if (gossip === undefined) return
    await untilOrAborted(gossip.joined, signal)
    await sleep(this.#options.clock, GOSSIP_DELAY_MS, signal)
    this.#createEach(topic, gossip.directory.durableChannels(topic.name).map(parseChannelName))
  }

  #askLookupds(topic: Topic, signal: AbortSignal, isRepeated: boolean): Promise<boolean> {
    return this.#options.query(topic, signal, (names) => this.#createEach(topic, names), isRepeated)
  }

  async #askUntilKnown(topic: Topic): Promise<void> {
    const { clock, signal } = this.#options
    const startMs = clock.now()
    topic.logger.warn(
      `no nsqlookupd can tell the channels of other nodes; keeping all messages for them, for up to ${formatDuration(MAX_KEPT_MS)}`,
    )
    for (let retries = 0; ; retries++) {
      await sleep(clock, backoffMs(BACKOFF, retries), signal)
      if (!this.#isWanted(topic) || (await this.#askLookupds(topic, this.#timeout(), true))) return
      if (clock.now() - startMs >= MAX_KEPT_MS || this.#keepsTooMuch(topic)) break
    }
    topic.logger.error(
      'no nsqlookupd could tell the channels of other nodes; they will miss the messages that are consumed here',
    )
  }

  #keepsTooMuch(topic: Topic): boolean {
    const bytes = topic.stats().messageBytes
    this.#totalBytes += bytes - (this.#keptBytes.get(topic) ?? 0)
    this.#keptBytes.set(topic, bytes)
    return this.#totalBytes >= MAX_KEPT_BYTES && bytes * this.#keptBytes.size >= this.#totalBytes
  }

  /** Skips the channels of other hosts, and those that were deleted locally after the query was sent. */
  #createEach(topic: Topic, names: readonly (ChannelName | undefined)[]): void {
    for (const name of names) {
      if (topic.isExiting || topic.router !== undefined) return
      if (name === undefined || this.#deleted.get(topic)?.has(name) === true) continue
      if (this.#options.foreignChannels?.has(`${topic.name}/${name}`) === true) continue
      if (topic.channels.size < MAX_CHANNELS) topic.channel(name)
    }
  }
}
