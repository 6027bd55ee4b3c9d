// Judges a topic by what its clients saw. It knows nothing of nodes, partitions or faults.

import type { ClientEvent } from './history.ts'

const EXAMPLES = 5

/** Each entry describes one violation. */
export interface Violations {
  /** Acknowledged, and never delivered on some channel. One entry per message. */
  readonly lost: readonly string[]
  /** Delivered under more than one message id. One entry per message. */
  readonly storedTwice: readonly string[]
  /**
   * First delivered before the channel had finished a message of the same key that was acknowledged before this one
   * was sent. One entry per message and channel.
   */
  readonly outOfOrder: readonly string[]
  /** Delivered while a handler of its key was running on that channel, both during planned changes. One entry per delivery. */
  readonly overlapping: readonly string[]
  /** Delivered, but never sent. */
  readonly unexpected: readonly string[]
}

export interface Verdict {
  readonly acknowledged: number
  /** Publishes of an id that had been sent before. */
  readonly resent: number
  readonly failedPublishes: number
  /** Deliveries of an id that the channel had received before, which at-least-once delivery allows. */
  readonly redelivered: number
  readonly violations: Violations
}

type Delivered = Extract<ClientEvent, { type: 'delivered' }>

interface Message {
  readonly id: string
  readonly key: string
  /** How many messages of its key were acknowledged when it was first sent. */
  readonly predecessors: number
  readonly messageIds: Set<string>
  /** The channels that have received it, and those that have finished it. */
  readonly delivered: Set<string>
  readonly finished: Set<string>
  isAcknowledged: boolean
}

/** @param history must extend to the point where the channels were drained. */
export function check(history: readonly ClientEvent[], channels: readonly string[]): Verdict {
  const checker = new Checker(history)
  for (const event of history) checker.apply(event)
  return checker.verdict(channels)
}

export function countViolations({ violations }: Verdict): Record<keyof Violations, number> {
  const { lost, storedTwice, outOfOrder, overlapping, unexpected } = violations
  return {
    lost: lost.length,
    storedTwice: storedTwice.length,
    outOfOrder: outOfOrder.length,
    overlapping: overlapping.length,
    unexpected: unexpected.length,
  }
}

/** The first few violations of each kind; empty if there is none. */
export function describeViolations({ violations }: Verdict): string[] {
  const { lost, storedTwice, outOfOrder, overlapping, unexpected } = violations
  return [lost, storedTwice, outOfOrder, overlapping, unexpected].flatMap((all) =>
    all.slice(0, EXAMPLES),
  )
}

class Checker {
  readonly #messages = new Map<string, Message>()
  /** By key, in the order of acknowledgement. */
  readonly #acknowledged = new Map<string, Message[]>()
  /** By channel and key: how many of the key's acknowledged messages are finished or lost, without a gap. */
  readonly #settled = new Map<string, number>()
  /** Every channel and id that the whole history delivers. */
  readonly #everDelivered = new Set<string>()
  readonly #outOfOrder: string[] = []
  /** By channel and key: the deliveries that are not finished. */
  readonly #running = new Map<string, Delivered[]>()
  readonly #overlapping: string[] = []
  readonly #unexpected = new Set<string>()
  #resent = 0
  #failedPublishes = 0
  #redelivered = 0

  constructor(history: readonly ClientEvent[]) {
    for (const event of history) {
      if (event.type === 'delivered') this.#everDelivered.add(pair(event.channel, event.id))
    }
  }

  apply(event: ClientEvent): void {
    const message = this.#messages.get(event.id)
    switch (event.type) {
      case 'sent':
        if (message === undefined) this.#add(event.id, event.key)
        else this.#resent++
        break
      case 'acknowledged':
        if (message === undefined) throw new Error(`invalid history: ${event.id} was never sent`)
        if (!message.isAcknowledged) this.#acknowledgedOf(message.key).push(message)
        message.isAcknowledged = true
        break
      case 'failed':
        this.#failedPublishes++
        break
      case 'delivered':
        if (message === undefined) this.#unexpected.add(`${event.id} was delivered but never sent`)
        else this.#deliver(message, event)
        break
      case 'finished':
        if (message !== undefined) this.#finish(message, event.channel)
        break
    }
  }

  verdict(channels: readonly string[]): Verdict {
    const messages = [...this.#messages.values()]
    const acknowledged = messages.filter(({ isAcknowledged }) => isAcknowledged)
    const lost = acknowledged.flatMap(({ id, delivered }) => {
      const missing = channels.filter((channel) => !delivered.has(channel))
      return missing.length === 0 ? [] : [`${id} was never delivered on ${missing.join(', ')}`]
    })
    const storedTwice = messages
      .filter(({ messageIds }) => messageIds.size > 1)
      .map(({ id, messageIds }) => `${id} was stored as ${[...messageIds].join(' and ')}`)
    return {
      acknowledged: acknowledged.length,
      resent: this.#resent,
      failedPublishes: this.#failedPublishes,
      redelivered: this.#redelivered,
      violations: {
        lost,
        storedTwice,
        outOfOrder: this.#outOfOrder,
        overlapping: this.#overlapping,
        unexpected: [...this.#unexpected],
      },
    }
  }

  #add(id: string, key: string): void {
    this.#messages.set(id, {
      id,
      key,
      predecessors: this.#acknowledgedOf(key).length,
      messageIds: new Set(),
      delivered: new Set(),
      finished: new Set(),
      isAcknowledged: false,
    })
  }

  #acknowledgedOf(key: string): Message[] {
    const found = this.#acknowledged.get(key) ?? []
    this.#acknowledged.set(key, found)
    return found
  }

  #finish({ id, key, finished }: Message, channel: string): void {
    finished.add(channel)
    const running = this.#running.get(pair(channel, key)) ?? []
    const at = running.findIndex((one) => one.id === id)
    if (at !== -1) running.splice(at, 1)
  }

  #startHandler(key: string, event: Delivered): void {
    const { id, channel, isPlanned = false } = event
    const running = this.#running.get(pair(channel, key)) ?? []
    const other = running.find((one) => one.isPlanned === true)
    if (isPlanned && other !== undefined) {
      this.#overlapping.push(
        `${id} was delivered on ${channel} while ${other.id} was being handled`,
      )
    }
    this.#running.set(pair(channel, key), [...running, event])
  }

  #deliver(message: Message, event: Delivered): void {
    const { channel, messageId } = event
    this.#startHandler(message.key, event)
    message.messageIds.add(messageId)
    if (message.delivered.has(channel)) {
      this.#redelivered++
      return
    }
    message.delivered.add(channel)
    const overtaken = this.#firstUnfinishedPredecessor(message, channel)
    if (overtaken === undefined) return
    const step = overtaken.delivered.has(channel) ? 'finished' : 'delivered'
    this.#outOfOrder.push(
      `${message.id} was delivered on ${channel} before ${overtaken.id} was ${step}`,
    )
  }

  /** Skips lost messages, so that one loss does not put the rest of its key out of order. */
  #firstUnfinishedPredecessor(
    { key, predecessors }: Message,
    channel: string,
  ): Message | undefined {
    const acknowledged = this.#acknowledgedOf(key)
    let settled = this.#settled.get(pair(channel, key)) ?? 0
    for (; settled < predecessors; settled++) {
      const { id, finished } = acknowledged[settled]!
      if (!finished.has(channel) && this.#everDelivered.has(pair(channel, id))) break
    }
    this.#settled.set(pair(channel, key), settled)
    return settled < predecessors ? acknowledged[settled] : undefined
  }
}

/** Channel names contain no space. */
function pair(channel: string, name: string): string {
  return `${channel} ${name}`
}
