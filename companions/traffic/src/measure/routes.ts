// Statistics of HTTP exchanges by route.

import { type Exchange, type HttpMessage, latencyOf } from '../http/exchange.ts'
import type { RouteOf } from '../http/route.ts'
import { Durations } from './durations.ts'

/** Further routes are counted together. */
const MAX_ROUTES = 1_000
const OTHER_ROUTES = '(other routes)'
/** Connections are counted in a bitmap of their numbers, which wrap at this size. */
const MAX_CONNECTIONS = 1 << 27

export class RouteStats {
  readonly route: string
  count = 0
  unanswered = 0
  /** Exchanges in which a body lacks bytes that were sent, or was not finished. */
  incomplete = 0
  requestBytes = 0
  responseBytes = 0
  readonly statuses = new Map<number, number>()
  readonly latency = new Durations()

  constructor(route: string) {
    this.route = route
  }

  add(exchange: Exchange): void {
    const { request, response } = exchange
    this.count += 1
    this.requestBytes += request.bodyBytes
    if (isCut(request) || (response !== undefined && isCut(response))) this.incomplete += 1
    if (response === undefined) {
      this.unanswered += 1
      return
    }
    this.responseBytes += response.bodyBytes
    this.statuses.set(response.status, (this.statuses.get(response.status) ?? 0) + 1)
    this.latency.recordUs(latencyOf(exchange))
  }

  /** The responses whose status begins with this digit. */
  inClass(digit: number): number {
    let sum = 0
    for (const [status, count] of this.statuses)
      if (Math.floor(status / 100) === digit) sum += count
    return sum
  }
}

export class Routes {
  readonly total = new RouteStats('all')
  connections = 0
  firstAt = Infinity
  lastAt = 0
  readonly #routeOf: RouteOf
  readonly #routes = new Map<string, RouteStats>()
  #seen = new Uint8Array(1_024)

  constructor(routeOf: RouteOf) {
    this.#routeOf = routeOf
  }

  add(exchange: Exchange): void {
    const { connection, request, response } = exchange
    this.firstAt = Math.min(this.firstAt, request.beganAt)
    this.lastAt = Math.max(this.lastAt, (response ?? request).endedAt)
    this.#countConnection(connection.number % MAX_CONNECTIONS)
    this.total.add(exchange)
    this.#statsOf(this.#routeOf(request)).add(exchange)
  }

  busiest(): RouteStats[] {
    return [...this.#routes.values()].toSorted((one, other) => other.count - one.count)
  }

  #statsOf(route: string): RouteStats {
    const known = this.#routes.get(route)
    if (known !== undefined) return known
    if (this.#routes.size >= MAX_ROUTES && route !== OTHER_ROUTES)
      return this.#statsOf(OTHER_ROUTES)
    const stats = new RouteStats(route)
    this.#routes.set(route, stats)
    return stats
  }

  #countConnection(number: number): void {
    const [byte, bit] = [number >> 3, 1 << (number & 7)]
    if (byte >= this.#seen.length) {
      const grown = new Uint8Array(2 * byte)
      grown.set(this.#seen)
      this.#seen = grown
    }
    if ((this.#seen[byte]! & bit) === 0) this.connections += 1
    this.#seen[byte]! |= bit
  }
}

/** Statistics keep no bodies, so truncation means nothing here. */
function isCut({ flaw }: HttpMessage): boolean {
  return flaw !== undefined && flaw !== 'truncated'
}
