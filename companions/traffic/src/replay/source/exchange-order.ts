// Exchanges are captured and stored as they end. This puts them in the order in which they began.
//
// The read-ahead is bounded, so a very slow exchange can come late. It still precedes every request that began after
// its response, which is the order that a client can depend on. An event stream is the exception, since clients use it
// while it is open. Those that come late in one reading of a file are kept, and take their place in the next.

import { CappedMap } from '@tsq/daemon'

import { type Exchange, type HttpConnection, isEventStream, weightOf } from '../../http/exchange.ts'
import { withPauses } from './ordered.ts'

/** Batches of exchanges. */
export type Exchanges = AsyncGenerator<readonly Exchange[]>

const AHEAD_US = 60_000_000
const AHEAD_BYTES = 32 << 20
/** A response that ends this much before the previous one shows that the clock was set back. */
export const CLOCK_STEP_US = 5_000_000
const BATCH_SIZE = 256

/** The event streams of one input that came late, by their position in it. */
export class LateStreams {
  readonly byPosition = new Map<number, Exchange>()
  #bytes = 0

  add(position: number, exchange: Exchange): void {
    const { request, response } = exchange
    if (response === undefined || !isEventStream(response) || this.#bytes > AHEAD_BYTES) return
    this.#bytes += bytesOf(exchange)
    // A body may be a view of a whole block of the file.
    this.byPosition.set(position, {
      ...exchange,
      request: { ...request, body: Buffer.from(request.body) },
      response: { ...response, body: Buffer.from(response.body) },
    })
  }
}

/** @param quietMs everything is released when no exchange arrives for this long */
export async function* inRequestOrder(
  batches: AsyncIterable<readonly Exchange[]>,
  quietMs?: number,
  late = new LateStreams(),
): Exchanges {
  const held = new HeldExchanges()
  // The earliest is last.
  const known = [...late.byPosition.values()].toSorted(
    (a, b) => b.request.beganAt - a.request.beganAt,
  )
  let position = 0
  let now = 0
  for await (const batch of quietMs === undefined ? batches : withPauses(batches, quietMs)) {
    if (batch === undefined) yield* held.release(Infinity)
    for (const exchange of batch ?? []) {
      const { request, response } = exchange
      // An unfinished response is stored long after its last byte.
      const isWhole = response !== undefined && response.flaw === undefined
      if (isWhole && response.endedAt < now - CLOCK_STEP_US) {
        yield* held.release(Infinity)
        now = held.releasedAt = 0
      }
      now = Math.max(now, request.beganAt)
      while (known.length > 0 && known.at(-1)!.request.beganAt <= now) held.add(known.pop()!)
      if (late.byPosition.has(++position)) continue
      if (request.beganAt < held.releasedAt) late.add(position, exchange)
      held.add(exchange)
    }
    yield* held.release(now - AHEAD_US)
  }
  yield* held.release(Infinity)
}

class HeldExchanges {
  /** When the latest of the released exchanges began. */
  releasedAt = 0
  /** Sorted from `#first` on. The earlier ones are released. */
  #list: (Exchange | undefined)[] = []
  #first = 0
  #bytes = 0

  /** Most exchanges belong at the end, or near it. */
  add(exchange: Exchange): void {
    const list = this.#list
    const { beganAt } = exchange.request
    let at = list.length
    while (at > this.#first && list[at - 1]!.request.beganAt > beganAt) {
      list[at] = list[at - 1]
      at -= 1
    }
    list[at] = exchange
    this.#bytes += bytesOf(exchange)
  }

  /** Takes those that began before this time, and more if it holds too much. */
  *release(before: number): Generator<Exchange[]> {
    let batch: Exchange[] = []
    for (let next; (next = this.#list[this.#first]) !== undefined;) {
      if (next.request.beganAt >= before && this.#bytes <= AHEAD_BYTES) break
      this.#list[this.#first++] = undefined
      this.releasedAt = Math.max(this.releasedAt, next.request.beganAt)
      this.#bytes -= bytesOf(next)
      if (batch.push(next) < BATCH_SIZE) continue
      yield batch
      batch = []
    }
    if (this.#first > this.#list.length / 2) {
      this.#list = this.#list.slice(this.#first)
      this.#first = 0
    }
    if (batch.length > 0) yield batch
  }
}

function bytesOf({ request, response }: Exchange): number {
  return weightOf(request) + (response === undefined ? 0 : weightOf(response))
}

/**
 * Merges sources by the start of their requests. Connections are renumbered so that they stay distinct, except for one
 * that continues in another file of a rotated recording.
 */
export async function* mergeExchanges(sources: readonly Exchanges[]): Exchanges {
  if (sources.length === 1) {
    yield* sources[0]!
    return
  }
  const numbers = new ConnectionNumbers()
  let cursors = sources.map((rest, index) => ({
    rest,
    index,
    batch: [] as readonly Exchange[],
    at: 0,
  }))
  for (;;) {
    for (const cursor of cursors) {
      for (let result; cursor.at === cursor.batch.length && result?.done !== true; cursor.at = 0) {
        result = await cursor.rest.next()
        cursor.batch = result.done === true ? [] : result.value
      }
    }
    cursors = cursors.filter(({ batch }) => batch.length > 0)
    if (cursors.length === 0) return
    const merged: Exchange[] = []
    // Stop when a cursor's batch runs out: its next batch may hold the earliest exchange.
    for (let first; first === undefined || first.at < first.batch.length;) {
      first = cursors.reduce((one, other) =>
        other.batch[other.at]!.request.beganAt < one.batch[one.at]!.request.beganAt ? other : one,
      )
      const exchange = first.batch[first.at++]!
      merged.push({ ...exchange, connection: numbers.of(exchange.connection, first.index) })
    }
    yield merged
  }
}

/** A connection that reappears after this many others gets a new number. */
const MAX_CONNECTIONS = 100_000

class ConnectionNumbers {
  readonly #known = new CappedMap<string, HttpConnection>(MAX_CONNECTIONS)
  #count = 0

  of(connection: HttpConnection, source: number): HttpConnection {
    const { number, client, server } = connection
    const key = client === '' ? `${number} ${source} ${server}` : `${number} ${client} ${server}`
    const known = this.#known.get(key)
    if (known !== undefined) return known
    const numbered = { ...connection, number: ++this.#count }
    this.#known.set(key, numbered)
    return numbered
  }
}
