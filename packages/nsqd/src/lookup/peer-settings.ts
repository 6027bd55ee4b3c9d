import {
  type Clock,
  compareCopies,
  type SettingsCopy,
  settingsCopyIn,
  sharedPausesIn,
  type Topic,
} from '@tsq/broker'
import { backoffMs, type HttpClient } from '@tsq/daemon'
import { errorCodeIn, formatDuration, isObject } from '@tsq/protocol'

import {
  type Answer,
  type Asked,
  choose,
  hasEnded,
  mayDeliverEarly,
  type Outcome,
  type Peer,
  verdictOf,
} from './settings-query.ts'
import { BACKOFF, sleep } from './waiting.ts'

/** How long a topic waits for a node that is probably slow or gone. A healthy one responds sooner. */
export const SHORT_WAIT_MS = 250
/** How long the query is repeated. */
const MAX_REPEATED_MS = 600_000
/** How many nodes that have timed out are remembered. */
const MAX_SILENT = 1_000

export interface Peers {
  readonly peers: readonly Peer[]
  /** False if no nsqlookupd has responded that knows all nodes. */
  readonly isComplete: boolean
}

export interface PeerSettingsOptions {
  readonly clock: Clock
  /** Returns numbers in [0, 1). */
  readonly random: () => number
  readonly client: Pick<HttpClient, 'request'>
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
  /** For finding the nodes. The client limits the requests to them. */
  readonly requestTimeoutMs: number
  /** The other nodes. */
  peersOf(topic: Topic, signal: AbortSignal): Promise<Peers>
}

/**
 * Gives a topic that is new on this node the newest settings that other nodes have for it, and their shared pauses.
 * See docs/dev/delivery.md#nodes-that-have-missed-a-change.
 */
export class PeerSettings {
  readonly #options: PeerSettingsOptions
  readonly #firstQueries = new WeakMap<Topic, Promise<void>>()
  /** Nodes that did not respond last time. They are still asked, but a topic waits only briefly for them. */
  readonly #silent = new Set<string>()

  constructor(options: PeerSettingsOptions) {
    this.#options = options
  }

  /** Resolves when the topic may deliver. A query that settles nothing is repeated in the background. */
  follow(topic: Topic): Promise<void> {
    if (topic.isEphemeral || topic.isReplicated) return Promise.resolve()
    const take = takerFor(topic)
    const { promise: hasNone, resolve: onNone } = Promise.withResolvers<void>()
    const first = this.#query(topic, take, onNone)
    void first
      .then((doubt) => (doubt === undefined ? undefined : this.#repeat(topic, take, doubt)))
      .catch(({ message }: Error) => {
        topic.logger.error(`failed to get the settings of other nodes - ${message}`)
      })
    const ended = Promise.allSettled([first]).then(() => void this.#firstQueries.delete(topic))
    this.#firstQueries.set(topic, ended)
    return Promise.race([ended, hasNone])
  }

  /** The topic's first query, while it runs. */
  pending(topic: Topic): Promise<void> | undefined {
    return this.#firstQueries.get(topic)
  }

  async #repeat(topic: Topic, take: Take, firstDoubt: string): Promise<void> {
    const { clock, signal } = this.#options
    if (signal.aborted) return
    const endMs = clock.now() + MAX_REPEATED_MS
    topic.logger.warn(
      `${firstDoubt}; using this node's settings, and asking again for up to ${formatDuration(MAX_REPEATED_MS)}`,
    )
    for (let retries = 0; clock.now() < endMs; retries++) {
      await sleep(clock, backoffMs(BACKOFF, retries), signal)
      if (signal.aborted || topic.isExiting) return
      if ((await this.#query(topic, take)) === undefined) return
    }
    topic.logger.error(
      `the settings of other nodes are still unknown; if it has any, repeat "tsq topic set ${topic.name}"`,
    )
  }

  /**
   * Returns why the topic may have settings that were not found, if it may.
   *
   * @param release is given for the first query, and called if the topic may deliver before its end.
   */
  async #query(topic: Topic, take: Take, release?: () => void): Promise<string | undefined> {
    const { peers, isComplete } = await this.#findPeers(topic)
    const asked = choose(peers, this.#options.random).map((peer): Asked => ({
      peer,
      wasSilent: this.#silent.has(peer.address),
      outcome: { kind: 'pending' },
    }))
    await this.#collect(topic, asked, take, release)
    const { newest, pauses, doubt } = verdictOf(asked, isComplete)
    if (newest !== undefined) take(newest)
    // Only the first query makes an unpause wait, so a later one could undo it.
    if (release !== undefined && !topic.isExiting) topic.takePauses(pauses)
    // A node without settings may be as new to the topic as this one.
    return topic.settings.hasOverrides ? undefined : doubt
  }

  async #findPeers(topic: Topic): Promise<Peers> {
    const { clock, requestTimeoutMs, signal } = this.#options
    const timeout = new AbortController()
    const cancel = clock.after(requestTimeoutMs, () => timeout.abort(new Error('timeout')))
    try {
      return await this.#options.peersOf(topic, AbortSignal.any([timeout.signal, signal]))
    } finally {
      cancel()
    }
  }

  /** Fills in the outcomes until the query has ended. Settings that arrive later are still taken. */
  #collect(topic: Topic, asked: Asked[], take: Take, release?: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOverdue = false
      let isOver = false
      const decide = (): void => {
        isOver = hasEnded(asked, isOverdue)
        if (isOver) {
          cancel()
          resolve()
        } else if (mayDeliverEarly(asked, isOverdue) && !topic.settings.hasOverrides) release?.()
      }
      const cancel = this.#options.clock.after(SHORT_WAIT_MS, () => {
        isOverdue = true
        decide()
      })
      for (const one of asked) {
        this.ask(one.peer.address, topic)
          .catch(({ message }: Error): Outcome => ({ kind: 'failed', reason: message }))
          .then((outcome) => {
            one.outcome = outcome
            if (!isOver) return decide()
            return outcome.kind === 'answered' && outcome.copy && take(outcome.copy)
          })
          .catch(reject)
      }
      decide()
    })
  }

  /** The answer is empty if the node lacks the topic, or is NSQ's. @throws {Error} */
  async ask(address: string, topic: Topic): Promise<Answer> {
    const url = new URL(
      `http://${address}/topic/settings/copy?topic=${encodeURIComponent(topic.name)}`,
    )
    const { status, text } = await this.#options.client
      .request(url, { method: 'GET', signal: this.#options.signal })
      .catch((error: unknown) => {
        if (this.#silent.size < MAX_SILENT && isSilence(error)) this.#silent.add(address)
        else this.#silent.delete(address)
        throw error
      })
    this.#silent.delete(address)
    if (status === 404 && errorCodeIn(text) !== undefined) return { kind: 'answered' }
    if (status !== 200) throw new Error(`status ${status}`)
    const json = parsed(text)
    if (json['damaged'] === true) throw new Error('its settings are damaged')
    const found = settingsCopyIn(json)
    if (found === undefined) throw new Error('invalid response')
    // On the other node that level may be a default, which a node without replication lacks.
    const copy =
      json['needs_replica'] === true
        ? { ...found, topic: { ...found.topic, durability: 'replicated' } }
        : found
    const pauses = sharedPausesIn(json['pauses'])
    return { kind: 'answered', ...(!isUntouched(copy) && { copy }), ...(pauses && { pauses }) }
  }
}

type Take = (copy: SettingsCopy) => void

/** A change that is made on this node meanwhile has been acknowledged, so nothing replaces it. */
function takerFor(topic: Topic): Take {
  const { settings } = topic
  let { revision } = settings
  return (copy) => {
    if (topic.isExiting || settings.isDamaged || compareCopies(copy, settings.copy()) <= 0) return
    if (settings.revision !== revision) {
      topic.logger.warn(
        'keeping the settings that were changed here, although another node has newer ones',
      )
      return
    }
    topic.takeSettings(copy)
    revision = copy.revision
    topic.logger.info(`took the settings of another node, at revision ${revision}`)
  }
}

/** Whether nothing was ever set. Stored settings may have values without a revision. */
function isUntouched({ revision, topic, channels }: SettingsCopy): boolean {
  return revision === 0 && Object.keys({ ...topic, ...channels }).length === 0
}

/** Whether the request failed only after a wait, unlike a refused connection. The connect timeout has no code. */
function isSilence(error: unknown): boolean {
  const { name, code } = error as NodeJS.ErrnoException
  return (
    name === 'TimeoutError' || code === undefined || code === 'ETIMEDOUT' || code === 'EHOSTUNREACH'
  )
}

function parsed(text: string): Record<string, unknown> {
  try {
    const json: unknown = JSON.parse(text)
    return isObject(json) ? json : {}
  } catch {
    return {}
  }
}
