// Hot: `committed` runs in every turn in which something was published to a topic with `dedupe_by`.

import type { ChannelName } from '@tsq/protocol'

import { deadTopicName, recordTopicName } from '../base/dead-letter-names.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import type { ValueFinder } from '../json/value-finder.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { PartState } from '../part/part-state.ts'
import type { Intake } from '../publishing/intake.ts'
import { publishIdFinder } from './kept-index.ts'
import type { KeptLog } from './kept-log.ts'
import type { Chunk } from '../log/memory/chunk.ts'

export interface KeptLogs {
  /** The logs that this node serves for a topic; undefined if there is no such topic. */
  partsOf(name: string): readonly { readonly kept: KeptLog | undefined }[] | undefined
}

/**
 * Marks the dead letters whose publish id a later message uses. A dead letter usually outlasts all
 * knowledge of that message, and would then be taken for the id's latest one.
 */
export class ReusedIds {
  readonly #part: PartState & { readonly intake: Intake }
  readonly #host: KeptLogs
  readonly #dedupeBy: string
  readonly #id: ValueFinder
  readonly #deadTopics = new WeakMap<ChannelLog, string>()

  constructor(part: PartState & { readonly intake: Intake }, host: KeptLogs, dedupeBy: string) {
    this.#part = part
    this.#host = host
    this.#dedupeBy = dedupeBy
    this.#id = publishIdFinder(dedupeBy)
  }

  /** Checks the messages from `from` on, which have just been committed. */
  committed(from: number): void {
    for (const channel of this.#part.channels.values()) {
      if (!this.#deadTopics.has(channel))
        this.#deadTopics.set(channel, deadTopicName(this.#part.name, channel.name) ?? '')
      const parts = this.#host.partsOf(this.#deadTopics.get(channel)!)
      if (parts === undefined) continue
      for (const { kept } of parts)
        if ((kept?.channel?.pendingCount ?? 0) > 0) this.#check(from, kept!)
    }
  }

  #check(from: number, dead: KeptLog): void {
    const { log } = this.#part
    dead.updateIndex(this.#dedupeBy)
    let reader: LogReader | undefined
    for (let at = log.holes.skip(from); at < log.committedSequence; at = log.holes.skip(at + 1)) {
      const chunk = log.chunkAt(at)
      if (chunk !== undefined) {
        const dueMs = chunk.nextDeferred(at) === at ? chunk.dueMsOf(at) : 0
        this.#checkFrame(dead, chunk.bytes, chunk.offsetOf(at), chunk.hasHeaders(at), dueMs)
        continue
      }
      // The start of a very large turn has left memory.
      const found = (reader ??= new LogReader(log)).find(at)
      if (found.kind === 'frame')
        this.#checkFrame(dead, found.bytes, found.start, found.hasHeaders, found.dueMs)
    }
  }

  #checkFrame(
    dead: KeptLog,
    bytes: Buffer,
    start: number,
    hasHeaders: boolean,
    dueMs: number,
  ): void {
    // A negative due time marks a cancellation or a returned dead letter, which is not a new job.
    if (dueMs >= 0 && this.#id.findInFrame(bytes, start, hasHeaders)) dead.idReused(this.#id.value)
  }

  /**
   * Called for each message that gets a dead letter. Returns whether its id was used again before it
   * failed, as by a replacement during its run. Otherwise the id's last finished record is marked,
   * since that may outlast the dead letter.
   */
  died(channel: ChannelName, sequence: number, chunk: Chunk): boolean {
    if (!this.#id.findInFrame(chunk.bytes, chunk.offsetOf(sequence), chunk.hasHeaders(sequence)))
      return false
    const { intake, name } = this.#part
    const { value } = this.#id
    const id = Buffer.from(value.bytes.subarray(value.start, value.end))
    const pending = intake.tracked?.pending.table.find(id, 0, id.length) ?? 0
    if (Math.max(pending, intake.findRecent(id)) > sequence) return true
    for (const { kept } of this.#host.partsOf(recordTopicName(name, channel) ?? '') ?? []) {
      if (kept?.channel === undefined) continue
      kept.updateIndex(this.#dedupeBy)
      kept.idReused(value)
    }
    return false
  }
}
