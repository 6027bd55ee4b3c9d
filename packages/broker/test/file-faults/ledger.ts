// What the clients of the workload were told, and the check of a broker against that.

import assert from 'node:assert/strict'

import { isRecordTopic } from '@tsq/protocol'

import type { ManualBroker } from '../support/manual-broker.ts'

export const CHANNEL = 'c'
export const SCHEDULE = 'nightly'
/** Longer than the workload's delays, except for a worker's postponement. */
export const DRAIN_MS = 3_600_000
/** On a disk that works, everything is on the device this long after it happened. */
export const SYNCED_MS = 5_000

/** A message that must be delivered, or be a dead letter. Its body is its name, a version and padding. */
interface Job {
  /** When its first version was acknowledged. */
  readonly sinceMs: number
  /** The latest acknowledged version. */
  version: number
}

export function bodyOf(name: string, version = 1): string {
  return `${name} ${version} `.padEnd(300, '.')
}

export function nameIn(body: string): string {
  return body.slice(0, body.indexOf(' '))
}

export class Ledger {
  readonly #pending = new Map<string, Job>()
  /** When each finished message was finished. */
  readonly #finished = new Map<string, number>()
  /** The messages that a worker has finished, postponed for long or rejected, and for which it got a confirmation. */
  readonly #confirmed = new Set<string>()

  copy(): Ledger {
    const copy = new Ledger()
    for (const [name, job] of this.#pending) copy.#pending.set(name, { ...job })
    for (const [name, atMs] of this.#finished) copy.#finished.set(name, atMs)
    for (const name of this.#confirmed) copy.#confirmed.add(name)
    return copy
  }

  acknowledged(name: string, version: number, atMs: number): void {
    if (this.#finished.has(name)) return
    this.#pending.set(name, { sinceMs: this.#pending.get(name)?.sinceMs ?? atMs, version })
  }

  isPending(name: string): boolean {
    return this.#pending.has(name)
  }

  /** The message has been reported as durable. */
  synced(name: string): void {
    this.#pending.set(name, { sinceMs: -Infinity, version: 1 })
  }

  finished(name: string, atMs: number): void {
    this.#pending.delete(name)
    this.#finished.set(name, atMs)
  }

  /** A worker has sent a response after which the message need not be delivered soon. */
  mayBeGone(name: string): void {
    this.#pending.delete(name)
  }

  confirmed(name: string): void {
    this.#confirmed.add(name)
  }

  get confirmedCount(): number {
    return this.#confirmed.size
  }

  /**
   * Delivers everything that a broker has, without finishing it, and compares that with the ledger.
   *
   * @param acknowledgedBeforeMs messages acknowledged before must be there. With Infinity, each in its latest
   *   version, and every confirmed response must hold too.
   * @param finishedBeforeMs messages finished before must not.
   */
  check(broker: ManualBroker, acknowledgedBeforeMs: number, finishedBeforeMs: number): void {
    const { versions, live } = deliverAll(broker)
    for (const name of acknowledgedBeforeMs === Infinity ? this.#confirmed : [])
      assert.ok(!live.has(name), `${name} runs again although its response was confirmed`)
    for (const [name, { sinceMs, version }] of this.#pending) {
      if (sinceMs >= acknowledgedBeforeMs) continue
      if (!versions.has(name)) throw new Error(`lost ${name}`)
      if (acknowledgedBeforeMs === Infinity)
        assert.ok(versions.get(name)! >= version, `lost version ${version} of ${name}`)
    }
    for (const [name, atMs] of this.#finished) {
      if (atMs < finishedBeforeMs) assert.ok(!versions.has(name), `${name} was finished long ago`)
    }
  }
}

/** The latest version of each message that a channel or its dead letters have, and the names of those that are not dead. */
function deliverAll(broker: ManualBroker): { versions: Map<string, number>; live: Set<string> } {
  const topics = broker.list().filter(({ name }) => !isRecordTopic(name))
  const consumers = topics.flatMap((topic) => {
    topic.setPaused(false)
    for (const one of topic.channels.values()) if (one.isPaused) topic.setChannelPaused(one, false)
    const channel = topic.name.endsWith('.dead') ? 'kept' : CHANNEL
    return broker.subscribe(topic.name, channel, { msgTimeoutMs: 10 * DRAIN_MS })
  })
  broker.run()
  broker.clock.stall(DRAIN_MS)
  broker.pass(SYNCED_MS)
  const versions = new Map<string, number>()
  for (const { body } of consumers.flatMap(({ deliveries }) => deliveries)) {
    const [name, version] = body.split(' ') as [string, string]
    versions.set(name, Math.max(versions.get(name) ?? 0, Number(version)))
  }
  const workers = consumers.filter((_, i) => !topics[i]!.name.endsWith('.dead'))
  const live = workers.flatMap(({ deliveries }) => deliveries.map(({ body }) => nameIn(body)))
  return { versions, live: new Set(live) }
}
