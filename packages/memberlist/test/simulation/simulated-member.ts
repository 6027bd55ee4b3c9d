import type { Application, LeaveReason, MessageInfo } from '../../src/core/application.ts'
import { Core } from '../../src/core/core.ts'
import type { Endpoint, Stream, StreamListener, Timer } from '../../src/core/environment.ts'
import type { Member } from '../../src/core/members/member.ts'
import type { Settings } from '../../src/core/settings.ts'
import type { Envelope } from '../../src/wire/envelope.ts'
import type { SimulatedNetwork } from './simulated-network.ts'

export interface SeenEvent {
  readonly atMs: number
  readonly what: 'join' | 'leave' | 'update' | 'conflict'
  readonly name: string
  readonly reason?: LeaveReason
}

/** One member of a simulated cluster. It can be stalled, partitioned and killed. */
export class SimulatedMember {
  readonly core: Core
  readonly events: SeenEvent[] = []
  readonly messages: { readonly text: string; readonly info: MessageInfo }[] = []
  readonly warnings: string[] = []
  readonly endpoint: Endpoint
  meta: Buffer
  isDead = false
  /** The application state for a push/pull. */
  shared = ''
  readonly merged: string[] = []
  accepts: (member: Member) => boolean = () => true
  acceptsMerge: (members: readonly Member[]) => boolean = () => true
  readonly #network: SimulatedNetwork
  /** Input and timers that are held during a stall. Input is delivered first. */
  #held: { arrivals: (() => void)[]; timers: (() => void)[] } | undefined
  /** Traffic that is held in both directions, while timers keep running. */
  #stuck: { packets: (() => void)[] } | undefined

  constructor(
    network: SimulatedNetwork,
    endpoint: Endpoint,
    settings: Settings,
    envelope: Envelope,
    meta = '',
  ) {
    this.#network = network
    this.endpoint = endpoint
    this.meta = Buffer.from(meta)
    this.core = new Core({
      settings,
      clock: {
        now: () => network.time.now,
        after: (delayMs, run) => this.#after(delayMs, run),
      },
      random: () => network.random.next(),
      network: {
        send: (packet, to) => this.whenFree(() => network.send(this, packet, to)),
        connect: (to, listener) => network.connect(this, to, listener),
        resolve: (host, done) => done(network.names.get(host) ?? []),
      },
      envelope,
      application: this.#application(),
      meta: this.meta,
      runId: network.random.bytes(6),
    })
  }

  get name(): string {
    return this.core.self.name
  }

  #application(): Application {
    const see = (what: SeenEvent['what'], { name }: Member, reason?: LeaveReason): void => {
      const event = { atMs: this.#network.time.now, what, name }
      this.events.push(reason === undefined ? event : { ...event, reason })
    }
    return {
      ackPayload: () => Buffer.alloc(0),
      localState: () => Buffer.from(this.shared),
      mergeState: (bytes) => this.merged.push(bytes.toString()),
      accepts: (member) => this.accepts(member),
      acceptsMerge: (members) => this.acceptsMerge(members),
      onJoin: (member) => see('join', member),
      onLeave: (member, reason) => see('leave', member, reason),
      onUpdate: (member) => see('update', member),
      onConflict: (member) => see('conflict', member),
      onHealth: () => {},
      onPing: () => {},
      onMessage: (bytes, info) => this.messages.push({ text: bytes.toString(), info }),
      onWarning: (code, text) => this.warnings.push(`${code} ${text}`),
    }
  }

  #after(delayMs: number, run: () => void): Timer {
    let isCancelled = false
    const fire = (): void => {
      if (isCancelled || this.isDead) return
      if (this.#held === undefined) run()
      else this.#held.timers.push(fire)
    }
    const cancel = this.#network.time.after(delayMs, fire)
    return {
      cancel: () => {
        isCancelled = true
        cancel()
      },
    }
  }

  /** Delivers input, after the stall if there is one. */
  arrive(run: () => void): void {
    if (this.isDead) return
    if (this.#held === undefined) this.whenFree(run)
    else this.#held.arrivals.push(run)
  }

  whenFree(run: () => void): void {
    if (this.isDead) return
    if (this.#stuck === undefined) run()
    else if (this.#stuck.packets.length < 10_000) this.#stuck.packets.push(run)
  }

  receive(packet: Buffer, from: Endpoint): void {
    this.arrive(() => this.core.receivePacket(packet, from))
  }

  accept(stream: Stream, from: Endpoint): StreamListener {
    return this.core.accept(stream, from)
  }

  /**
   * Stalls like a stopped process or a blocked event loop.
   *
   * @param isDeaf whether input is lost meanwhile, as when the socket buffer overflows
   */
  stall(forMs: number, isDeaf = false): void {
    if (this.#held !== undefined) return
    const held = { arrivals: [] as (() => void)[], timers: [] as (() => void)[] }
    this.#held = held
    this.#network.time.after(forMs, () => {
      this.#held = undefined
      for (const run of [...(isDeaf ? [] : held.arrivals), ...held.timers]) run()
    })
  }

  /** Holds back traffic in both directions, then releases it at once. */
  holdTraffic(forMs: number): void {
    if (this.#stuck !== undefined) return
    const { packets } = (this.#stuck = { packets: [] as (() => void)[] })
    this.#network.time.after(forMs, () => {
      this.#stuck = undefined
      for (const run of packets) run()
    })
  }

  kill(): void {
    this.isDead = true
    this.#network.remove(this)
  }

  /** The names of alive and suspected members in its table, including itself. */
  sees(): string[] {
    const there = [...this.core.members.all()].filter(({ isGone }) => !isGone)
    return there.map(({ name }) => name).toSorted()
  }

  count(what: SeenEvent['what']): number {
    return this.events.filter((event) => event.what === what).length
  }
}
