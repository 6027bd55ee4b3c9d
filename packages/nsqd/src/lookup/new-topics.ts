import type { Clock, Topic } from '@tsq/broker'
import type { GossipMember } from '@tsq/clusterinfo/gossip'
import { type ChannelName, parseChannelName } from '@tsq/protocol'

/** The most channels that a new topic gets, however many an nsqlookupd returns. */
const MAX_CHANNELS = 1_000
/** How long gossip takes to report a channel that another node has just created. */
const GOSSIP_DELAY_MS = 50

export interface NewTopicsOptions {
  readonly clock: Clock
  /** The longest time a new topic delivers nothing. */
  readonly requestTimeoutMs: number
  readonly gossip?: Pick<GossipMember, 'directory' | 'joined'> | undefined
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
  /** Asks the nsqlookupds. Returns false if none has responded. */
  query(
    topic: Topic,
    signal: AbortSignal,
    onNames: (names: readonly ChannelName[]) => void,
  ): Promise<boolean>
}

/**
 * Creates the channels that a new topic has on other nodes, so that they get its messages even before a consumer connects here.
 *
 * The topic holds its messages back during the query.
 */
export class NewTopics {
  readonly #options: NewTopicsOptions
  /** Channels deleted locally while their new topic is still querying other nodes' channels. */
  readonly #deleted = new Map<Topic, Set<string>>()

  constructor(options: NewTopicsOptions) {
    this.#options = options
  }

  channelDeleted(topic: Topic, name: ChannelName): void {
    this.#deleted.get(topic)?.add(name)
  }

  async createChannels(topic: Topic): Promise<void> {
    topic.hold()
    this.#deleted.set(topic, new Set())
    try {
      const signal = this.#timeout()
      const [isKnown] = await Promise.all([
        this.#askLookupds(topic, signal),
        this.#askMembers(topic, signal),
      ])
      if (!isKnown) topic.logger.error('no nsqlookupd has responded; starting without channels')
    } finally {
      this.#deleted.delete(topic)
      topic.release()
    }
  }

  #timeout(): AbortSignal {
    const { requestTimeoutMs, signal } = this.#options
    return AbortSignal.any([AbortSignal.timeout(Math.ceil(requestTimeoutMs)), signal])
  }

  async #askMembers(topic: Topic, signal: AbortSignal): Promise<void> {
    const { gossip } = this.#options
    if (gossip === undefined) return
    await untilOrAborted(gossip.joined, signal)
    await this.#sleep(GOSSIP_DELAY_MS, signal)
    this.#createEach(topic, gossip.directory.durableChannels(topic.name).map(parseChannelName))
  }

  #askLookupds(topic: Topic, signal: AbortSignal): Promise<boolean> {
    return this.#options.query(topic, signal, (names) => this.#createEach(topic, names))
  }

  async #sleep(ms: number, signal: AbortSignal): Promise<void> {
    let cancel: (() => void) | undefined
    const due = new Promise<void>((resolve) => (cancel = this.#options.clock.after(ms, resolve)))
    await untilOrAborted(due, signal)
    cancel?.()
  }

  /** Skips channels that were deleted locally after the query was sent. */
  #createEach(topic: Topic, names: readonly (ChannelName | undefined)[]): void {
    for (const name of names) {
      if (topic.isExiting || topic.router !== undefined) return
      if (name === undefined || this.#deleted.get(topic)?.has(name) === true) continue
      if (topic.channels.size < MAX_CHANNELS) topic.channel(name)
    }
  }
}

/** Resolves when the promise settles or the signal is aborted. */
export function untilOrAborted(promise: Promise<unknown>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      signal.removeEventListener('abort', end)
      resolve()
    }
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', end)
    promise.then(end, end)
  })
}
