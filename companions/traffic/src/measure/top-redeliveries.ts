import type { NsqEvent } from '../nsq/event.ts'

const MAX_ENTRIES = 10

export interface Attempts {
  readonly id: string
  readonly topic: string
  readonly channel: string
  readonly attempts: number
}

/** The most redelivered messages, which may be poison messages. */
export class TopRedeliveries {
  #worst: Attempts[] = []
  /** The attempts needed to enter the list. */
  #minAttempts = 2

  add(event: NsqEvent): void {
    if (event.attempts < this.#minAttempts) return
    const { idText: id, topic, channel, attempts } = event
    const others = this.#worst.filter((one) => one.id !== id || one.channel !== channel)
    const worst = [...others, { id, topic, channel, attempts }]
    this.#worst = worst.toSorted((a, b) => b.attempts - a.attempts).slice(0, MAX_ENTRIES)
    if (this.#worst.length === MAX_ENTRIES) this.#minAttempts = this.#worst.at(-1)!.attempts + 1
  }

  get list(): readonly Attempts[] {
    return this.#worst
  }
}
