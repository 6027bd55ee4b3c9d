import assert from 'node:assert/strict'

import { DeliveryChecker } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import { type Send, Writer } from './writer.ts'

export const WAIT_MS = 120_000
const EXAMPLES = 5

/** The writers of one topic or queue, and what became of their messages. */
export class Workload implements AsyncDisposable {
  readonly name: string
  readonly checker: DeliveryChecker<string>
  /** By the name of the node whose log got their first messages. */
  readonly #writers = new Map<string, Writer[]>()
  readonly #channels: readonly string[]
  readonly #isOrdered: boolean

  constructor(name: string, channels: readonly string[], isOrdered: boolean) {
    this.name = name
    this.checker = new DeliveryChecker(channels)
    this.#channels = channels
    this.#isOrdered = isOrdered
  }

  get writers(): Writer[] {
    return [...this.#writers.values()].flat()
  }

  /** Starts a log's writers, or lets them go on elsewhere. */
  write(log: string, keys: readonly string[], send: Send): void {
    const create = (): Writer[] =>
      keys.map((key) => new Writer(`${log}-${key}`, this.checker, this.#isOrdered))
    for (const writer of this.#writers.getOrInsertComputed(log, create)) writer.start(send)
  }

  async stop(log?: string): Promise<void> {
    const writers = log === undefined ? this.writers : (this.#writers.get(log) ?? [])
    await Promise.all(writers.map((writer) => writer.stop()))
  }

  /** Waits until the writers of all logs but these have had two more acknowledgements. */
  async flows(cluster: ReplicatedCluster, stopped: readonly string[]): Promise<void> {
    const goals = [...this.#writers]
      .flatMap(([log, writers]) => (stopped.includes(log) ? [] : writers))
      .map((writer) => ({ writer, count: writer.count + 2 }))
    const late = (): Writer[] =>
      goals.filter(({ writer, count }) => writer.count < count).map(({ writer }) => writer)
    await cluster
      .until(`${this.name} takes publishes`, () => late().length === 0, WAIT_MS)
      .catch((cause: Error) => {
        const reasons = late().map(({ key, lastError }) => `${key}: ${lastError}`)
        throw new Error([cause.message, ...reasons].join('\n'), { cause })
      })
  }

  /** Call before a backup of these logs. The function makes the workload that its restore must deliver. */
  snapshot(logs: readonly string[], channel: string): () => Workload {
    const counts = logs
      .flatMap((log) => this.#writers.get(log) ?? [])
      .map((writer) => ({ writer, count: writer.count }))
    return () => {
      const restored = new Workload(`restored ${this.name}`, [channel], this.#isOrdered)
      for (const { writer, count } of counts)
        writer.replay(restored.checker, writer.key.endsWith('-live') ? 0 : count)
      return restored
    }
  }

  /** Waits for all acknowledged messages, and returns a line for the report. @throws for any violation. */
  async verdict(cluster: ReplicatedCluster): Promise<string> {
    const { checker, name } = this
    const isComplete = (): boolean => checker.missingCount() === 0
    // After a timeout, the violations name the missing messages.
    await cluster.until(`${name} is delivered`, isComplete, WAIT_MS).catch((error: unknown) => {
      if (isComplete()) throw error
    })
    const violations = Object.entries<readonly string[]>({ ...checker.violations() })
    const examples = violations.flatMap(([kind, all]) =>
      all.slice(0, EXAMPLES).map((text) => `${name}: ${kind} (${all.length}): ${text}`),
    )
    assert.deepEqual(examples, [])
    assert.ok(checker.acknowledged > 0, `${name} has no messages`)
    const longestMs = Math.max(0, ...this.writers.map((writer) => writer.longestMs))
    return (
      `${name}: ${checker.acknowledged} acknowledged, none lost on ${this.#channels.join(' and ')}` +
      `${this.#isOrdered ? ', out of order or stored twice' : ''}; ${checker.redelivered} redelivered` +
      (longestMs > 0 ? `; the longest publish took ${(longestMs / 1_000).toFixed(1)} s` : '')
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
