// Hot: every publish waits here for its response.

import type { CommandName } from '../command-names.ts'

const FIRST_CAPACITY = 4
const MAX_CAPACITY = 1 << 20

/** A ring buffer of one connection's commands that await a response. nsqd responds in order. */
export class PendingCommands {
  size = 0
  /** Columns, by the position that `push` and `shift` return. */
  command: CommandName[] = []
  topic: string[] = []
  sentAt = new Float64Array(0)
  count = new Uint32Array(0)
  bytes = new Float64Array(0)
  tag = new Float64Array(0)
  #first = 0

  /** Returns its position; -1 where there are too many. */
  push(command: CommandName, topic: string, sentAt: number): number {
    const capacity = this.sentAt.length
    if (this.size === capacity && !this.#grow()) return -1
    const position = (this.#first + this.size) & (this.sentAt.length - 1)
    this.size += 1
    this.command[position] = command
    this.topic[position] = topic
    this.sentAt[position] = sentAt
    this.count[position] = 0
    this.bytes[position] = 0
    this.tag[position] = 0
    return position
  }

  /** Removes the oldest and returns its position, or -1. Its cells stay valid until the next `push`. */
  shift(): number {
    if (this.size === 0) return -1
    const position = this.#first
    this.#first = (position + 1) & (this.sentAt.length - 1)
    this.size -= 1
    return position
  }

  clear(): void {
    this.size = 0
  }

  #grow(): boolean {
    const before = this.sentAt.length
    const capacity = before === 0 ? FIRST_CAPACITY : 2 * before
    if (capacity > MAX_CAPACITY) return false
    const order = Array.from(
      { length: this.size },
      (_, index) => (this.#first + index) & (before - 1),
    )
    this.command = order.map((position) => this.command[position]!)
    this.topic = order.map((position) => this.topic[position]!)
    this.sentAt = moved(this.sentAt, order, new Float64Array(capacity))
    this.count = moved(this.count, order, new Uint32Array(capacity))
    this.bytes = moved(this.bytes, order, new Float64Array(capacity))
    this.tag = moved(this.tag, order, new Float64Array(capacity))
    this.#first = 0
    return true
  }
}

function moved<T extends Float64Array | Uint32Array>(
  old: T,
  order: readonly number[],
  target: T,
): T {
  for (const [index, position] of order.entries()) target[index] = old[position]!
  return target
}
