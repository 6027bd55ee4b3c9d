import {
  type Clock,
  compareCopies,
  type SettingsCopy,
  settingsCopyIn,
  type Topic,
} from '@tsq/broker'
import { backoffMs, type HttpClient, timeoutSignal } from '@tsq/daemon'
import { formatDuration, isObject } from '@tsq/protocol'

import { BACKOFF, sleep } from './waiting.ts'

/** How many nodes are asked about a topic. A change goes to all that are running, so a few are enough. */
const MAX_ASKED = 8
/** How long the query is repeated. */
const MAX_REPEATED_MS = 600_000
/** How many nodes that have timed out are remembered. */
const MAX_SILENT = 1_000

export interface Peer {
  /** `host:port` of its HTTP API. */
  readonly address: string
  /** Whether it is listed for the topic. */
  readonly isListed: boolean
}

export interface Peers {
  readonly peers: readonly Peer[]
  /** False if no nsqlookupd has responded that knows all nodes. */
  readonly isComplete: boolean
}

export interface PeerSettingsOptions {
  readonly clock: Clock
  readonly client: Pick<HttpClient, 'request'>
  /** Aborted on shutdown. */
  readonly signal: AbortSignal
  /** For finding the nodes. The client limits the requests to them. */
  readonly requestTimeoutMs: number
  /** The other nodes. */
  peersOf(topic: Topic, signal: AbortSignal): Promise<Peers>
}

/** Gives a topic that is new on this node the newest settings that other nodes have for it. See ADR 45. */
export class PeerSettings {
  readonly #options: PeerSettingsOptions
  readonly #firstQueries = new WeakMap<Topic, Promise<void>>()
  /** Nodes that did not respond last time. They are still asked, but no topic waits for them. */
  readonly #silent = new Set<string>()

  constructor(options: PeerSettingsOptions) {
    this.#options = options
  }

  /** Resolves when the topic may deliver. A query that settles nothing is repeated in the background. */
  follow(topic: Topic): Promise<void> {
    if (topic.isEphemeral || topic.isReplicated) return Promise.resolve()
    const take = takerFor(topic)
    let onNone!: () => void
    const hasNone = new Promise<void>((resolve) => (onNone = resolve))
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
   * @param onNone is called early if several nodes are asked, and all have no settings but one that is not listed and has yet to
   * respond. Such a node gets its copy together with other nodes, so a slow one need not delay topics that have no settings.
   */
  async #query(topic: Topic, take: Take, onNone?: () => void): Promise<string | undefined> {
    const signal = timeoutSignal(this.#options.requestTimeoutMs, this.#options.signal)
    const { peers, isComplete } = await this.#options.peersOf(topic, signal)
    const copies: SettingsCopy[] = []
    let doubt = isComplete
      ? undefined
      : "could not fetch this topic's settings: no nsqlookupd listed the other nodes"
    let hasEnded = false
    const found: Take = (copy) => (hasEnded ? take(copy) : void copies.push(copy))
    const chosen = choose(peers)
    const mayHaveSettings = new Set(chosen)
    const ruleOut = (peer: Peer): void => {
      mayHaveSettings.delete(peer)
      const [last, ...more] = mayHaveSettings
      if (last?.isListed === false && more.length === 0 && !topic.settings.hasOverrides) onNone?.()
    }
    const asked = chosen.map((peer) => {
      const { address, isListed } = peer
      const fail = (reason: string): void => {
        if (isListed) doubt = `could not fetch this topic's settings from ${address} (${reason})`
      }
      const isSilent = this.#silent.has(address)
      const answered = this.#ask(address, topic)
        .then((copy) => (copy === undefined || isUntouched(copy) ? ruleOut(peer) : found(copy)))
        .catch(({ message }: Error) => fail(message))
      return { answered, isSilent, fail }
    })
    await Promise.all(asked.flatMap(({ answered, isSilent }) => (isSilent ? [] : answered)))
    hasEnded = true
    const newest = copies.toSorted(compareCopies).at(-1)
    if (newest !== undefined) take(newest)
    // A node without settings may be as new to the topic as this one.
    if (topic.settings.hasOverrides) return undefined
    for (const { isSilent, fail } of asked) if (isSilent) fail('no response')
    return doubt
  }

  /** Undefined if the node lacks the topic, or is NSQ's. @throws {Error} */
  async #ask(address: string, topic: Topic): Promise<SettingsCopy | undefined> {
    const get = async (path: string): Promise<Record<string, unknown>> => {
      const url = new URL(`http://${address}${path}?topic=${encodeURIComponent(topic.name)}`)
      const { status, text } = await this.#options.client
        .request(url, { method: 'GET', signal: this.#options.signal })
        .catch((error: unknown) => {
          if (this.#silent.size < MAX_SILENT && isSilence(error)) this.#silent.add(address)
          else this.#silent.delete(address)
          throw error
        })
      this.#silent.delete(address)
      if (status !== 200 && status !== 404) throw new Error(`status ${status}`)
      const json = parsed(text)
      if (status === 404) return { missing: json['message'] ?? 'NOT_FOUND' }
      return json
    }
    let json = await get('/topic/settings/copy')
    // Earlier releases have only the route that shows the settings.
    if (json['missing'] === 'NOT_FOUND') {
      const view = await get('/topic/settings')
      json = { ...view, revision: 0, topic: view['own'] }
    }
    if (json['missing'] !== undefined) return undefined
    if (json['damaged'] === true) throw new Error('its settings are damaged')
    const copy = settingsCopyIn(json)
    if (copy === undefined) throw new Error('invalid response')
    return copy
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

/** Whether nothing was ever set. A node of 0.3.0 counts no revisions. */
function isUntouched({ revision, topic, channels }: SettingsCopy): boolean {
  return revision === 0 && Object.keys({ ...topic, ...channels }).length === 0
}

/** At random, so that a repeated query reaches others. Listed nodes come first, but leave room for those that only keep a copy. */
function choose(peers: readonly Peer[]): Peer[] {
  const shuffled = peers
    .map((peer) => ({ peer, order: Math.random() }))
    .toSorted((a, b) => a.order - b.order)
    .map(({ peer }) => peer)
  const listed = shuffled.filter(({ isListed }) => isListed).slice(0, MAX_ASKED / 2)
  return [...new Set([...listed, ...shuffled])].slice(0, MAX_ASKED)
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
