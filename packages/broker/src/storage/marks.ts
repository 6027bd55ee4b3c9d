/** Records that the message at `sequence` is the publish that `publisher` calls `id`. */
export interface Mark {
  readonly publisher: string
  readonly id: string
  readonly sequence: number
}

/**
 * Lets a publisher find out, after a crash or on a shard's next leader, whether its last message
 * was stored. A mark is saved with the topic's state before its message is appended, and is valid
 * only if the log contains the mark's sequence number. Each publisher has at most one mark.
 */
export class Marks {
  readonly #byPublisher = new Map<string, Mark>()

  get all(): Mark[] {
    return [...this.#byPublisher.values()]
  }

  has(publisher: string, id: string): boolean {
    return this.#byPublisher.get(publisher)?.id === id
  }

  add(mark: Mark): void {
    this.#byPublisher.set(mark.publisher, mark)
  }

  /** Removes a mark. Call it once the publisher has recorded the publish's outcome elsewhere. */
  forget(publisher: string, id: string): void {
    if (this.has(publisher, id)) this.#byPublisher.delete(publisher)
  }

  /**
   * Removes the marks of the messages `from`…`to` (exclusive), which were not stored.
   *
   * @returns whether a mark was removed, in which case the topic's state must be saved.
   */
  revoke(from: number, to: number): boolean {
    const revoked = this.all.filter(({ sequence }) => sequence >= from && sequence < to)
    for (const { publisher } of revoked) this.#byPublisher.delete(publisher)
    return revoked.length > 0
  }
}

export function isMark(value: unknown): boolean {
  const { publisher, id, sequence } = (value ?? {}) as Partial<Mark>
  return typeof publisher === 'string' && typeof id === 'string' && Number.isSafeInteger(sequence)
}
