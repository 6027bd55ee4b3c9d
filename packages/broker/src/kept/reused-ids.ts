// Hot: `committed` runs in every turn in which something was published to a topic with `dedupe_by`.

import type { ChannelName } from '@tsq/protocol'

import { deadTopicName, recordTopicName } from '../base/dead-letter-names.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import type { ValueFinder } from '../json/value-finder.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { PartState } from '../part/part-state.ts'
import type { Intake } from '../publishing/intake.ts'
import { publishIdFinder } from './kept-index.ts'
import type { KeptLog } from './kept-log.ts'
import type { Chunk } from '../log/memory/chunk.ts'
import type { JsonValue } from '../json/json-value.ts'
import type { Leadership } from '../storage/leadership.ts'

export interface KeptLogs {
  /** The logs that this node serves for a topic; undefined if there is no such topic. */
  partsOf(
    name: string,
  ):
    | readonly { readonly kept: KeptLog | undefined; readonly leadership: Leadership | undefined }[]
    | undefined
}

interface PartWithIds extends PartState {
  readonly intake: Intake
  readonly leadership: Leadership | undefined
}

/**
 * Marks the dead letters and records whose publish id a later message uses. That message may leave
 * no trace, as when it is discarded, and they would then be taken for the id's latest one.
 */
export class ReusedIds {
  readonly #part: PartWithIds
  readonly #host: KeptLogs
  readonly #dedupeBy: string
  readonly #id: ValueFinder
  readonly #keptTopics = new WeakMap<ChannelLog, readonly string[]>()

  constructor(part: PartWithIds, host: KeptLogs, dedupeBy: string) {
    this.#part = part
    this.#host = host
    this.#dedupeBy = dedupeBy
    this.#id = publishIdFinder(dedupeBy)
  }

  /** Checks the messages from `from` on, which have just been committed. */
  committed(from: number): void {
    for (const channel of this.#part.channels.values()) {
      for (const name of this.#keptTopicsOf(channel)) {
        const parts = this.#host.partsOf(name)
        if (parts === undefined) continue
        for (const { kept } of parts) if ((kept?.count ?? 0) > 0) this.#check(from, kept!)
      }
    }
  }

  /**
   * After a crash, which loses the latest marks, repeats those of a channel's pending messages from
   * `from` on. Only with `track_ids` is a pending message known to be the latest with its id.
   */
  recover(channel: ChannelLog, from: number, records: KeptLog): void {
    const { log, intake, releasedSequence } = this.#part
    if (intake.tracked === undefined) return
    records.updateIndex(this.#dedupeBy)
    const reader = new LogReader(log, Infinity)
    for (let at = log.holes.skip(from); at < log.committedSequence; at = log.holes.skip(at + 1)) {
      if (at < releasedSequence && !channel.admin.isPending(at)) continue
      // A replayed message is not a later one. The record with its id may be its own.
      if (channel.admin.history.has(at)) continue
      const found = reader.find(at)
      if (found.kind === 'frame')
        this.#checkFrame(records, found.bytes, found.start, found.hasHeaders, found.dueMs)
      // The channel reports a read error when it reaches the message.
      else if (found.error !== undefined) return
    }
  }

  /** Notes that a message with this id goes to another partition. */
  usedElsewhere(id: JsonValue): void {
    for (const channel of this.#part.channels.values()) {
      for (const name of this.#keptTopicsOf(channel)) {
        const parts = this.#host.partsOf(name)
        if (parts === undefined) continue
        for (const { kept, leadership } of parts) {
          // The other partition may be on this node, and may find the message to be a duplicate.
          if (leadership !== this.#part.leadership || !kept?.count) continue
          kept.updateIndex(this.#dedupeBy)
          kept.idReused(id)
        }
      }
    }
  }

  #keptTopicsOf(channel: ChannelLog): readonly string[] {
    let names = this.#keptTopics.get(channel)
    if (names === undefined) {
      const { name } = this.#part
      names = [deadTopicName(name, channel.name) ?? '', recordTopicName(name, channel.name) ?? '']
      this.#keptTopics.set(channel, names)
    }
    return names
  }

  #check(from: number, kept: KeptLog): void {
    const { log } = this.#part
    kept.updateIndex(this.#dedupeBy)
    let reader: LogReader | undefined
    for (let at = log.holes.skip(from); at < log.committedSequence; at = log.holes.skip(at + 1)) {
      const chunk = log.chunkAt(at)
      if (chunk !== undefined) {
        const dueMs = chunk.nextDeferred(at) === at ? chunk.dueMsOf(at) : 0
        this.#checkFrame(kept, chunk.bytes, chunk.offsetOf(at), chunk.hasHeaders(at), dueMs)
        continue
      }
      // The start of a very large turn has left memory.
      const found = (reader ??= new LogReader(log)).find(at)
      if (found.kind === 'frame')
        this.#checkFrame(kept, found.bytes, found.start, found.hasHeaders, found.dueMs)
    }
  }

  #checkFrame(
    kept: KeptLog,
    bytes: Buffer,
    start: number,
    hasHeaders: boolean,
    dueMs: number,
  ): void {
    // A negative due time marks a cancellation or a returned dead letter, which is not a new job.
    if (dueMs >= 0 && this.#id.findInFrame(bytes, start, hasHeaders)) kept.idReused(this.#id.value)
  }

  /**
   * Whether a later message with the id of one that has ended is pending in the channel, as after a
   * replacement. The record of the earlier one is then outdated from the start.
   */
  hasSuccessor(
    channel: ChannelLog,
    sequence: number,
    { bytes, start, hasHeaders }: FoundFrame,
  ): boolean {
    const { intake, releasedSequence } = this.#part
    if (intake.tracked === undefined || !this.#id.findInFrame(bytes, start, hasHeaders))
      return false
    const { value } = this.#id
    const latest = intake.tracked.pending.table.find(value.bytes, value.start, value.end)
    return latest > sequence && (latest >= releasedSequence || channel.admin.isPending(latest))
  }

  /**
   * Called for each message that gets a dead letter. Returns whether its id was used again before it
   * failed, as by a replacement during its run. Otherwise the id's last finished record is marked,
   * since that may outlast the dead letter.
   */
  died(channel: ChannelName, sequence: number, chunk: Chunk): boolean {
    if (!this.#id.findInFrame(chunk.bytes, chunk.offsetOf(sequence), chunk.hasHeaders(sequence)))
      return false
    const { intake, channels, name, releasedSequence } = this.#part
    const { value } = this.#id
    const id = Buffer.from(value.bytes.subarray(value.start, value.end))
    const latest = intake.tracked?.pending.table.find(id, 0, id.length) ?? 0
    // The table may still name a replacement that was cancelled, and has given the id back to the run.
    const hasSuccessor =
      latest > sequence &&
      (latest >= releasedSequence || channels.get(channel)?.admin.isPending(latest) !== false)
    if (hasSuccessor || intake.findRecent(id) > sequence) return true
    for (const { kept } of this.#host.partsOf(recordTopicName(name, channel) ?? '') ?? []) {
      if (kept?.channel === undefined) continue
      kept.updateIndex(this.#dedupeBy)
      kept.idReused(value)
    }
    return false
  }
}
