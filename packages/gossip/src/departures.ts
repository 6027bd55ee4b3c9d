import { CappedSet, hostPort } from '@tsq/daemon'

/** How long a node is listed in general. For its topics it is listed until it returns or is forgotten. */
const KEPT_MS = 24 * 3_600_000
/** The oldest are forgotten first. */
export const MAX_DEPARTED = 100
const MAX_HOST_LENGTH = 255
/** A node that had more topics counts as having had any. */
const MAX_TOPICS = 1_000

/** What tells the nodes apart. */
export interface NodeAddress {
  readonly hostname: string
  readonly broadcastAddress: string
  readonly tcpPort: number
  readonly httpPort: number
}

/** An entry of `/departed`. */
export interface Departure {
  readonly node: string
  readonly age_ms: number
}

interface Left {
  readonly about: NodeAddress
  readonly atMs: number
  /** The HTTP addresses of the nodes that ran beside it with the same host name and port. */
  readonly namesakes: readonly string[]
  /** Undefined if they are not known. */
  readonly topics: readonly string[] | undefined
}

/**
 * The nodes that have left discovery. Without replication nothing else remembers them, so
 * a command could not say which nodes it has missed.
 */
export class Departures {
  /** By HTTP address, oldest first. */
  readonly #left = new Map<string, Left>()
  /** The HTTP addresses of present nodes whose next departure is meant to be final. */
  readonly #retiring = new CappedSet<string>(MAX_DEPARTED)
  /**
   * The HTTP addresses of nodes whose departure was final. They are not listed, but `forget` still
   * knows them, so that a script which runs `tsq forget` after every drain succeeds.
   */
  readonly #retired = new CappedSet<string>(MAX_DEPARTED)

  /**
   * @param concurrent the nodes that ran at the same time, and so cannot be this one at a new address.
   * @param had the topics with which it may return, if they are known.
   */
  add(
    about: NodeAddress,
    nowMs: number,
    concurrent: readonly NodeAddress[] = [],
    had?: readonly string[],
  ): void {
    if (about.httpPort <= 0 || about.broadcastAddress.length > MAX_HOST_LENGTH) return
    const node = httpAddressOf(about)
    // An entry under a former address would come back with this departure, and outlast `forget`.
    for (const [former, left] of this.#left) if (isSameNode(about, left)) this.#left.delete(former)
    if (this.#retiring.delete(node)) return void this.#retired.add(node)
    const namesakes = [
      ...concurrent.filter((one) => hasSameName(one, about)).map(httpAddressOf),
      ...[...this.#left].flatMap(([other, left]) => (left.namesakes.includes(node) ? other : [])),
    ]
    const topics = had !== undefined && had.length <= MAX_TOPICS ? had : undefined
    this.#left.set(node, { about, atMs: nowMs, namesakes, topics })
    if (this.#left.size > MAX_DEPARTED) this.#left.delete(this.#left.keys().next().value!)
  }

  /**
   * Records that a node is gone for good. If it is still among `present`, that applies to its next
   * departure only. Returns whether the node was known.
   */
  forget(node: string, present: readonly NodeAddress[]): boolean {
    const isPresent = present.some((one) => httpAddressOf(one) === node)
    if (isPresent) this.#retiring.add(node)
    const wasRetired = this.#retired.delete(node)
    return this.#left.delete(node) || wasRetired || isPresent
  }

  /** Records a node's own statement that it leaves empty, which can arrive after its departure. */
  retire(node: string, present: readonly NodeAddress[]): void {
    if (this.forget(node, present)) this.#retired.add(node)
  }

  /** The entry for a node that is still connected but has stopped responding, unless it was forgotten. */
  ofSilent(about: NodeAddress, ageMs: number, topic?: string): Departure[] {
    const node = httpAddressOf(about)
    const isListed = about.httpPort > 0 && isKept(ageMs, topic) && !this.#retiring.has(node)
    return isListed ? [{ node, age_ms: Math.round(ageMs) }] : []
  }

  /**
   * Those that are not among `present`.
   *
   * @param topic leaves out the nodes that are known not to have had it.
   */
  list(present: readonly NodeAddress[], nowMs: number, topic?: string): Departure[] {
    return [...this.#left]
      .filter(([, left]) => isKept(nowMs - left.atMs, topic))
      .filter(([, left]) => !present.some((one) => isSameNode(one, left)))
      .filter(([, { topics }]) => topic === undefined || topics?.includes(topic) !== false)
      .map(([node, { atMs }]) => ({ node, age_ms: Math.max(0, Math.round(nowMs - atMs)) }))
  }
}

function isKept(ageMs: number, topic: string | undefined): boolean {
  return topic !== undefined || ageMs < KEPT_MS
}

/** A container may return with its name but a new address. */
function isSameNode(node: NodeAddress, { about, namesakes }: Left): boolean {
  const address = httpAddressOf(node)
  return (
    address === httpAddressOf(about) || (hasSameName(node, about) && !namesakes.includes(address))
  )
}

function hasSameName(a: NodeAddress, b: NodeAddress): boolean {
  return a.hostname === b.hostname && a.tcpPort === b.tcpPort
}

function httpAddressOf({ broadcastAddress, httpPort }: NodeAddress): string {
  return hostPort(broadcastAddress, httpPort)
}
