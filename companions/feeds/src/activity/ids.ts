// Ids are version 8 UUIDs that sort by time:
//
//   id => time(60 bits, in 100 ns since 1970)  rest(62 bits)
//
// The rest is a hash of the activity's foreign id. The same time and foreign id always give the same id, which makes
// retries and redeliveries idempotent.

import { createHash, randomBytes } from 'node:crypto'

const TICKS_PER_MICRO = 10n
/** A stamp further ahead than this comes from a broken clock, and must not advance ours. */
const MAX_SKEW_MS = 60_000

function format(ticks: bigint, rest: Buffer): string {
  const time = ticks.toString(16).padStart(15, '0')
  const variant = ((rest[0]! & 0x3f) | 0x80).toString(16)
  const tail = variant + rest.toString('hex', 1, 8)
  return `${time.slice(0, 8)}-${time.slice(8, 12)}-8${time.slice(12)}-${tail.slice(0, 4)}-${tail.slice(4)}`
}

/** Without a foreign id, the part after the time is random. */
export function activityId(micros: number, foreignId: string | undefined): string {
  const rest =
    foreignId === undefined ? randomBytes(8) : createHash('sha256').update(foreignId).digest()
  return format(BigInt(micros) * TICKS_PER_MICRO, rest)
}

/** How the id of every activity with this foreign id ends. */
export function idSuffixOf(foreignId: string): string {
  return activityId(0, foreignId).split('-').slice(-2).join('-')
}

const ID = /^[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}$/

/** Whether `text` is a UUID in lower case, which ids must be to sort by time. */
export function isId(text: string): boolean {
  return ID.test(text)
}

/** The time in an id or a stamp, in microseconds. */
export function timeOfId(id: string): number {
  return Number(ticksOf(id) / TICKS_PER_MICRO)
}

function ticksOf(id: string): bigint {
  return BigInt(`0x${id.slice(0, 8)}${id.slice(9, 13)}${id.slice(15, 18)}`)
}

/** A stamp just after the given one. */
export function stampAfter(stamp: string): string {
  return format(ticksOf(stamp) + 1n, Buffer.alloc(8))
}

/**
 * Generates the timestamps that order commands. Of two commands about the same thing the later stamp wins, in whatever
 * order they arrive. Stamps have the format of ids, are unique, and increase monotonically within one instance.
 */
export class Stamps {
  readonly #nowMs: () => number
  readonly #writer = randomBytes(8)
  readonly #suffix = format(0n, this.#writer).slice(-17)
  #lastTicks = 0n

  constructor(nowMs: () => number = Date.now) {
    this.#nowMs = nowMs
  }

  /** Each stamp has a microsecond of its own, so the times derived from stamps differ too. */
  next(): string {
    const now = BigInt(Math.floor(this.#nowMs() * 1_000)) * TICKS_PER_MICRO
    const following = this.#lastTicks + TICKS_PER_MICRO
    this.#lastTicks = now > following ? now : following
    return format(this.#lastTicks, this.#writer)
  }

  /** Makes later stamps sort after one from another process, whose clock may be ahead. */
  observe(stamp: string): void {
    const ticks = ticksOf(stamp)
    if (ticks <= this.#lastTicks) return
    if (timeOfId(stamp) / 1_000 <= this.#nowMs() + MAX_SKEW_MS) this.#lastTicks = ticks
  }

  /** Whether this instance made the stamp. */
  isOwn(stamp: string): boolean {
    return stamp.endsWith(this.#suffix)
  }
}
