// The reference model: what was acknowledged to producers, consumers and operators, and so what the next owner must find.

import assert from 'node:assert/strict'

import type { ModelTopic, ModelTopics } from './topics.ts'

/** The history of an object that is created and deleted. Changes after the last acknowledged one may or may not be found. */
class Changes<T> {
  /** The states after each change; undefined where it was gone. */
  #states: (T | undefined)[] = [undefined]
  #acked = 0

  get now(): T | undefined {
    return this.#states.at(-1)
  }

  /** Returns a callback for the acknowledgement of the change. */
  change(state: T | undefined): () => void {
    this.#states.push(state)
    return this.state()
  }

  /** Returns a callback for the acknowledgement of the current state. */
  state(): () => void {
    const states = this.#states
    const at = states.length - 1
    return () => {
      if (states === this.#states) this.#acked = Math.max(this.#acked, at)
    }
  }

  /** The states that a new owner may find. */
  possible(): (T | undefined)[] {
    return this.#states.slice(this.#acked)
  }

  /** Continues from the state that a new owner found. */
  found(state: T | undefined): void {
    this.#states = [state]
    this.#acked = 0
  }
}

/** Pending and finished messages. */
class Account {
  pending = new Set<number>()
  /** Finished, or dropped by an operator. */
  settled = new Set<number>()
  /** Those whose finish was acknowledged. They must not be redelivered. */
  gone = new Set<number>()

  /** Returns a callback for the acknowledgement that these are finished. */
  settle(sequences: Iterable<number>): () => void {
    const { gone } = this
    const settled = [...sequences].filter((sequence) => this.pending.delete(sequence))
    for (const sequence of settled) this.settled.add(sequence)
    return () => settled.forEach((sequence) => gone.add(sequence))
  }

  /** Returns a callback for the acknowledgement of the current state. */
  state(): () => void {
    const { gone } = this
    const settled = [...this.settled]
    return () => settled.forEach((sequence) => gone.add(sequence))
  }

  /** Describes how the restored state differs from this one; undefined if it does not. */
  fault(acked: ReadonlySet<number>, isPending: (sequence: number) => boolean): string | undefined {
    for (const sequence of this.pending) {
      if (acked.has(sequence) && !isPending(sequence)) return `message ${sequence} is lost`
    }
    for (const sequence of this.gone) {
      if (isPending(sequence)) return `message ${sequence} comes back`
    }
    return undefined
  }

  /**
   * Continues from the restored state. Messages whose finish was not acknowledged may or may not be redelivered.
   *
   * @param isRead whether all of it was read from the stream.
   */
  found(
    published: Iterable<number>,
    isPending: (sequence: number) => boolean,
    isRead: boolean,
  ): void {
    this.pending = new Set([...this.pending].filter(isPending))
    this.settled = new Set([...published].filter((sequence) => !isPending(sequence)))
    this.gone = new Set(isRead ? this.settled : this.gone)
  }
}

/** A channel from its creation to its deletion. */
export class ExpectedChannel extends Account {
  /** The topic's backlog when the channel was created. */
  claimed: readonly number[] = []
}

export class ExpectedTopic {
  readonly channels = new Map<string, Changes<ExpectedChannel>>()
  readonly published = new Set<number>()
  readonly acked = new Set<number>()
  /** The number of settings changes. */
  readonly set = new Changes<number>()
  /** The backlog that the first channel will receive. */
  readonly held = new Account()

  channel(name: string): Changes<ExpectedChannel> {
    let changes = this.channels.get(name)
    if (changes === undefined) this.channels.set(name, (changes = new Changes<ExpectedChannel>()))
    return changes
  }

  /** Returns a callback for the acknowledgement of a channel's current state. */
  state(name: string): () => void {
    const changes = this.channel(name)
    const callbacks = [changes.state(), changes.now?.state()]
    return () => callbacks.forEach((each) => each?.())
  }

  /** The existing channels. */
  live(): ExpectedChannel[] {
    return [...this.channels.values()].flatMap(({ now }) => now ?? [])
  }

  publish(from: number, to: number): () => void {
    const live = this.live()
    const sequences = Array.from({ length: to - from }, (_, i) => from + i)
    for (const sequence of sequences) {
      this.published.add(sequence)
      for (const { pending } of live.length === 0 ? [this.held] : live) pending.add(sequence)
    }
    return () => sequences.forEach((sequence) => this.acked.add(sequence))
  }

  /** @param pending the new channel's backlog. */
  make(name: string, hasPending: (sequence: number) => boolean): () => void {
    const made = new ExpectedChannel()
    made.pending = new Set(this.published)
    made.found(this.published, hasPending, false)
    if (this.live().length === 0) {
      made.claimed = [...this.held.pending]
      this.held.pending.clear()
    }
    const callbacks = [this.channel(name).change(made), made.state()]
    return () => callbacks.forEach((each) => each())
  }

  /** An operator drops the messages `from`…`to` (exclusive), which no channel has received yet. */
  empty(from: number, to: number): () => void {
    const sequences = [...this.published].filter((it) => it >= from && it < to)
    const callbacks = [this.held, ...this.live()].map((account) => account.settle(sequences))
    return () => callbacks.forEach((each) => each())
  }

  /** An operator drops the messages of a channel below `to`. */
  emptyChannel(name: string, to: number): void {
    const { now } = this.channel(name)
    now!.settle([...now!.pending].filter((it) => it < to))
  }

  check(found: ModelTopic): void {
    const sets = this.set.possible()
    const isSet = sets.includes(found.set === 0 ? undefined : found.set)
    assert.ok(isSet, `topic ${found.epoch} is set as ${found.set}, not ${sets.join(' or ')}`)
    for (const name of new Set([...this.channels.keys(), ...found.channels])) {
      const changes = this.channel(name)
      const possible = changes.possible()
      if (found.channelsByName.has(name)) {
        const hasPending = (sequence: number): boolean => found.pendingFor(name, sequence)
        const faults = possible.map((it) => (it ? it.fault(this.acked, hasPending) : 'it is back'))
        const isFine = faults.includes(undefined)
        assert.ok(isFine, `channel ${name} of topic ${found.epoch}: ${faults.join(', ')}`)
        continue
      }
      assert.ok(possible.includes(undefined), `channel ${name} is missing`)
      // Its creation was not acknowledged, so the topic still holds its backlog.
      for (const sequence of changes.now?.claimed ?? []) {
        const isRequired = changes.now!.pending.has(sequence) && this.acked.has(sequence)
        assert.ok(
          !isRequired || found.hasPending(sequence, sequence + 1),
          `no channel gets ${sequence}`,
        )
      }
    }
    const isPending = (sequence: number): boolean => found.hasPending(sequence, sequence + 1)
    assert.equal(this.held.fault(this.acked, isPending), undefined)
  }

  /** @param isRead whether it was read from the stream, so that all of it is acknowledged. */
  found(found: ModelTopic, isRead: boolean): void {
    // The sequence numbers of unacknowledged messages are reused.
    for (const it of this.published) if (it >= found.end) this.published.delete(it)
    for (const [name, changes] of this.channels) {
      const hasPending = (sequence: number): boolean => found.pendingFor(name, sequence)
      const same = changes
        .possible()
        .findLast((it) => it !== undefined && it.fault(this.acked, hasPending) === undefined)
      const state = found.channelsByName.has(name) ? same : undefined
      state?.found(this.published, hasPending, isRead)
      if (isRead) changes.found(state)
    }
    this.held.found(this.published, (it) => found.hasPending(it, it + 1), isRead)
    if (found.channelsByName.size > 0) this.held.pending.clear()
    if (!isRead) return
    this.set.found(found.set === 0 ? undefined : found.set)
    for (const sequence of found.log.keys()) this.acked.add(sequence)
  }
}

export class Model {
  readonly topics = new Map<number, Changes<ExpectedTopic>>()

  make(epoch: number): () => void {
    const changes = new Changes<ExpectedTopic>()
    this.topics.set(epoch, changes)
    return changes.change(new ExpectedTopic())
  }

  topic(epoch: number): ExpectedTopic {
    return this.topics.get(epoch)!.now!
  }

  /** A consumer finished a message. @param isKnown whether the current owner delivered it. */
  finish(epoch: number, name: string, sequence: number, isKnown: boolean): void {
    for (const topic of this.topics.get(epoch)?.possible() ?? []) {
      for (const channel of topic?.channel(name).possible() ?? []) {
        if (isKnown) channel?.settle([sequence])
        else channel?.pending.delete(sequence)
      }
    }
  }

  /** Checks a restored or reopened state against what was acknowledged. */
  check(found: ModelTopics): void {
    for (const [epoch, changes] of this.topics) {
      const topic = found.find(epoch)
      const possible = changes.possible()
      if (topic === undefined) {
        assert.ok(possible.includes(undefined), `topic ${epoch} is missing`)
      } else {
        const model = possible.find((it) => it !== undefined)
        assert.ok(model, `topic ${epoch} comes back`)
        model.check(topic)
      }
    }
  }

  /** Continues from the state that a new owner found. */
  found(found: ModelTopics, isRead: boolean): void {
    for (const [epoch, changes] of this.topics) {
      const topic = found.find(epoch)
      const model = changes.possible().find((it) => it !== undefined)
      if (topic !== undefined) model!.found(topic, isRead)
      if (isRead) changes.found(topic && model)
    }
  }

  /** Returns a callback for the acknowledgement of the topic's creation. */
  state(epoch: number): () => void {
    return this.topics.get(epoch)!.state()
  }

  /** Marks the current state as acknowledged. */
  settled(): void {
    for (const [epoch, topic] of this.topics) {
      this.state(epoch)()
      topic.now?.set.state()()
      for (const name of topic.now?.channels.keys() ?? []) topic.now!.state(name)()
    }
  }
}
