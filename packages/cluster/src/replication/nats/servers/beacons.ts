// NATS does not relay a message through a third server, and tells a client nothing about its routes. So the nodes measure them.
//
// Some node sends a beacon through each server twice a second. It names that server and those whose beacons arrive there. As with
// OSPF's hello packets, a route works once a beacon from the other end names this one, and is not late.

import { CappedMap } from '@tsq/daemon'

import { BEACON_MS, DROPOUT_MS, LATE_BEACON_MS, MISSED_ROUNDS } from '../../../detection/times.ts'
import * as json from '../../../json-codec.ts'

export const BEACON_SUBJECT = 'beacon'
/** Beacons that were queued arrive together, and count as one round. */
const MIN_ROUND_MS = 0.8 * BEACON_MS
/** The whole intervals between ticks that every dropout spans. */
const SILENT_TICKS = DROPOUT_MS / BEACON_MS - 1
/** Larger than a packet, so that a path that drops only large packets stalls now, and not at the next large record. */
const PADDING = ' '.repeat(2_048)
const PADDED_EVERY = 8
/** More than arrive while one beacon is on its way. */
const MAX_ARRIVALS = 1_000

interface Beacon {
  /** Identifies the sender's connection. */
  readonly from: string
  /** Counts that connection's beacons. */
  readonly number: number
  readonly server: string
  readonly hears: readonly string[]
}

const BEACON = json.object<Beacon>({
  from: ['from', json.string],
  number: ['number', json.number],
  server: ['server', json.string],
  hears: ['hears', json.array(json.string)],
})

/** When each beacon first arrived on any connection of this node. Comparing arrivals needs no clock of the sender. */
export class FirstArrivals {
  readonly #times = new CappedMap<string, number>(MAX_ARRIVALS)

  /** How long after its first arrival this is. */
  delayOf({ from, number }: Pick<Beacon, 'from' | 'number'>, nowMs: number): number {
    const key = `${from} ${number}`
    return nowMs - this.#times.getOrInsert(key, nowMs)
  }
}

/** The rounds in which a server's last beacon arrived, and the last one that named this server and was not late. */
interface Heard {
  round: number
  mutualRound: number
  /** The tick after which its last beacon arrived. */
  tick: number
  /** Whether its last beacon was late. */
  wasLate: boolean
}

/**
 * The beacons of one connection. Time is counted in rounds, which are the arrivals of the own server's beacons. A connection that is
 * merely slow delays all beacons alike, and so loses no server.
 */
export class Beacons {
  /** Called when a route delivers a beacon of this server after a stall. */
  onReturn: ((server: string) => void) | undefined
  readonly #id: string
  readonly #server: string
  readonly #heard = new Map<string, Heard>()
  readonly #arrivals: FirstArrivals
  /** Of the own server's last beacon. It is the delay of this connection, and not of a route. */
  #ownDelayMs = 0
  #round = 0
  #roundMs = -Infinity
  #ticks = 0
  /** The tick after which the own server's last beacon arrived. */
  #ownTick = 0
  /** The tick after which a beacon last arrived much later than on another connection. */
  #delayedTick = -Infinity
  #hasEcho = false
  /** Whether another node has sent a beacon through this server since the last tick. */
  #isCovered = false

  /** @param id unique to this connection. */
  constructor(id: string, server: string, arrivals: FirstArrivals) {
    this.#arrivals = arrivals
    this.#id = id
    this.#server = server
  }

  /** How many servers this one exchanges messages with, including itself. 0 until a large beacon has come back. */
  get reach(): number {
    return this.reachWithout(undefined)
  }

  /** Like {@link reach}, but this server does not count. */
  reachWithout(ignored: string | undefined): number {
    if (!this.#hasEcho) return 0
    let count = this.#server === ignored ? 0 : 1
    for (const [server, { mutualRound }] of this.#heard) {
      if (server !== ignored && this.#round - mutualRound < MISSED_ROUNDS) count += 1
    }
    return count
  }

  /** Whether the own server's beacons have stopped. No rounds pass then, so {@link reach} is out of date. */
  get isSilent(): boolean {
    return this.#ticks - this.#ownTick > SILENT_TICKS
  }

  /** Whether a recent beacon was delayed, by a route or by this connection. The latter hides late routes from {@link reach}. */
  get hasDelays(): boolean {
    return this.#ticks - this.#delayedTick <= MISSED_ROUNDS
  }

  /** Whether another server's beacons have stopped, or its route has ceased to count. */
  misses(server: string): boolean {
    const { tick = 0, mutualRound = -Infinity } = this.#heard.get(server) ?? {}
    if (this.#ticks - tick > SILENT_TICKS) return true
    return mutualRound > -Infinity && this.#round - mutualRound >= MISSED_ROUNDS
  }

  /** Call every {@link BEACON_MS}. Returns the beacon to send, if any. One sender for each server is enough. */
  tick(): Uint8Array | undefined {
    const isPadded = this.#ticks++ % PADDED_EVERY === 0
    const isDue = this.#hasEcho ? !this.#isCovered : isPadded
    this.#isCovered = false
    if (!isDue) return undefined
    const beacon = {
      from: this.#id,
      number: this.#ticks,
      server: this.#server,
      hears: [...this.#heard.keys()],
    }
    const bytes = json.toBytes(BEACON, beacon)
    return isPadded ? Buffer.concat([bytes, Buffer.from(PADDING)]) : bytes
  }

  receive(body: Buffer, nowMs: number): void {
    const beacon = json.tryParse(BEACON, body)
    if (beacon === undefined) return
    const delayMs = this.#arrivals.delayOf(beacon, nowMs)
    if (delayMs > LATE_BEACON_MS) this.#delayedTick = this.#ticks
    if (beacon.server !== this.#server) {
      const heard = this.#heard.get(beacon.server) ?? {
        round: 0,
        tick: 0,
        mutualRound: -Infinity,
        wasLate: false,
      }
      const wasMissed = this.#round - heard.round >= SILENT_TICKS
      heard.round = this.#round
      heard.tick = this.#ticks
      const isLate = delayMs - this.#ownDelayMs > LATE_BEACON_MS
      // A server that is starved of CPU passes on the newest beacon in time whenever it runs.
      const isQuick = !isLate && !heard.wasLate
      if (wasMissed || (isLate && !heard.wasLate)) this.onReturn?.(beacon.server)
      heard.wasLate = isLate
      if (isQuick && beacon.hears.includes(this.#server)) heard.mutualRound = this.#round
      this.#heard.set(beacon.server, heard)
      return
    }
    this.#ownDelayMs = delayMs
    this.#ownTick = this.#ticks
    if (beacon.from === this.#id) this.#hasEcho = true
    else this.#isCovered = true
    if (nowMs - this.#roundMs < MIN_ROUND_MS) return
    this.#roundMs = nowMs
    this.#round += 1
    for (const [server, { round }] of this.#heard) {
      if (this.#round - round >= MISSED_ROUNDS) this.#heard.delete(server)
    }
  }
}
