import path from 'node:path'

import { frameBytesAt, parseTopicName, type TopicName } from '@tsq/protocol'

import type { SavedChannel } from '../checkpoint/format/contents.ts'
import { readCheckpoint } from '../checkpoint/format/reading.ts'
import { parseSegmentName, Segment } from '../log/disk/segment.ts'
import type { LogFiles } from '../log/files.ts'
import { Holes } from '../log/holes.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import { countUpTo } from '../base/sorted.ts'
import type { Steps } from '../base/steps.ts'
import { decodeName, readState, TopicFolder } from '../storage/topic-folder.ts'
import { decodeState, FRESH_STATE, type TopicState } from '../storage/stored-state.ts'

export interface StoredMessage {
  readonly sequence: number
  /** Borrowed until the next message is requested. */
  readonly frame: Buffer
  /** As in its batch. */
  readonly dueMs: number
  readonly hasHeaders: boolean
}

interface Progress {
  readonly saved: SavedChannel
  /** Ascending. */
  readonly unsettled: Float64Array
}

/** Reads a topic's folder that no broker has open, and changes nothing in it. Methods throw file system errors. */
export class StoredLog {
  readonly name: TopicName
  /** Undefined if `topic.json` is damaged. */
  readonly epoch: number | undefined
  readonly state: TopicState
  /** The files in which {@link messages} has skipped something other than an interrupted last write. */
  readonly damaged = new Set<string>()
  readonly #files: LogFiles
  readonly #path: string
  /** The first sequence number of each segment, ascending. */
  readonly #firsts: number[]
  readonly #holes = new Holes()
  /** Undefined without a readable checkpoint. Every message is pending then. */
  readonly #channels = new Map<string, Progress | undefined>()

  static allIn(files: LogFiles, dataPath: string): StoredLog[] {
    const root = path.join(dataPath, 'topics')
    return files
      .list(root)
      .toSorted()
      .flatMap((entry) => {
        const name = entry.startsWith('.') ? undefined : parseTopicName(decodeName(entry))
        return name === undefined ? [] : new StoredLog(files, path.join(root, entry), name)
      })
  }

  private constructor(files: LogFiles, folder: string, name: TopicName) {
    const state = decodeState(readState(files, folder))
    this.name = name
    this.epoch = state?.epoch
    this.state = state ?? FRESH_STATE
    this.#files = files
    this.#path = folder
    this.#firsts = files
      .list(folder)
      .flatMap((file) => parseSegmentName(file) ?? [])
      .toSorted((a, b) => a - b)
    for (const [from, to] of this.state.holes) this.#holes.add(from, to)
    const checkpoints = new TopicFolder(files, folder, name, 0, this.state, false).readChannels()
    for (const [channel, content] of checkpoints) {
      const saved = content && readCheckpoint(content)
      const unsettled: number[] = []
      saved?.forEach((sequence) => unsettled.push(sequence))
      this.#channels.set(
        channel,
        saved && { saved, unsettled: Float64Array.from(unsettled).toSorted() },
      )
    }
  }

  get channels(): string[] {
    return [...this.#channels.keys()]
  }

  /** No message below is pending. */
  get pendingFrom(): number {
    let from = this.#channels.size === 0 ? this.state.releasedSequence : Infinity
    for (const progress of this.#channels.values()) {
      if (progress === undefined) return 0
      const { saved, unsettled } = progress
      from = Math.min(from, saved.cursor, saved.held.next(0), unsettled[0] ?? Infinity)
    }
    return from
  }

  /** The channels that have not settled a message, which may be none. `all` includes future ones. */
  pendingFor({ sequence, dueMs }: StoredMessage): 'all' | string[] {
    if (this.#channels.size === 0) return sequence >= this.state.releasedSequence ? 'all' : []
    const names: string[] = []
    for (const [name, progress] of this.#channels) {
      if (dueMs < 0 && isForAnother(dueMs, singleChannelMarkerOf(name))) continue
      if (progress === undefined || isPending(progress, sequence, dueMs !== 0)) names.push(name)
    }
    return dueMs >= 0 && names.length === this.#channels.size ? 'all' : names
  }

  /** Whether any message from this one on is pending. */
  *hasPendingFrom(from: number): Steps<boolean> {
    for (const message of this.messages(from)) {
      if (message === undefined) yield
      const channels = message === undefined ? [] : this.pendingFor(message)
      if (channels === 'all' || channels.length > 0) return true
    }
    return false
  }

  /** The sequence number after the newest message; 0 if there is none. */
  *findEnd(): Steps<number> {
    let end = 0
    for (let i = this.#firsts.length - 1; i >= 0 && end === 0; i--) {
      for (const message of this.messages(this.#firsts[i]!)) {
        if (message === undefined) yield
        else end = message.sequence + 1
      }
    }
    return end
  }

  /** The messages from a sequence number on. Yields undefined after each batch, even a skipped one, so that the caller can pause. */
  *messages(from: number): Generator<StoredMessage | undefined, undefined> {
    const files = this.#files
    const start = this.#firsts.findLastIndex((first) => first <= from)
    // After a crash, segments can overlap.
    let next = from
    for (const first of this.#firsts.slice(Math.max(start, 0))) {
      const { file } = new Segment(this.#path, first)
      const descriptor = files.open(file, 'read')
      try {
        const scanner = new BatchScanner(files, descriptor, { checkFrames: true })
        while (scanner.next()) {
          const { firstSequence, count, dueMs, hasHeaders } = scanner.header
          const frames = scanner.frames()
          const end = firstSequence + count
          for (
            let sequence = next < end ? firstSequence : end, at = 0;
            sequence < end;
            sequence++
          ) {
            const frame = frames.subarray(at, (at += frameBytesAt(frames, at)))
            if (sequence >= next && this.#holes.skip(sequence) === sequence)
              yield { sequence, frame, dueMs, hasHeaders }
          }
          next = Math.max(next, end)
          yield undefined
        }
        const isLast = first === this.#firsts.at(-1)
        if (scanner.damages.some(({ isTail }) => !isTail || !isLast)) this.damaged.add(file)
      } finally {
        files.close(descriptor)
      }
    }
  }
}

function isPending({ saved, unsettled }: Progress, sequence: number, isDeferred: boolean): boolean {
  if (unsettled[countUpTo(unsettled, sequence) - 1] === sequence || saved.held.has(sequence))
    return true
  if (sequence < saved.cursor || saved.dropped.has(sequence)) return false
  return !isDeferred || sequence >= saved.absorbed
}
