// The nsqd of a pool: the configured ones, and those that nsqlookupd lists.
//
// A restarted nsqlookupd lists no nodes, then some, until all have registered again. So a reachable
// node that is missing from a response stays in the pool for a while.

import { asError } from '@tsq/protocol'

import { parseAddress, type Address } from '../connection/address.ts'
import { loginOf } from '../lookup/login.ts'
import { LookupPoller } from '../lookup/lookup-poller.ts'
import { lookUpNodes } from '../lookup/lookup.ts'
import type { Link } from './link.ts'
import type { PoolSettings } from './pool-options.ts'

/** How long a reachable node may be unlisted. nsqd registers again within 15 s. */
const UNLISTED_MS = 60_000
const MAX_UNLISTED_POLLS = 100
/** The poll interval while publishes are waiting and no node is reachable. */
const URGENT_POLL_MS = 1_000

export interface PoolNodesHost {
  addLink(address: Address): Link
  /** The nodes may have changed. */
  onChange(): void
  onError(error: Error): void
}

export class PoolNodes {
  links: readonly Link[] = []
  /** Whether the first poll has ended. Until then a key's node is unknown. */
  isDiscovered: boolean
  readonly #options: PoolSettings
  readonly #host: PoolNodesHost
  #named: readonly string[]
  readonly #poller: LookupPoller | undefined
  /** For each unlisted node, how many responses have lacked it since it was last listed. */
  readonly #misses = new WeakMap<Link, number>()
  #urgentTimer: NodeJS.Timeout | undefined

  constructor(named: string[], lookupds: URL[], options: PoolSettings, host: PoolNodesHost) {
    this.#options = options
    this.#host = host
    this.#named = named
    this.isDiscovered = lookupds.length === 0
    if (lookupds.length === 0) return
    const request = { timeoutMs: options.lookupdPollTimeoutMs, ...loginOf(options) }
    this.#poller = new LookupPoller(lookupds, {
      intervalMs: options.lookupdPollIntervalMs,
      jitter: options.lookupdPollJitter,
      filter: undefined,
      lookUp: (lookupd, signal) => lookUpNodes(lookupd, { ...request, signal }),
      onNodes: (addresses) => this.#onListed(addresses),
      onError: (error) => host.onError(error),
    })
  }

  start(): void {
    this.#add(this.#named)
    this.#poller?.start()
  }

  stop(): void {
    this.#poller?.stop()
    clearTimeout(this.#urgentTimer)
  }

  /** Set if every address of the pool leads to a wrong port, so that a publish would wait in vain. */
  get wrongPort(): Error | undefined {
    if (this.links.some((link) => link.wrongPort === undefined)) return undefined
    return this.#poller === undefined ? this.links[0]?.wrongPort : this.#poller.wrongPort
  }

  /** Replaces the one nsqd of a pool without nsqlookupd. Waiting publishes go to the new address. */
  moveTo(address: string): void {
    const former = this.links
    this.#named = [address]
    this.links = []
    this.#add(this.#named)
    for (const link of former) link.retire()
  }

  /** Call it when a publish has to wait. */
  pollIfNoneIsUp(): void {
    if (this.#poller === undefined || this.#urgentTimer !== undefined) return
    const isNoneUp = (): boolean => this.links.every((link) => link.isDown)
    if (!isNoneUp()) return
    this.#urgentTimer = setTimeout(() => {
      this.#urgentTimer = undefined
      if (isNoneUp()) void this.#poller?.poll()
    }, URGENT_POLL_MS)
  }

  #onListed(listed: string[]): void {
    this.isDiscovered = true
    this.#host.onChange()
    const chosen = this.#options.discoveryFilter?.([...listed]) ?? listed
    const wanted = new Set([...this.#named, ...chosen])
    const gone = this.links.filter((link) => {
      if (!wanted.has(link.address))
        return listed.includes(link.address) || this.#miss(link, listed)
      this.#misses.delete(link)
      return false
    })
    this.links = this.links.filter((link) => !gone.includes(link))
    const problems = this.#add([...wanted])
    // These call listeners, which may publish, so the list must be complete by now.
    for (const link of gone) link.retire()
    for (const problem of problems) this.#host.onError(problem)
  }

  /** Counts a response that lacks the node, and returns whether to remove it. */
  #miss(link: Link, listed: readonly string[]): boolean {
    if (listed.length > 0 && link.isDown) return true
    if (listed.length === 0 && !link.isDown) return false
    const misses = (this.#misses.get(link) ?? 0) + 1
    this.#misses.set(link, misses)
    const polls = Math.ceil(UNLISTED_MS / this.#options.lookupdPollIntervalMs)
    return misses > Math.min(polls, MAX_UNLISTED_POLLS)
  }

  /** @returns an error for each invalid address. */
  #add(addresses: readonly string[]): Error[] {
    const problems: Error[] = []
    for (const text of addresses) {
      try {
        const address = parseAddress(text)
        if (this.links.some((link) => link.address === address.key)) continue
        const link = this.#host.addLink(address)
        this.links = [...this.links, link]
        link.start()
      } catch (error) {
        problems.push(asError(error))
      }
    }
    return problems
  }
}
