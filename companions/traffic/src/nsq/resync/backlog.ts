// Events that were parsed from a guessed position, held until it is known which of them are real.
//
// A guess can begin inside a body that contains NSQ commands, and then run on into the real stream. So a confirmed
// guess proves only what follows the confirmation. Earlier events need evidence of their own:
//
// - Publishes are real if nsqd has answered at least as many, and no body on the connection contains a publish.
// - Frames are real from the message that the client finished, or the heartbeat that it answered.

export type Side = 'client' | 'nsqd'

/** For all connections together. */
const MAX_BYTES = 64 << 20
/** What an entry costs besides its body. */
const ENTRY_BYTES = 300
/** How long, in microseconds, events wait for more evidence once they could be released. */
const SETTLE_US = 1_000_000
/** Events without any evidence are dropped after this time. */
const MAX_AGE_US = 60_000_000

export interface BacklogMemory {
  bytes: number
}

export interface HeldEvent {
  readonly side: Side
  readonly kind: 'publish' | 'response' | 'delivery' | 'heartbeat' | 'other'
  /** Its offset in its side's stream. */
  readonly start: number
  readonly at: number
  /** Whether its side was not guessed. It is only held to keep the order. */
  readonly isSure: boolean
  readonly bodyBytes: number
  /** For a delivery, its position in the table of messages in flight. */
  readonly flight: number
  readonly emit: () => void
}

export class Backlog {
  /** Bodies on this connection contain commands, or it is not plain NSQ. */
  isSuspect = false
  readonly #memory: BacklogMemory
  #events: HeldEvent[] = []
  #publishes = 0
  #responses = 0
  /** 1 if the first publish follows skipped bytes directly: these end a command that is answered too. */
  #unseenCommands = 0
  /** The client's offset at nsqd's latest response. */
  #respondedAt = 0
  #isAnswered = false
  /** The index from which each side's events are proven; infinite without a confirmation. */
  #provenFrom: Record<Side, number> = { client: Infinity, nsqd: Infinity }

  constructor(memory: BacklogMemory) {
    this.#memory = memory
  }

  get hasPublishes(): boolean {
    return this.#publishes > 0
  }

  get isFull(): boolean {
    return this.#memory.bytes > MAX_BYTES
  }

  get endsWithHeartbeat(): boolean {
    return this.#events.findLast(({ side }) => side === 'nsqd')?.kind === 'heartbeat'
  }

  /** Whether the guess is confirmed, and waiting longer would prove no more events. */
  get isDecided(): boolean {
    return this.#isConfirmed && (this.#publishes === 0 || this.#isAnswered || this.isSuspect)
  }

  /** Whether the evidence is enough when no more can be expected. */
  get isLikely(): boolean {
    return this.#isConfirmed || this.#arePublishesReal
  }

  /**
   * Whether the evidence is enough when a hole in the stream cuts it short. Packet loss causes many
   * short guesses, so a guess that began inside a segment does not count.
   */
  get isLikelyBeforeHole(): boolean {
    return this.#isConfirmed || (this.#arePublishesReal && this.#unseenCommands === 0)
  }

  isDue(now: number): boolean {
    return this.#ageAt(now) >= SETTLE_US && this.isLikely
  }

  isExpired(now: number): boolean {
    return this.#ageAt(now) >= MAX_AGE_US
  }

  /** @param clientOffset how much of the client's stream was read @param lostAt where its decoding stopped */
  add(event: HeldEvent, clientOffset: number, lostAt: number): void {
    this.#events.push(event)
    this.#memory.bytes += ENTRY_BYTES + event.bodyBytes
    if (event.kind === 'publish' && ++this.#publishes === 1) {
      this.#unseenCommands = Number(event.start > Math.max(lostAt, this.#respondedAt))
    } else if (event.kind === 'response') this.countResponse(clientOffset)
  }

  countResponse(clientOffset: number): void {
    this.#respondedAt = clientOffset
    if (this.#publishes === 0) return
    this.#responses += 1
    this.#isAnswered ||= this.#responses >= this.#publishes + this.#unseenCommands
  }

  /** Both sides are guessed right from here on. @param isProof finds a frame that the client has referred to */
  confirm(isProof: (event: HeldEvent) => boolean = () => false): void {
    const { length } = this.#events
    const proof = this.#events.findLastIndex(isProof)
    this.#provenFrom = {
      client: Math.min(this.#provenFrom.client, length),
      nsqd: Math.min(this.#provenFrom.nsqd, proof === -1 ? length : proof),
    }
  }

  /** Empties the backlog, and returns the events that are real. */
  release(): HeldEvent[] {
    const events = this.#events
    const from = { ...this.#provenFrom }
    // Only the bodies of publishes can contain false commands, and only those of messages false frames.
    if (this.#publishes === 0) from.client = 0
    if (this.#arePublishesReal) {
      const first = events.findIndex(({ kind }) => kind === 'publish')
      from.client = Math.min(from.client, first)
      if (!events.some(({ kind }) => kind === 'delivery')) from.nsqd = 0
    }
    this.#keep(() => false)
    return events.filter(({ side, isSure }, index) => isSure || index >= from[side])
  }

  /** Drops the guessed events of a side, or of both. Returns those that were only waiting for them. */
  drop(side?: Side): HeldEvent[] {
    const sure = this.#events.filter(({ isSure }) => isSure)
    this.#keep((event) => !event.isSure && side !== undefined && event.side !== side)
    return sure
  }

  get #isConfirmed(): boolean {
    return this.#provenFrom.client !== Infinity
  }

  get #arePublishesReal(): boolean {
    return this.#isAnswered && !this.isSuspect
  }

  #ageAt(now: number): number {
    return now - (this.#events[0]?.at ?? now)
  }

  #keep(isKept: (event: HeldEvent) => boolean): void {
    for (const event of this.#events) {
      if (!isKept(event)) this.#memory.bytes -= ENTRY_BYTES + event.bodyBytes
    }
    this.#events = this.#events.filter(isKept)
    this.#publishes = this.#events.filter(({ kind }) => kind === 'publish').length
    this.#responses = 0
    this.#isAnswered = false
    this.#provenFrom = { client: Infinity, nsqd: Infinity }
  }
}
