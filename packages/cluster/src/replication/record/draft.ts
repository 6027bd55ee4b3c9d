import { type EntryKind, RecordBuffer } from './record.ts'

/** Notifies `replica` once its topic's messages below `end` are acknowledged. */
export interface Mark {
  readonly replica: Acknowledged
  end: number
}

export interface Acknowledged {
  acked(end: number): void
}

/** A record that is being filled, with the callbacks that await it. Drafts are reused. */
export class Draft {
  readonly record: RecordBuffer
  /** Bytes of all bodies. */
  bytes = 0
  readonly #marks: Mark[] = []
  #waiting: (() => void)[] = []

  constructor(recordBytes: number) {
    this.record = new RecordBuffer(recordBytes)
  }

  get isEmpty(): boolean {
    return this.record.isEmpty && this.#waiting.length === 0
  }

  add(
    kind: EntryKind,
    topic: number,
    parts: readonly Uint8Array[],
    isMore: boolean,
    mark: Mark | undefined,
  ): void {
    this.record.add(kind, topic, parts, isMore)
    for (const part of parts) this.bytes += part.length
    if (mark === undefined) return
    const last = this.#marks.at(-1)
    if (last?.replica === mark.replica) last.end = mark.end
    else this.#marks.push(mark)
  }

  /** Calls back once the record is acknowledged. */
  whenAcked(notify: () => void): void {
    this.#waiting.push(notify)
  }

  /** Notifies the waiters and resets the draft. */
  acked(): void {
    for (const { replica, end } of this.#marks) replica.acked(end)
    const waiting = this.#waiting
    this.clear()
    for (const notify of waiting) notify()
  }

  clear(): void {
    this.record.clear()
    this.bytes = 0
    this.#marks.length = 0
    this.#waiting = []
  }
}
