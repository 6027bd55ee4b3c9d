// The network between three machines, and the TCP connections over it.

import type { Random } from '@tsq/testing'
import { Pipe, type Scheduler, type Timeline } from '@tsq/testing/simulation'

export const MACHINES = [0, 1, 2] as const
/** A message above this size needs a full packet. */
const PACKET_BYTES = 1_400
/** A slow path has this latency and 1 Mbit/s. */
const SLOW = { latencyMs: 250, bytesPerMs: 125 }

/** TCP sends no new data once it has missed its acknowledgements for this long. */
const UNACKNOWLEDGED_MS = 500

/** TCP's first timeout for a lost packet, which then doubles. The model lets the last attempt succeed. */
const RETRANSMISSION = { firstMs: 200, attempts: 6 }

/** Between NATS servers, from nsqd to NATS and back, and between nsqds. */
export type Traffic = 'routes' | 'clients' | 'nsqd'

export interface PathFault {
  readonly from: number
  readonly to: number
  readonly traffic: Traffic
  readonly state: 'cut' | 'slow' | 'drops large packets' | 'lossy'
  /** The share of the packets that a lossy path drops. */
  readonly loss?: number
  readonly sinceMs: number
  readonly untilMs: number
}

export class Paths {
  readonly faults: PathFault[] = []
  readonly timeline: Timeline
  readonly #random: Random
  /** By sender and receiver, the longest delay without a fault. */
  #delaysMs = MACHINES.map(() => MACHINES.map(() => 4))

  constructor(timeline: Timeline, random: Random) {
    this.timeline = timeline
    this.#random = random
  }

  /** Gives each direction between two machines one of these as its longest delay. */
  drawDelays(choicesMs: readonly number[]): void {
    this.#delaysMs = MACHINES.map(() => MACHINES.map(() => this.#random.pick(choicesMs)))
  }

  faultOf(from: number, to: number, traffic: Traffic): PathFault | undefined {
    for (const one of this.faults) {
      if (one.from !== from || one.to !== to || one.traffic !== traffic) continue
      if (one.untilMs > this.timeline.now) return one
    }
    return undefined
  }

  /** Whether a new connection can be made. */
  connects(from: number, to: number, traffic: Traffic): boolean {
    return [this.faultOf(from, to, traffic), this.faultOf(to, from, traffic)].every(
      (fault) => fault?.state !== 'cut',
    )
  }

  /** For how long a message holds up its connection, because its packets or their acknowledgements are lost. */
  retransmissionMs({ from, to, traffic, loss = 0 }: PathFault, bytes: number): number {
    const packets = Math.max(Math.ceil(bytes / PACKET_BYTES), 1)
    if (this.#random.chance((1 - loss) ** packets)) return 0
    const success = (1 - loss) * (1 - (this.faultOf(to, from, traffic)?.loss ?? 0))
    let attempts = 1
    while (attempts < RETRANSMISSION.attempts && !this.#random.chance(success)) attempts += 1
    return RETRANSMISSION.firstMs * (2 ** attempts - 1)
  }

  latencyMs(from: number, to: number, traffic: Traffic, bytes = 0): number {
    const isSlow = this.faultOf(from, to, traffic)?.state === 'slow'
    const delayMs = this.#random.between(1, this.#delaysMs[from]![to]!)
    return delayMs + (isSlow ? SLOW.latencyMs + bytes / SLOW.bytesPerMs : 0)
  }
}

/** One direction of a TCP connection. Nothing overtakes a packet that is dropped, and all arrives once the path is repaired. */
export class Flow {
  readonly #paths: Paths
  readonly #from: number
  readonly #to: number
  readonly #traffic: Traffic
  readonly #pipe: Pipe
  #stalledUntilMs = 0
  #bytes = 0

  constructor(paths: Paths, from: number, to: number, traffic: Traffic, receiver: Scheduler) {
    this.#paths = paths
    this.#from = from
    this.#to = to
    this.#traffic = traffic
    this.#pipe = new Pipe(
      receiver,
      () => paths.latencyMs(from, to, traffic, this.#bytes),
      () => this.#blockedMs,
    )
  }

  get #fault(): PathFault | undefined {
    return this.#paths.faultOf(this.#from, this.#to, this.#traffic)
  }

  get #blockedMs(): number {
    const { now } = this.#paths.timeline
    const out = this.#fault
    const back = this.#paths.faultOf(this.#to, this.#from, this.#traffic)
    const isUnacknowledged = back?.state === 'cut' && now > back.sinceMs + UNACKNOWLEDGED_MS
    const cut = out?.state === 'cut' ? out : isUnacknowledged ? back : undefined
    return Math.max(cut?.untilMs ?? 0, this.#stalledUntilMs) - now
  }

  get isBlocked(): boolean {
    return this.#blockedMs > 0
  }

  /** Stalls the connection if the path drops this message. */
  carry(bytes: number): void {
    const fault = this.#fault
    const { now } = this.#paths.timeline
    if (fault?.state === 'drops large packets' && bytes > PACKET_BYTES) {
      this.#stalledUntilMs = fault.untilMs
    } else if (fault?.state === 'lossy' && now > this.#stalledUntilMs) {
      this.#stalledUntilMs = now + this.#paths.retransmissionMs(fault, bytes)
    }
  }

  send(arrive: () => void, bytes = 0): void {
    this.carry(bytes)
    this.#bytes = bytes
    this.#pipe.send(arrive)
  }
}
