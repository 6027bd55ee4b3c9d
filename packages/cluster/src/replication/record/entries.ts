import { isValidName } from '@tsq/protocol'

import type { Entry, StreamRecord } from './record.ts'

interface Unfinished {
  /** The record in which it begins. */
  readonly begunIn: number
  readonly parts: Buffer[]
  bytes: number
}

/** An entry reassembled from its fragments. */
export interface CompleteEntry {
  /** May be one that this version does not know. */
  readonly kind: number
  readonly topic: number
  readonly body: Buffer
  /** The full length of the body, even if only its start was kept. */
  readonly bytes: number
  /** The number of the record in which it begins. */
  readonly begunIn: number
}

/**
 * Reassembles fragmented entries. An entry that is incomplete at the end of its term is dropped.
 *
 * If the first fragment was purged, the rest looks like a complete entry. Callers must therefore validate every body.
 */
export class EntryJoiner {
  readonly #unfinished = new Map<string, Unfinished>()
  readonly #prefixBytes: number
  #term = 0

  /** @param prefixBytes how much of the start of a fragmented entry to keep. */
  constructor(prefixBytes = Infinity) {
    this.#prefixBytes = prefixBytes
  }

  /** The first record with a fragment of an incomplete entry; Infinity if there is none. */
  get firstUnfinished(): number {
    let first = Infinity
    for (const { begunIn } of this.#unfinished.values()) first = Math.min(first, begunIn)
    return first
  }

  /** The entries that end in this record, in order. Unfragmented bodies share the record's buffer. */
  *take(number: number, record: StreamRecord): Iterable<CompleteEntry> {
    if (record.term !== this.#term) this.#unfinished.clear()
    this.#term = record.term
    for (const entry of record.entries) {
      const complete = this.#join(number, entry)
      if (complete !== undefined) yield complete
    }
  }

  #join(number: number, { kind, topic, body, isMore }: Entry): CompleteEntry | undefined {
    const key = `${kind} ${topic}`
    const begun = this.#unfinished.get(key)
    if (!isMore && begun === undefined) {
      return { kind, topic, body, bytes: body.length, begunIn: number }
    }
    const entry = begun ?? { begunIn: number, parts: [], bytes: 0 }
    // The record's buffer may be reused before the next fragment arrives.
    const missing = Math.max(this.#prefixBytes - entry.bytes, 0)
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

/** The prefix of the checkpoint in a channel entry: length(uint8) name. */
export function channelHead(name: string): Buffer {
  return Buffer.concat([Buffer.of(name.length), Buffer.from(name, 'latin1')])
}

/** The name in a channel entry; undefined if it is invalid, as in an entry whose first fragment was purged. */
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
