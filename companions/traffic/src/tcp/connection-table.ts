// Hot. A hash table that finds a packet's connection by its addresses and ports, without allocating.

import type { Side, TrackedConnection } from './tracked-connection.ts'

const FIRST_BUCKETS = 1 << 6

/** A table entry for one direction of a connection. */
export interface Route {
  /** The addresses of source and destination, then their ports. */
  readonly key: Buffer
  readonly connection: TrackedConnection
  /** Which of the two directions: 0 is that of the first packet. */
  readonly side: 0 | 1
  next: Route | undefined
}

export class ConnectionTable {
  #buckets: (Route | undefined)[] = Array.from({ length: FIRST_BUCKETS }, () => undefined)
  #last: Route | undefined
  size = 0
  /** The ends of a list of all connections, ordered by their latest packet. */
  oldest: TrackedConnection | undefined
  newest: TrackedConnection | undefined

  find(buffer: Buffer, addresses: number, addressBytes: number, ports: number): Route | undefined {
    const last = this.#last
    if (last !== undefined && matches(last.key, buffer, addresses, addressBytes, ports)) return last
    const hash = hashOf(buffer, addresses, addressBytes, ports)
    let route = this.#buckets[hash & (this.#buckets.length - 1)]
    while (route !== undefined && !matches(route.key, buffer, addresses, addressBytes, ports)) {
      route = route.next
    }
    if (route !== undefined) this.#last = route
    return route
  }

  /** @param key of the direction 0 */
  add(connection: TrackedConnection, key: Buffer): Route {
    if (2 * this.size >= this.#buckets.length) this.#grow()
    this.size++
    this.#append(connection)
    return this.addRoutes(connection, key, 0)
  }

  /** Makes packets with this key, and their replies, belong to the connection. */
  addRoutes(connection: TrackedConnection, key: Buffer, side: Side): Route {
    const route: Route = { key, connection, side, next: undefined }
    this.#insert(route)
    this.#insert({ key: reversed(key), connection, side: side === 0 ? 1 : 0, next: undefined })
    return route
  }

  remove(connection: TrackedConnection): void {
    this.removeRoutes(connection, connection.key)
    for (const key of connection.aliases) this.removeRoutes(connection, key)
    this.size--
    this.#detach(connection)
  }

  removeRoutes(connection: TrackedConnection, key: Buffer): void {
    for (const one of [key, reversed(key)]) {
      const index = this.#indexOf(one)
      const kept: Route[] = []
      for (let route = this.#buckets[index]; route !== undefined; route = route.next) {
        if (route.connection !== connection || !route.key.equals(one)) kept.push(route)
      }
      this.#buckets[index] = undefined
      for (const route of kept) this.#insert(route)
    }
    this.#last = undefined
  }

  /** Marks the connection as the most recently active. */
  touch(connection: TrackedConnection): void {
    if (connection === this.newest) return
    this.#detach(connection)
    this.#append(connection)
  }

  #append(connection: TrackedConnection): void {
    connection.older = this.newest
    connection.newer = undefined
    if (this.newest === undefined) this.oldest = connection
    else this.newest.newer = connection
    this.newest = connection
  }

  #detach({ older, newer }: TrackedConnection): void {
    if (older === undefined) this.oldest = newer
    else older.newer = newer
    if (newer === undefined) this.newest = older
    else newer.older = older
  }

  #insert(route: Route): void {
    const index = this.#indexOf(route.key)
    route.next = this.#buckets[index]
    this.#buckets[index] = route
  }

  #indexOf(key: Buffer): number {
    return hashOf(key, 0, key.length - 4, key.length - 4) & (this.#buckets.length - 1)
  }

  #grow(): void {
    const routes = this.#buckets.flatMap((first) => {
      const chain: Route[] = []
      for (let route = first; route !== undefined; route = route.next) chain.push(route)
      return chain
    })
    this.#buckets = Array.from({ length: 4 * this.#buckets.length }, () => undefined)
    for (const route of routes) this.#insert(route)
  }
}

export function keyOf(
  buffer: Buffer,
  addresses: number,
  addressBytes: number,
  ports: number,
): Buffer {
  const key = Buffer.allocUnsafeSlow(addressBytes + 4)
  buffer.copy(key, 0, addresses, addresses + addressBytes)
  buffer.copy(key, addressBytes, ports, ports + 4)
  return key
}

export function reversed(key: Buffer): Buffer {
  const ports = key.length - 4
  const half = ports / 2
  return Buffer.concat([
    key.subarray(half, ports),
    key.subarray(0, half),
    key.subarray(ports + 2),
    key.subarray(ports, ports + 2),
  ])
}

function matches(
  key: Buffer,
  buffer: Buffer,
  addresses: number,
  addressBytes: number,
  ports: number,
): boolean {
  if (key.length !== addressBytes + 4) return false
  for (let i = 0; i < 4; i++) if (key[addressBytes + i] !== buffer[ports + i]) return false
  for (let i = 0; i < addressBytes; i++) if (key[i] !== buffer[addresses + i]) return false
  return true
}

function hashOf(buffer: Buffer, addresses: number, addressBytes: number, ports: number): number {
  let hash = buffer.readInt32LE(ports)
  for (let at = addresses; at < addresses + addressBytes; at += 4) {
    hash = Math.imul(hash ^ buffer.readInt32LE(at), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash
}
