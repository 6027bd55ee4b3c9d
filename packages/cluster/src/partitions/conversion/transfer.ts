import assert from 'node:assert/strict'

import { deadLetterIdPrefix, TimeSlicer, type TopicPart, TopicSettings } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { LIMITS } from '../../replication/compaction/due.ts'
import type { Settings } from '../catalog/changes.ts'
import type { ShardAccess } from '../shards/shard-leader.ts'
import { LogCopy } from './log-copy.ts'

/** A copy that has not caught up with the publishers after this many passes never will. */
const MAX_PASSES = 10
/** The pause takes about as long as the last pass. */
const MAX_LAST_PASS_MS = 5_000

export interface TransferOptions {
  readonly topic: TopicName
  readonly idPrefix: number
  /** Lists the logs to copy. A first dead letter or record adds one. */
  readonly sources: () => readonly TopicPart[]
  readonly signal: AbortSignal
}

/** Copies a topic's logs from one data path into one shard. */
export class Transfer {
  readonly #shard: ShardAccess
  readonly #options: TransferOptions
  readonly #slicer: TimeSlicer
  readonly #copies = new Map<TopicName, LogCopy>()

  constructor(shard: ShardAccess, options: TransferOptions) {
    this.#shard = shard
    this.#options = options
    this.#slicer = new TimeSlicer(shard.context.clock, options.signal)
  }

  get copiedBytes(): number {
    return this.#copies.values().reduce((sum, { copiedBytes }) => sum + copiedBytes, 0)
  }

  /** Copies while the sources serve, until little is left. */
  async catchUp(): Promise<void> {
    const { clock, limits = LIMITS } = this.#shard.context
    let startMs = 0
    for (let pass = 0; pass < MAX_PASSES; pass++) {
      startMs = clock.now()
      const before = this.copiedBytes
      for (const copy of this.#currentCopies()) await copy.catchUp()
      if (this.copiedBytes - before <= limits.copiedBytes) return
    }
    if (clock.now() - startMs > MAX_LAST_PASS_MS)
      throw new Error('messages arrive faster than they are copied: try again with less traffic')
  }

  /** Completes the copies of the frozen sources, and resolves once they are open, verified and replicated. */
  async seal(settings: Settings): Promise<void> {
    const { topics, writer } = this.#shard
    const { topic, idPrefix } = this.#options
    const copies = this.#currentCopies()
    for (const copy of copies) {
      const { name, settings: own, conversion } = copy.source
      assert(conversion !== undefined, `${name} could change after its copy is complete`)
      if (name !== topic) {
        await copy.complete(deadLetterIdPrefix(idPrefix), own.encode())
        continue
      }
      // With its final settings, the copy need not read its ids a second time.
      const final = new TopicSettings(name, topics.topicRules, undefined)
      const values = Object.entries(settings).filter(([, value]) => value !== null)
      final.replace(Object.fromEntries(values), own.view().channels)
      await copy.complete(idPrefix, final.encode())
    }
    this.#check()
    await this.#slicer.run(topics.openDrafts(copies))
    for (const copy of copies) {
      const part = topics.find(copy.source.name)!
      assert(part.conversion !== undefined, `the copy of ${part.name} is served before the commit`)
      copy.verify(part)
    }
    await writer.written()
  }

  #currentCopies(): LogCopy[] {
    this.#check()
    for (const source of this.#options.sources()) {
      if (this.#copies.has(source.name)) continue
      if (this.#shard.topics.find(source.name) !== undefined)
        throw new Error(`its shard already has a log of ${source.name}`)
      this.#copies.set(source.name, new LogCopy(source, this.#shard, this.#slicer))
    }
    return [...this.#copies.values()]
  }

  #isOpened({ draft }: LogCopy): boolean {
    return this.#shard.topics.find(draft.name)?.epoch === draft.epoch
  }

  #check(): void {
    this.#options.signal.throwIfAborted()
    if (!this.#shard.isServing()) throw new Error('it no longer leads the shard')
    for (const { source } of this.#copies.values())
      if (source.isExiting) throw new Error(`${source.name} was deleted or closed`)
  }

  /** Removes what is incomplete. The shard keeps or removes an opened copy, as the catalog says. */
  close(): void {
    try {
      for (const copy of this.#copies.values()) if (!this.#isOpened(copy)) copy.discard()
    } finally {
      this.#shard.release()
    }
  }
}
