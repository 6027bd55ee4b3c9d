import { formatEndpoint } from '../address.ts'
import type { Endpoint, Random } from '../environment.ts'
import { MemberRecord } from './member.ts'

const MAX_FORMER = 128

/** The member table, indexed by name and by address, with the probe order. */
export class Members {
  readonly #random: Random
  readonly #byName = new Map<string, MemberRecord>()
  readonly #byEndpoint = new Map<string, MemberRecord>()
  /**
   * Members that were removed from the table or moved, by old address, oldest first. The dead ones
   * may only be partitioned.
   */
  readonly #former = new Map<string, MemberRecord>()
  /** All but this node. */
  #others: MemberRecord[] = []
  #next = 0

  constructor(random: Random) {
    this.#random = random
  }

  /** Includes this node and dead members. Timeouts and retransmissions scale with it. */
  get size(): number {
    return this.#byName.size
  }

  get others(): readonly MemberRecord[] {
    return this.#others
  }

  get former(): Iterable<MemberRecord> {
    return this.#former.values()
  }

  /** Whether a member has this address, or is remembered to have had it. */
  hasKnown({ address, port }: Endpoint): boolean {
    const endpoint = formatEndpoint(address, port)
    return this.#byEndpoint.has(endpoint) || this.#former.has(endpoint)
  }

  all(): IterableIterator<MemberRecord> {
    return this.#byName.values()
  }

  get(name: string): MemberRecord | undefined {
    return this.#byName.get(name)
  }

  at({ address, port }: Endpoint): MemberRecord | undefined {
    return this.#byEndpoint.get(formatEndpoint(address, port))
  }

  addSelf(record: MemberRecord): void {
    this.#byName.set(record.name, record)
  }

  /** Inserts at a random position, so that members that join together are not probed together. */
  add(record: MemberRecord): void {
    this.#byName.set(record.name, record)
    this.#setEndpoint(record)
    const index = this.#randomIndex(this.#others.length + 1)
    const moved = this.#others[index]
    if (moved !== undefined) this.#others.push(moved)
    this.#others[index] = record
  }

  move(record: MemberRecord, addr: Buffer, address: string, port: number): void {
    this.#forgetEndpoint(record)
    // A seed's old address must stay known, or a rejoin would take it for a first contact and merge
    // unchecked.
    const former = new MemberRecord(record.toAlive(), record.address, record.changedAtMs)
    former.state = 'left'
    this.#rememberFormer(former)
    record.addr = addr
    record.address = address
    record.port = port
    this.#setEndpoint(record)
  }

  #setEndpoint(record: MemberRecord): void {
    const endpoint = formatEndpoint(record.address, record.port)
    this.#byEndpoint.set(endpoint, record)
    this.#former.delete(endpoint)
  }

  /**
   * The next member to probe. Each is probed once per round, and the order is shuffled between
   * rounds.
   *
   * @param isForgotten selects the members to remove between rounds
   */
  nextToProbe(isForgotten: (record: MemberRecord) => boolean): MemberRecord | undefined {
    for (let checked = 0; checked <= this.#others.length; checked++) {
      if (this.#next >= this.#others.length) this.#beginRound(isForgotten)
      const record = this.#others[this.#next++]
      if (record !== undefined && !record.isGone) return record
    }
    return undefined
  }

  #beginRound(isForgotten: (record: MemberRecord) => boolean): void {
    const forgotten = this.#others.filter(isForgotten)
    for (const record of forgotten) {
      this.#byName.delete(record.name)
      this.#forgetEndpoint(record)
      this.#rememberFormer(record)
    }
    if (forgotten.length > 0) {
      this.#others = this.#others.filter((record) => this.#byName.has(record.name))
    }
    this.#shuffle(this.#others, this.#others.length)
    this.#next = 0
  }

  #rememberFormer(record: MemberRecord): void {
    const endpoint = formatEndpoint(record.address, record.port)
    if (this.#byEndpoint.has(endpoint)) return
    this.#former.set(endpoint, record)
    if (this.#former.size <= MAX_FORMER) return
    // Evict members that left first: rejoin tries only the dead.
    const entries = [...this.#former]
    const [oldest] = entries.find(([, { state }]) => state === 'left') ?? entries[0]!
    this.#former.delete(oldest)
  }

  #forgetEndpoint(record: MemberRecord): void {
    const endpoint = formatEndpoint(record.address, record.port)
    // Another member may have the address by now.
    if (this.#byEndpoint.get(endpoint) === record) this.#byEndpoint.delete(endpoint)
  }

  /** Picks up to `count` random other members that match `fits`. */
  pick(count: number, fits: (record: MemberRecord) => boolean): MemberRecord[] {
    const all = this.#others
    if (all.length < 3 * count) {
      const shuffled = [...all]
      this.#shuffle(shuffled, shuffled.length)
      return shuffled.filter(fits).slice(0, count)
    }
    const picked: MemberRecord[] = []
    for (let draws = 3 * all.length; draws > 0 && picked.length < count; draws--) {
      const record = all[this.#randomIndex(all.length)]!
      if (!picked.includes(record) && fits(record)) picked.push(record)
    }
    return picked
  }

  #shuffle(records: MemberRecord[], count: number): void {
    for (let i = count - 1; i > 0; i--) {
      const other = this.#randomIndex(i + 1)
      const swapped = records[i]!
      records[i] = records[other]!
      records[other] = swapped
    }
  }

  #randomIndex(limit: number): number {
    return Math.floor(this.#random() * limit)
  }
}
