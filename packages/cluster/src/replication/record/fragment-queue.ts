import type { Draft, Mark } from './draft.ts'
import { ENTRY, type EntryKind } from './record.ts'

interface QueuedEntry {
  readonly kind: EntryKind
  readonly topic: number
  readonly body: Buffer
  readonly mark: Mark | undefined
  /** The number of the draft that must be sent first, because it may hold earlier entries of the topic. */
  readonly after: number
  readonly sinceMs: number
  sentBytes: number
  readonly waiting: (() => void)[]
}

function isBatch({ kind }: QueuedEntry): boolean {
  return kind === ENTRY.batch
}

/**
 * Queues entries that are too large for one fragment or arrive in a burst, and later entries of the same topic so that their
 * order is kept. Topics take turns, and each record carries at most one fragment of an entry.
 *
 * Batches may overtake a large checkpoint and the entries queued behind it, or publishers would wait for megabytes. Nothing else
 * is reordered. For example, a pause that overtook the creation of the first channel would take that channel's messages away.
 */
export class FragmentQueue {
  readonly #byTopic = new Map<number, QueuedEntry[]>()
  readonly #partBytes: number
  bytes = 0

  constructor(partBytes: number) {
    this.#partBytes = partBytes
  }

  get isEmpty(): boolean {
    return this.#byTopic.size === 0
  }

  /** When a topic's oldest batch was queued; undefined if it has none. */
  sinceMs(topic: number): number | undefined {
    return this.#byTopic.get(topic)?.find(isBatch)?.sinceMs
  }

  /** Whether a new entry must queue behind others of its topic. */
  postpones(kind: EntryKind, topic: number): boolean {
    const queue = this.#byTopic.get(topic)
    if (queue === undefined) return false
    return kind !== ENTRY.batch || !this.#isPassable(queue)
  }

  /** Copies the bytes. */
  add(
    kind: EntryKind,
    topic: number,
    parts: readonly Uint8Array[],
    mark: Mark | undefined,
    after: number,
    sinceMs = 0,
  ): void {
    const body = Buffer.concat(parts)
    const entry = { kind, topic, body, mark, after, sinceMs, sentBytes: 0, waiting: [] }
    this.bytes += entry.body.length
    const queue = this.#byTopic.get(topic)
    if (queue === undefined) this.#byTopic.set(topic, [entry])
    else queue.push(entry)
  }

  /** Calls back for each queued entry once it is acknowledged. Returns how many calls there will be. */
  whenAcked(notify: () => void): number {
    let calls = 0
    for (const queue of this.#byTopic.values()) {
      for (const entry of queue) entry.waiting.push(notify)
      calls += queue.length
    }
    return calls
  }

  /**
   * Adds a fragment of each topic to a record, while there is room.
   *
   * @param sent the number of the last draft that was sent.
   * @param topicBytes how much one topic may add.
   */
  fill(draft: Draft, sent: number, topicBytes = this.#partBytes): void {
    for (const [topic, queue] of Array.from(this.#byTopic)) {
      if (draft.record.room <= 0) return
      // Round robin: a topic that was served moves to the back.
      this.#byTopic.delete(topic)
      this.#sendSome(draft, sent, queue, topicBytes, () => queue[0])
      if (queue.length === 0) continue
      this.#byTopic.set(topic, queue)
      if (!this.#isLargeCheckpoint(queue[0]!)) continue
      this.#sendSome(draft, sent, queue, topicBytes, () => queue.find(isBatch))
    }
  }

  /** Moves entries into the record in the order that `next` returns them, up to `maxBytes`. */
  #sendSome(
    draft: Draft,
    sent: number,
    queue: QueuedEntry[],
    maxBytes: number,
    next: () => QueuedEntry | undefined,
  ): void {
    let budget = maxBytes
    for (let entry = next(); entry !== undefined; entry = next()) {
      const { room } = draft.record
      if (budget === 0 || room <= 0 || entry.after > sent) return
      const { kind, topic, body, mark, sentBytes } = entry
      const end = Math.min(body.length, sentBytes + Math.min(room, budget, this.#partBytes))
      const isMore = end < body.length
      draft.add(kind, topic, [body.subarray(sentBytes, end)], isMore, isMore ? undefined : mark)
      entry.sentBytes = end
      budget -= end - sentBytes
      this.bytes -= end - sentBytes
      if (isMore) return
      queue.splice(queue.indexOf(entry), 1)
      for (const notify of entry.waiting) draft.whenAcked(notify)
    }
  }

  /** Whether batches may overtake the whole queue. */
  #isPassable(queue: QueuedEntry[]): boolean {
    return this.#isLargeCheckpoint(queue[0]!) && queue.every(({ kind }) => kind !== ENTRY.batch)
  }

  #isLargeCheckpoint({ kind, body }: QueuedEntry): boolean {
    return (
      (kind === ENTRY.channel || kind === ENTRY.channelChanges) && body.length > this.#partBytes
    )
  }
}
