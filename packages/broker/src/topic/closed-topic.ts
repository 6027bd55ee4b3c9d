import { join } from 'node:path'

import {
  type ChannelCheckpoint,
  decodeCheckpoint,
  encodeCheckpoint,
} from '../checkpoint/checkpoint.ts'
import { readCheckpoint } from '../checkpoint/format/reading.ts'
import { UnsettledMessages } from '../checkpoint/unsettled.ts'
import { Holes } from '../log/holes.ts'
import { describeNote, recoverSegments } from '../log/disk/recovery.ts'
import { doAll } from '../base/steps.ts'
import { SCHEDULES_FORMAT } from '../storage/stored-state.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import type { PartHost } from './part-host.ts'

/**
 * The files of a replicated topic that is not open, for comparison with its replica. Methods throw
 * file system errors.
 */
export class ClosedTopic {
  readonly folder: TopicFolder
  readonly #host: PartHost
  #checkpoints: Map<string, ChannelCheckpoint | undefined> | undefined
  #end: number | undefined

  constructor(folder: TopicFolder, host: PartHost) {
    this.folder = folder
    this.#host = host
  }

  /** The channels' checkpoints by channel name. A missing or damaged checkpoint is undefined. */
  get checkpoints(): ReadonlyMap<string, ChannelCheckpoint | undefined> {
    this.#checkpoints ??= new Map(
      [...this.folder.readChannels()].map(([name, bytes]) => [
        name,
        bytes && decodeCheckpoint(bytes),
      ]),
    )
    return this.#checkpoints
  }

  /** Much faster than {@link checkpoints}, which decodes every pending message. */
  channels(): { name: string; isPaused: boolean }[] {
    return Array.from(this.folder.readChannels(), ([name, bytes]) => ({
      name,
      isPaused: bytes !== undefined && readCheckpoint(bytes)?.isPaused === true,
    }))
  }

  /** The size of the topic's files, without those that cannot be opened. */
  bytes(): number {
    const { files } = this.#host.logContext.openFiles
    let bytes = 0
    for (const name of files.list(this.folder.path)) {
      let descriptor: number | undefined
      try {
        descriptor = files.open(join(this.folder.path, name), 'read')
        bytes += files.size(descriptor)
      } catch {
        // Opening the topic reports it, if the file matters.
      } finally {
        if (descriptor !== undefined) files.close(descriptor)
      }
    }
    return bytes
  }

  /**
   * The sequence number after the highest one in any of the topic's files. The first call reads the
   * last segment.
   */
  end(): number {
    this.#end ??= this.#readEnd()
    return this.#end
  }

  #readEnd(): number {
    const { openFiles } = this.#host.logContext
    const { name, path, state } = this.folder
    const { segments, notes } = recoverSegments(openFiles.files, path, new Holes())
    for (const note of notes) {
      // Report only truncations. Other damage stays in the file, and is reported when the topic
      // opens.
      if (note.what === 'cut') this.#host.logger.warn(`TOPIC(${name}): ${describeNote(note)}`)
    }
    let end = Math.max(state.releasedSequence, segments.at(-1)?.endSequence ?? 0)
    for (const [, to] of state.holes) end = Math.max(end, to)
    for (const checkpoint of this.checkpoints.values()) {
      end = Math.max(end, checkpoint?.cursor ?? 0, checkpoint?.absorbed ?? 0)
    }
    return end
  }

  /** Settles a channel's messages below `end`. They stay in the log as history. */
  settleChannel(name: string, end: number): void {
    const before = this.checkpoints.get(name)
    const after = {
      ...before,
      cursor: Math.max(before?.cursor ?? 0, end),
      absorbed: Math.max(before?.absorbed ?? 0, end),
      isPaused: before?.isPaused ?? false,
      epoch: before?.epoch ?? 0,
      dropped: before?.dropped.filter((sequence) => sequence >= end) ?? [],
      held: (before?.held ?? []).flatMap(([from, to]) =>
        to > end ? [[Math.max(from, end), to] as const] : [],
      ),
      unsettled: unsettledFrom(before?.unsettled ?? new UnsettledMessages(), end),
    }
    doAll(this.folder.writeChannelInSteps(name, encodeCheckpoint(after), true))
    this.#checkpoints!.set(name, after)
  }

  /** Gives up the schedules that are stored below `end`, because another node has them now. */
  dropSchedules(end: number): void {
    const { state } = this.folder
    if (state.version >= SCHEDULES_FORMAT && end > (state.schedulesFrom ?? 0))
      this.folder.writeState({ ...state, schedulesFrom: end })
  }

  /** Settles the messages below `end` that the topic keeps for its first channel. */
  settleUnreleased(end: number): void {
    const { state } = this.folder
    if (end > state.releasedSequence) this.folder.writeState({ ...state, releasedSequence: end })
  }
}

function unsettledFrom(all: UnsettledMessages, first: number): UnsettledMessages {
  const kept = new UnsettledMessages()
  for (let i = 0; i < all.length; i++) {
    if (all.sequence[i]! < first) continue
    kept.push(all.sequence[i]!, all.dueMs[i]!, all.attempts[i]!, all.wasDelivered[i] === 1)
  }
  return kept
}
