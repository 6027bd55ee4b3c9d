// Ids are UUIDs of version 8, in the order of time:
//
//   id => time(60 bits, in 100 ns since 1970)  rest(62 bits)
//
// The rest is the hash of the activity's foreign id, so that the same pair of time and foreign id always makes the same id:
// adding it again, or delivering it again, changes nothing.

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

/** The id of an activity. Without a foreign id it is a new one each time. */
export function activityId(micros: number, foreignId: string | undefined): string {
  const rest =
    foreignId === undefined ? randomBytes(8) : createHash('sha256').update(foreignId).digest()
  return format(BigInt(micros) * TICKS_PER_MICRO, rest)
}

const ID = /^[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}$/

/** Whether `text` is a UUID as we write them: in lower case, so that texts are in the order of time. */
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
 * Says when a command was given. Of two commands about the same thing the later one counts, in whatever order they
 * arrive. Stamps look like ids: no two are equal, and those of one writer are in the order in which it made them.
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
