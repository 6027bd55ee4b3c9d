// An in-memory broker that replicates to an in-memory stream, with entries fragmented at random.

import {
  BATCH_HEADER_BYTES,
  batchesBetween,
  type Replicator,
  ManualClock,
  MemoryFiles,
  type Run,
  type TopicReplica,
  writeBatchHeader,
} from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import type { Random } from '@tsq/testing'

import { channelHead } from '../../src/replication/record/entries.ts'
import { ENTRY, type EntryKind } from '../../src/replication/record/record.ts'
import { type MadeEntry, recordBytes } from './reading/entry-builders.ts'
import type { MemoryStreams } from './stream/memory-streams.ts'

const SYNC_TIMEOUT_MS = 500

export class ReplicatedBroker implements Replicator {
  readonly closedBecause = undefined
  readonly broker: MemoryBroker
  readonly #replicaStreams: MemoryStreams
  readonly #streamName: string
  readonly #random: Random
  /** By topic, since only the entries of a topic keep their order. */
  readonly #waiting = new Map<number, MadeEntry[]>()

  /** The last record at the time when checkpoints were last synced. */
  #checkpointed = 0
  readonly #written: { readonly ms: number; readonly record: number }[] = []

  constructor(replicaStreams: MemoryStreams, streamName: string, random: Random) {
    this.#replicaStreams = replicaStreams
    this.#streamName = streamName
    this.#random = random
    const maxBytesPerFile = random.pick([2_000, 100_000])
    const options = { maxBytesPerFile, syncTimeoutMs: SYNC_TIMEOUT_MS }
    const files = new MemoryFiles(new ManualClock())
    files.makeFolder('/data')
    files.syncFolder('/')
    this.broker = new MemoryBroker(options, files, undefined, this)
    this.broker.replicated.open()
  }

  isReplicated(): boolean {
    return true
  }

  nextEpoch(last: number): number {
    return last + this.#random.between(1, 3)
  }

  replicaOf(_: string, epoch: number): TopicReplica {
    const add = (kind: EntryKind, parts: readonly Uint8Array[]): void => {
      this.#add(kind, epoch, parts)
    }
    return {
      ackedSequence: Infinity,
      endAtStart: Infinity,
      deadLetterRefusal: undefined,
      refusal: undefined,
      failureOf: () => undefined,
      takeBatches: (runs, count) => {
        for (const run of runs.slice(0, count)) add(ENTRY.batch, [batchOf(run)])
      },
      takeState: (state) => add(ENTRY.topic, [state]),
      takeSettings: (settings) => add(ENTRY.settings, [settings]),
      takeChannel: (name, checkpoint) => add(ENTRY.channel, [channelHead(name), ...checkpoint]),
      takeChannelChanges: (name, frame) => add(ENTRY.channelChanges, [channelHead(name), ...frame]),
      rewriteChannel: () => undefined,
      channelDeleted: (name) => add(ENTRY.channelGone, [Buffer.from(name)]),
      topicDeleted: () => add(ENTRY.topicGone, []),
      timeoutMs: 5_000,
      written: () => Promise.reject(new Error('no test of this double waits for its stream')),
    }
  }

  #add(kind: EntryKind, topic: number, parts: readonly Uint8Array[]): void {
    const queue = this.#waiting.get(topic)
    const entry = { kind, topic, body: Buffer.concat(parts) }
    if (queue === undefined) this.#waiting.set(topic, [entry])
    else queue.push(entry)
  }

  /** The local disk has the content of all records up to this one. */
  get synced(): number {
    const { clock } = this.broker
    const old = this.#written.findLast(({ ms }) => ms <= clock.now() - 2 * SYNC_TIMEOUT_MS)
    return Math.min(old?.record ?? 0, this.#checkpointed)
  }

  /** Writes everything that waits. Returns the number of the last record. */
  write(): number {
    const record = this.#writeAll()
    if (this.#random.chance(0.5)) {
      this.broker.files.writeBack((file) => file.endsWith('.channel'))
      this.#checkpointed = record
    }
    this.#written.push({ ms: this.broker.clock.now(), record })
    return record
  }

  #writeAll(): number {
    let entries: MadeEntry[] = []
    while (this.#waiting.size > 0) {
      const topic = this.#random.pick([...this.#waiting.keys()])
      const queue = this.#waiting.get(topic)!
      const entry = queue.shift()!
      const length = this.#random.chance(0.8)
        ? entry.body.length
        : this.#random.below(entry.body.length)
      const isMore = length < entry.body.length
      entries.push({ ...entry, body: entry.body.subarray(0, length), isMore })
      if (isMore) queue.unshift({ ...entry, body: entry.body.subarray(length) })
      if (queue.length === 0) this.#waiting.delete(topic)
      if (this.#random.chance(0.2)) {
        this.#append(entries)
        entries = []
      }
    }
    return this.#append(entries)
  }

  #append(entries: readonly MadeEntry[]): number {
    const stream = this.#replicaStreams.byName.get(this.#streamName)!
    stream.last += 1
    stream.records.set(stream.last, Buffer.from(recordBytes(entries)))
    return stream.last
  }

  /**
   * Sends messages that are pending again, in other batches than the first time.
   *
   * @param share the fraction to send, in random ranges.
   */
  copyForward(share: number): void {
    for (const topic of this.broker.list()) {
      const { firstSequence, committedSequence } = topic.log
      for (let at = firstSequence; at < committedSequence;) {
        const end = Math.min(at + this.#random.between(1, 30), committedSequence)
        if (topic.own.hasPending(at, end) && this.#random.chance(share)) {
          for (const batch of batchesBetween(topic.log, at, end)) {
            this.#add(ENTRY.batch, topic.own.epoch, [batch])
          }
        }
        at = end
      }
    }
  }

  /** Rewrites everything that is pending. Returns the first record that is still needed. */
  rewriteAll(): number {
    const needed = this.write() + 1
    for (const topic of this.broker.list()) {
      topic.own.saver.saveState()
      if (topic.settings.hasOverrides) topic.own.saver.saveSettings()
      for (const channel of topic.channels.values()) topic.own.saver.saveChannel(channel.own)
    }
    this.copyForward(1)
    this.write()
    return needed
  }
}

function batchOf(run: Run): Buffer {
  const frames = run.chunk.bytes.subarray(run.start, run.end)
  const batch = Buffer.concat([Buffer.alloc(BATCH_HEADER_BYTES), frames])
  writeBatchHeader(batch, 0, batch.subarray(BATCH_HEADER_BYTES), run, 0)
  return batch
}
