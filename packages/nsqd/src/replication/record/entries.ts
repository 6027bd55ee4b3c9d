import { isValidName } from '@tsq/protocol'

import type { Entry, HomeRecord } from './record.ts'

interface Unfinished {
  /** The record in which it begins. */
  readonly begunIn: number
  readonly parts: Buffer[]
  bytes: number
}

/** An entry as it was before it was cut. */
export interface WholeEntry {
  /** May be one that this version does not know. */
  readonly kind: number
  readonly topic: number
  readonly body: Buffer
  /** How long the body is, also where only its beginning was kept. */
  readonly bytes: number
  /** The number of the record in which it begins. */
  readonly begunIn: number
}

/**
 * Joins entries that were cut. One that was left unfinished when its term ended is dropped.
 *
 * Where the first part is missing, because its record was purged, the rest comes as if it were whole. So every body must be
 * checked by what it holds.
 */
export class EntryJoiner {
  readonly #unfinished = new Map<string, Unfinished>()
  readonly #keptBytes: number
  #term = 0

  /** @param keptBytes of an entry that was cut, this much of its beginning is kept. */
  constructor(keptBytes = Infinity) {
    this.#keptBytes = keptBytes
  }

  /** The first record with a part of an entry that is not whole yet; Infinity where there is none. */
  get firstUnfinished(): number {
    let first = Infinity
    for (const { begunIn } of this.#unfinished.values()) first = Math.min(first, begunIn)
    return first
  }

  /** The entries that end in this record, in order. Their bodies are lent, unless they had to be joined. */
  *take(number: number, record: HomeRecord): Iterable<WholeEntry> {
    if (record.term !== this.#term) this.#unfinished.clear()
    this.#term = record.term
    for (const entry of record.entries) {
      const whole = this.#join(number, entry)
      if (whole !== undefined) yield whole
    }
  }

  #join(number: number, { kind, topic, body, isMore }: Entry): WholeEntry | undefined {
    const key = `${kind} ${topic}`
    const begun = this.#unfinished.get(key)
    if (!isMore && begun === undefined) {
      return { kind, topic, body, bytes: body.length, begunIn: number }
    }
    const entry = begun ?? { begunIn: number, parts: [], bytes: 0 }
    // The record's bytes may be used again before the rest comes.
    const missing = Math.max(this.#keptBytes - entry.bytes, 0)
    entry.parts.push(Buffer.from(body.subarray(0, missing)))
    entry.bytes += body.length
    if (isMore) {
      this.#unfinished.set(key, entry)
      return undefined
    }
    this.#unfinished.delete(key)
    const { begunIn, parts, bytes } = entry
    return { kind, topic, body: Buffer.concat(parts), bytes, begunIn }
  }
}

/** What stands before the checkpoint in the entry of a channel: length(uint8) name. */
export function channelHead(name: string): Buffer {
  return Buffer.concat([Buffer.of(name.length), Buffer.from(name, 'latin1')])
}

/** The name in the entry of a channel; undefined where it is none, as in the rest of a cut one whose beginning was purged. */
export function channelNameIn(body: Buffer): string | undefined {
  const name = body.toString('latin1', 1, 1 + (body[0] ?? 0))
  return isValidName(name) ? name : undefined
}

/** Where the 24 bits of the channel's epoch are in a checkpoint. */
const CHECKPOINT_EPOCH_OFFSET = 12

/** The channel's epoch, from the first bytes of a checkpoint. It changes when the channel is recreated or moved by a seek. */
export function channelEpochIn(checkpoint: Buffer): number | undefined {
  const isLongEnough = checkpoint.length >= CHECKPOINT_EPOCH_OFFSET + 3
  return isLongEnough ? checkpoint.readUIntBE(CHECKPOINT_EPOCH_OFFSET, 3) : undefined
}
