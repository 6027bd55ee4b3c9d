// Consumer.ready(): waits until the channel exists wherever a message can arrive.
//
// A subscription creates the channel on one nsqd. A node that gets the topic later asks nsqlookupd
// for its channels. So the channel misses nothing once a single response of nsqlookupd both has the
// channel and lists only nodes at which the consumer is subscribed. A topic that no node has, and an
// ephemeral channel, which is not passed on, need a subscription at every node.

import { asError, isEphemeralName } from '@tsq/protocol'

import { onAbort } from '../abort.ts'
import { WrongLookupdError, WrongPortError } from '../connection/wrong-port.ts'
import { ConnectionError } from '../errors.ts'
import {
  type Listing,
  type LookupRequest,
  type LookupTarget,
  lookUpListing,
  lookUpNodes,
  UnknownTopicError,
} from '../lookup/lookup.ts'
import { startTimeout } from '../timers.ts'

const FIRST_PAUSE_MS = 10
const MAX_PAUSE_MS = 1_000

export interface ReadinessSettings {
  readonly topic: string
  readonly channel: string
  readonly request: LookupRequest
  readonly filter: ((addresses: string[]) => string[]) | undefined
  readonly subscriptions: ReadonlySet<{ readonly address: string; readonly coversCluster: boolean }>
  configured(): readonly string[]
  lookupds(signal: AbortSignal): Promise<LookupTarget[]>
  connectTo(addresses: readonly string[]): void
}

/** One call of `ready()`. */
export class Readiness {
  readonly #settings: ReadinessSettings
  readonly #aborter = new AbortController()
  /** Stays set when the first subscription has listed a new topic. */
  #needsAllNodes: boolean
  /** Why the last check failed. */
  #obstacle = 'no nsqlookupd has responded'
  #lastError: Error | undefined
  #endPause: (() => void) | undefined

  constructor(settings: ReadinessSettings) {
    this.#settings = settings
    this.#needsAllNodes = isEphemeralName(settings.channel)
  }

  async wait(timeoutMs: number): Promise<void> {
    const { signal } = this.#aborter
    const timeout = startTimeout(timeoutMs, () => this.abort(this.#timeoutError(timeoutMs)))
    onAbort(signal, () => this.#endPause?.())
    try {
      for (let ms = FIRST_PAUSE_MS; ; ms = Math.min(2 * ms, MAX_PAUSE_MS)) {
        const obstacle = await this.#findObstacle()
        signal.throwIfAborted()
        if (obstacle === undefined) return
        this.#obstacle = obstacle
        await this.#pause(ms)
        signal.throwIfAborted()
      }
    } finally {
      timeout.stop()
      // Ends the requests to an nsqlookupd that hangs.
      this.#aborter.abort()
    }
  }

  abort(reason: unknown): void {
    this.#aborter.abort(reason)
  }

  onSubscribed(): void {
    this.#endPause?.()
  }

  onError(error: Error): void {
    this.#lastError = error
    // The consumer must subscribe at every node that the program has named.
    if (error instanceof WrongPortError && this.#settings.configured().includes(error.address!))
      this.abort(error)
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms)
      this.#endPause = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  #timeoutError(timeoutMs: number): ConnectionError {
    const { topic, channel } = this.#settings
    const cause = this.#lastError
    const text = `${topic}/${channel} is not ready after ${timeoutMs} ms: ${this.#obstacle}`
    return cause === undefined
      ? new ConnectionError('ERR_NOT_CONNECTED', text)
      : new ConnectionError('ERR_NOT_CONNECTED', `${text} (${cause.message})`, { cause })
  }

  async #findObstacle(): Promise<string | undefined> {
    const settings = this.#settings
    const coversCluster = (): boolean =>
      [...settings.subscriptions].some((one) => one.coversCluster)
    if (coversCluster()) return undefined
    const found = await this.#discover()
    if (coversCluster()) return undefined
    if (found === undefined) return 'no nsqlookupd has responded'
    const discovered = settings.filter?.(found.nodes) ?? found.nodes
    settings.connectTo(discovered)
    const needed = new Set([...settings.configured(), ...discovered])
    if (needed.size === 0) return 'no nsqd is known'
    for (const { address } of settings.subscriptions) needed.delete(address)
    if (needed.size > 0) return `it is not subscribed at ${[...needed].join(', ')}`
    return found.hasChannel || discovered.length === 0
      ? undefined
      : 'nsqlookupd does not list the channel'
  }

  /** Undefined if there are nsqlookupds and none responds. */
  async #discover(): Promise<{ nodes: string[]; hasChannel: boolean } | undefined> {
    const { topic, channel } = this.#settings
    const { signal } = this.#aborter
    const request = { ...this.#settings.request, signal }
    const lookupds = await this.#settings.lookupds(signal)
    if (lookupds.length === 0) return { nodes: [], hasChannel: true }
    const listings = await this.#askAll(lookupds, (one) =>
      lookUpListing(one, topic, request).catch(emptyIfUnknown),
    )
    if (listings.length === 0) return undefined
    const nodes = listings.flatMap((one) => one.nodes)
    this.#needsAllNodes ||= nodes.length === 0
    if (this.#needsAllNodes) {
      const all = await this.#askAll(lookupds, (one) => lookUpAllNodes(one, topic, request))
      if (all.length === 0) return undefined
      nodes.push(...all.flat())
    }
    const hasChannel =
      isEphemeralName(channel) ||
      listings.some(({ channels }) => channels?.includes(channel) !== false)
    return { nodes: [...new Set(nodes)], hasChannel }
  }

  /**
   * Every node registers with every nsqlookupd. So after the first response, the others get only a
   * short time, and one that hangs does not hold up the start of a service.
   */
  async #askAll<T>(
    lookupds: readonly LookupTarget[],
    ask: (lookupd: LookupTarget) => Promise<T>,
  ): Promise<T[]> {
    const responses: T[] = []
    const requests = lookupds.map(async (one) => void responses.push(await ask(one)))
    const all = Promise.all(
      requests.map((one) => one.catch((error: unknown) => this.onError(asError(error)))),
    )
    await Promise.any(requests).catch(({ errors }: AggregateError) => {
      if (errors.every((one) => one instanceof WrongLookupdError)) this.abort(errors[0])
    })
    let timer: NodeJS.Timeout | undefined
    await Promise.race([all, new Promise((resolve) => (timer = setTimeout(resolve, MAX_PAUSE_MS)))])
    clearTimeout(timer)
    return [...responses]
  }
}

/** Every node at which a message of the topic can arrive, including those that lack it so far. */
export function lookUpAllNodes(
  lookupd: LookupTarget,
  topic: string,
  request: LookupRequest,
): Promise<string[]> {
  return lookUpNodes(nodesRouteOf(lookupd), request, topic)
}

/** The nodes that have the topic. If none has it, all nodes, so that subscribing creates the channel everywhere. */
export async function lookUpFirstNodes(
  lookupd: LookupTarget,
  topic: string,
  request: LookupRequest,
): Promise<string[]> {
  const { nodes } = await lookUpListing(lookupd, topic, request).catch(emptyIfUnknown)
  // Another implementation of nsqlookupd may lack `/nodes`. The consumer then waits for the topic.
  return nodes.length > 0 ? nodes : lookUpAllNodes(lookupd, topic, request).catch(() => [])
}

function emptyIfUnknown(error: unknown): Listing {
  if (error instanceof UnknownTopicError) return { nodes: [], channels: [] }
  throw error
}

/** An address may be the whole URL of `/lookup`, also behind a prefix. */
function nodesRouteOf(lookupd: LookupTarget): LookupTarget {
  const url = new URL(lookupd.url)
  url.pathname = url.pathname.replace(/\/lookup$/, '/nodes')
  return { ...lookupd, url }
}
