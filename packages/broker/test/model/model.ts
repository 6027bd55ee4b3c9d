// What a topic and its channels should do, as simply as possible: maps of messages, without a log.

import assert from 'node:assert/strict'

import type { ResponseOutcome } from '../../src/window/outcomes.ts'
import type { ChannelStats } from '../../src/channel/stats/stats.ts'

export interface ModelMessage {
  /** Its position among all messages published, from 1 on. Also its sequence number. */
  readonly number: number
  state: 'waiting' | 'deferred' | 'in flight'
  /** Never delivered and not deferred. Such messages are delivered in order. */
  isFresh: boolean
  attempts: number
  due: number
  owner: number
  deliveredAt: number
  deadline: number
}

export interface ModelSettings {
  readonly ackAfter: 'memory' | 'write' | 'fsync'
  readonly maxMsgTimeoutMs: number
  readonly memQueueSize: number
}

export class ModelChannel {
  readonly name: string
  readonly isEphemeral: boolean
  isPaused = false
  /** All pending messages. Finished and dropped ones are removed. */
  readonly messages = new Map<number, ModelMessage>()
  newestFresh = 0
  messageCount = 0
  deliveryCount = 0
  finishCount = 0
  requeueCount = 0
  timeoutCount = 0
  abandonedCount = 0
  droppedCount = 0
  cancelledCount = 0
  emptiedCount = 0

  constructor(name: string) {
    this.name = name
    this.isEphemeral = name.endsWith('#ephemeral')
  }

  count(state: ModelMessage['state']): number {
    let count = 0
    for (const message of this.messages.values()) if (message.state === state) count += 1
    return count
  }

  heldBy(owner: number): ModelMessage[] {
    return [...this.messages.values()].filter(
      (message) => message.state === 'in flight' && message.owner === owner,
    )
  }

  /** Checks and records a delivery. */
  delivered(number: number, attempts: number, owner: number, now: number, timeout: number): void {
    const message = this.messages.get(number)
    assert.ok(message !== undefined, `${number} was delivered, but is not pending in ${this.name}`)
    assert.equal(message.state, 'waiting', `${number} was delivered while ${message.state}`)
    assert.equal(attempts, message.attempts + 1, `attempts of ${number}`)
    if (message.isFresh) {
      assert.ok(number > this.newestFresh, `${number} came after ${this.newestFresh}`)
      this.newestFresh = number
    }
    this.deliveryCount += 1
    message.isFresh = false
    message.state = 'in flight'
    message.attempts = attempts
    message.owner = owner
    message.deliveredAt = now
    message.deadline = now + timeout
  }

  /** The expected outcome of a response from `owner`. */
  outcomeFor(number: number, owner: number): ResponseOutcome {
    const message = this.messages.get(number)
    if (message?.state !== 'in flight') return 'not in flight'
    return message.owner === owner ? 'done' : 'not owned'
  }

  finished(number: number): void {
    this.messages.delete(number)
    this.finishCount += 1
  }

  tick(now: number): void {
    for (const message of this.messages.values()) {
      if (message.state === 'in flight' && message.deadline <= now) {
        message.state = 'waiting'
        this.timeoutCount += 1
      } else if (message.state === 'deferred' && message.due <= now) {
        message.state = 'waiting'
      }
    }
  }

  unsubscribed(owner: number, timeout: number): void {
    for (const message of this.heldBy(owner)) {
      message.state = message.attempts === 1 ? 'waiting' : 'deferred'
      message.due = message.deadline + (message.attempts === 4 ? timeout : 0)
      this.abandonedCount += 1
    }
  }

  empty(): void {
    this.droppedCount += this.messages.size
    this.emptiedCount += this.messages.size
    this.messages.clear()
  }

  reopen(now: number): void {
    for (const message of this.messages.values()) {
      if (message.state === 'in flight') message.state = 'waiting'
      if (message.state === 'deferred' && message.due <= now) message.state = 'waiting'
    }
    this.messageCount = 0
    this.deliveryCount = 0
    this.finishCount = 0
    this.requeueCount = 0
    this.timeoutCount = 0
    this.abandonedCount = 0
    this.droppedCount = 0
    this.cancelledCount = 0
    this.emptiedCount = 0
  }

  assertStats(stats: ChannelStats): void {
    // The model does not track consumer locality.
    const { backendDepth, globalCount, zoneLocalCount, regionLocalCount, ...counts } = stats
    assert.equal(zoneLocalCount + regionLocalCount, 0)
    assert.ok(globalCount <= this.deliveryCount, 'only deliveries are counted by locality')
    assert.ok(backendDepth <= stats.depth)
    assert.deepEqual(
      counts,
      {
        depth: this.count('waiting'),
        inFlightCount: this.count('in flight'),
        deferredCount: this.count('deferred'),
        messageCount: this.messageCount,
        finishCount: this.finishCount,
        requeueCount: this.requeueCount,
        timeoutCount: this.timeoutCount,
        abandonedCount: this.abandonedCount,
        droppedCount: this.droppedCount,
        cancelledCount: this.cancelledCount,
        emptiedCount: this.emptiedCount,
        sampledCount: 0,
        unreadableCount: 0,
        deadCount: 0,
        expiredCount: 0,
        heldCount: 0,
        leasedCount: 0,
        missingKeyCount: 0,
        filteredCount: 0,
        givenUpCount: 0,
      },
      `stats of ${this.name}`,
    )
  }
}

interface Published {
  readonly number: number
  /** 0 if it is not deferred. */
  readonly due: number
  /** The only channel that gets it; undefined if all do. */
  readonly only: string | undefined
}

export class Model {
  readonly settings: ModelSettings
  readonly channels = new Map<string, ModelChannel>()
  now = 0
  published = 0
  /** The numbers of messages with headers. */
  readonly withHeaders = new Set<number>()
  isPaused = false
  /** Not committed yet. */
  #pending: Published[] = []
  /** Committed while the topic was paused. */
  #held: Published[] = []
  /** The messages that all channels must deliver in log order. */
  #released: number[] = []

  constructor(settings: ModelSettings) {
    this.settings = settings
  }

  get heldCount(): number {
    return this.#held.length
  }

  publish(delayMs: number, only?: string): number {
    this.published += 1
    this.#pending.push({ number: this.published, due: delayMs > 0 ? this.now + delayMs : 0, only })
    return this.published
  }

  /** Removes a committed message from the queue in which it waits. */
  cancel(number: number): void {
    this.#held = this.#held.filter((message) => message.number !== number)
    this.#released = this.#released.filter((other) => other !== number)
    for (const channel of this.channels.values()) {
      const message = channel.messages.get(number)
      if (message === undefined || message.state === 'in flight') continue
      channel.messages.delete(number)
      channel.droppedCount += 1
      channel.cancelledCount += 1
    }
  }

  isCommitted(number: number): boolean {
    return number <= this.published - this.#pending.length
  }

  commit(): void {
    if (this.isPaused) this.#held.push(...this.#pending)
    else this.#release(this.#pending)
    this.#pending = []
  }

  #release(all: readonly Published[]): void {
    for (const { number, due, only } of all) {
      for (const channel of this.channels.values()) {
        if (only !== undefined && only !== channel.name) continue
        channel.messageCount += 1
        channel.messages.set(number, {
          number,
          state: due > 0 ? 'deferred' : 'waiting',
          isFresh: due === 0 && only === undefined,
          attempts: 0,
          due,
          owner: 0,
          deliveredAt: 0,
          deadline: 0,
        })
      }
      if (due === 0 && only === undefined) this.#released.push(number)
    }
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    if (isPaused) return
    this.#release(this.#held)
    this.#held = []
  }

  empty(): void {
    this.#held = []
  }

  channel(name: string): ModelChannel {
    let channel = this.channels.get(name)
    if (channel === undefined) {
      channel = new ModelChannel(name)
      this.channels.set(name, channel)
    }
    return channel
  }

  /** An ephemeral channel keeps only the newest of the messages that it has not delivered. */
  dropLag(): void {
    const oldest = this.#released.at(-this.settings.memQueueSize) ?? 0
    for (const channel of this.channels.values()) {
      if (!channel.isEphemeral) continue
      for (const { number, isFresh } of channel.messages.values()) {
        if (!isFresh || number >= oldest) continue
        channel.messages.delete(number)
        channel.droppedCount += 1
      }
    }
  }

  reopen(): void {
    for (const channel of this.channels.values()) {
      if (channel.isEphemeral) this.channels.delete(channel.name)
      else channel.reopen(this.now)
    }
  }
}
