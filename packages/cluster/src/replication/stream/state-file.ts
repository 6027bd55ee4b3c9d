// `topics/.home` records a data path's replica stream and the index of that stream. The saved purge ranges end at `record`,
// because the local disk may not have synced the content of later records.

import { type Clock, doAll, type LogFiles, type Steps, TimeSlicer } from '@tsq/broker'
import { isFull } from '@tsq/protocol/system-errors'

import { StreamIndex, PurgeRange } from './stream-index.ts'
import type { ReplicationSource } from './source.ts'
import { type Coverage, isCovered, type TopicCoverage, topicCoverage } from './coverage.ts'
import {
  decodeStateFile,
  encodeStateFile,
  purgeRangeLine,
  type SavedStream,
  type SavedPurgeRange,
  type SavedTopic,
  STATE_VERSION,
  topicLine,
} from './state-format.ts'

const INTERVAL_MS = 5_000
/** How soon a new topic or channel is saved. Until then a crash and a takeover would duplicate its messages. */
const SOON_MS = 250
/** Bounds the marks that accumulate while the local disk is not syncing. */
const MAX_MARKS = 100

export interface StreamStateFileParts {
  readonly files: LogFiles
  readonly clock: Clock
  readonly file: string
  /** Checkpoints reach the local disk within twice this time. */
  readonly syncTimeoutMs: number
  readonly source: Pick<ReplicationSource, 'topics'>
  /** Called when the file could not be written. The write is retried. */
  onFailure(error: unknown): void
}

/** The content of the file. */
export interface KnownStream {
  readonly streamName: string
  /** A random id of the data path. */
  readonly key: string
  /** The `--replicated-topics` that the stream was written with; undefined if the file does not say. */
  readonly patterns: string | undefined
  /** The term of the run that wrote the file; undefined if the file does not say. */
  readonly term?: number | undefined
  /** The local disk has synced the content of all records up to this one. */
  readonly record: number
  /** The caller must add the records after `record`. */
  readonly streamIndex: StreamIndex
}

export interface SavedState extends KnownStream {
  readonly coverage: Coverage
}

/** Keeps `.home` up to date. */
export class StreamStateFile {
  readonly #parts: StreamStateFileParts
  readonly #stream: KnownStream
  readonly #slicer: TimeSlicer
  /** Samples of the last record with only complete entries, oldest first. */
  #marks: { readonly ms: number; readonly record: number }[] = []
  #record: number
  /** `ledger.revision` when the last write began. */
  #revision = 0
  /** Whether the next write is waiting for the full interval. */
  #isIdle = false
  #cancel: (() => void) | undefined

  constructor(parts: StreamStateFileParts, stream: KnownStream) {
    this.#parts = parts
    this.#stream = stream
    this.#record = stream.record
    this.#slicer = new TimeSlicer(parts.clock)
  }

  /** The value in the file. Later records must not be purged. */
  get record(): number {
    return this.#record
  }

  /** Writes the file at once, and then every 5 s. @throws what the file system reports. */
  start(): void {
    const { files, file } = this.#parts
    const { term, key } = this.#stream
    // Without the file, the stream would not be found again.
    if (term === 1 || readStateFile(files, file)?.key !== key) this.#replace(this.#record)
    else this.#replaceIfRoom(this.#record)
    this.#later()
  }

  /** Writes the file for the last time. All topics must be closed. @throws what the file system reports. */
  stop(): void {
    this.abandon()
    const isSynced = this.#unsyncedSinceMs() === Infinity
    this.#replaceIfRoom(isSynced ? this.#stream.streamIndex.endPurgeRange() : this.#record)
  }

  /** Stops writing the file, because the stream has been lost. */
  abandon(): void {
    this.#slicer.stop()
    this.#cancel?.()
  }

  /** Writes the file early if the index has new topics or channels. */
  refresh(): void {
    if (!this.#isIdle || this.#revision === this.#stream.streamIndex.revision) return
    this.#cancel?.()
    this.#later()
  }

  #later(): void {
    if (this.#slicer.isStopped) return
    this.#isIdle = this.#revision === this.#stream.streamIndex.revision
    this.#cancel = this.#parts.clock.after(
      this.#isIdle ? INTERVAL_MS : SOON_MS,
      () => void this.#run(),
    )
  }

  async #run(): Promise<void> {
    this.#isIdle = false
    try {
      await this.#write(this.#syncedRecord())
    } catch (error) {
      if (!this.#slicer.isStopped) this.#parts.onFailure(error)
    }
    this.#later()
  }

  /** The last record whose content the local disk has synced. Messages are written locally before they are replicated. */
  #syncedRecord(): number {
    const { clock, syncTimeoutMs } = this.#parts
    const now = clock.now()
    if (this.#marks.length === MAX_MARKS) this.#marks.pop()
    this.#marks.push({ ms: now, record: this.#stream.streamIndex.endPurgeRange() })
    const unsyncedMs = this.#unsyncedSinceMs()
    const old = this.#marks.findLastIndex(
      ({ ms }) => ms <= now - 2 * syncTimeoutMs && ms < unsyncedMs,
    )
    if (old === -1) return this.#record
    this.#marks = this.#marks.slice(old)
    return Math.max(this.#marks[0]!.record, this.#record)
  }

  #unsyncedSinceMs(): number {
    let sinceMs = Infinity
    for (const topic of this.#parts.source.topics()) {
      sinceMs = Math.min(sinceMs, topic.unsyncedSinceMs)
    }
    return sinceMs
  }

  async #write(record: number): Promise<void> {
    const { files, file } = this.#parts
    const draft = `${file}.new`
    files.replace(draft, await this.#slicer.run(this.#content(record)), false)
    await synced(files, draft)
    if (this.#slicer.isStopped) return
    files.rename(draft, file)
    this.#record = record
  }

  /** Consumers must be served on a full disk. An outdated file costs the next start at most duplicates. */
  #replaceIfRoom(record: number): void {
    try {
      this.#replace(record)
    } catch (error) {
      if (!isFull(error)) throw error
      this.#parts.onFailure(error)
    }
  }

  #replace(record: number): void {
    const { files, file } = this.#parts
    files.replace(file, doAll(this.#content(record)), true)
    this.#record = record
  }

  *#content(record: number): Steps<Buffer> {
    const { streamName, key, patterns, term, streamIndex } = this.#stream
    const { hasAll, owner } = streamIndex
    this.#revision = streamIndex.revision
    const lines: string[] = []
    const open = new Map([...this.#parts.source.topics()].map((topic) => [topic.epoch, topic]))
    const topics = [...streamIndex.topics]
    const purgeRanges = streamIndex.purgeRanges.filter(({ last }) => last <= record)
    for (const [epoch, { end, state, settings, channels }] of topics) {
      const source = open.get(epoch)
      const topic: SavedTopic = {
        epoch,
        name: source?.name,
        isCovered: source !== undefined && isCovered(streamIndex, source),
        end,
        state,
        settings,
        channels: [...channels],
      }
      lines.push(topicLine(topic))
      yield
    }
    for (const { last, bytes, messages } of purgeRanges) {
      const ranges = [...messages].map(([epoch, known]) => [epoch, [...known.values()]] as const)
      const purgeRange: SavedPurgeRange = { last, bytes, messages: ranges }
      lines.push(purgeRangeLine(purgeRange))
      yield
    }
    const head: SavedStream = {
      version: STATE_VERSION,
      streamName,
      key,
      patterns,
      term,
      record,
      last: streamIndex.last,
      hasAll,
      owner,
    }
    return encodeStateFile(head, lines)
  }
}

async function synced(files: LogFiles, file: string): Promise<void> {
  const descriptor = files.open(file, 'append')
  try {
    await new Promise<void>((resolve, reject) => {
      files.syncLater(descriptor, (error) => (error === null ? resolve() : reject(error)))
    })
  } finally {
    files.close(descriptor)
  }
}

/** Returns undefined if the file is missing or damaged. @param streamIndex is filled from the file. */
export function readStateFile(
  files: LogFiles,
  file: string,
  streamIndex = new StreamIndex(),
): SavedState | undefined {
  const content = files.readWhole(file)
  const saved = content && decodeStateFile(content)
  if (saved === undefined) return undefined
  const { streamName, key, patterns, term, record, last, hasAll, owner } = saved.head
  streamIndex.last = record
  streamIndex.hasAll = hasAll
  streamIndex.owner = owner
  const topics = new Map<number, TopicCoverage>()
  for (const line of saved.lines) {
    addLine(streamIndex, line)
    if (!('epoch' in line) || !line.isCovered) continue
    topics.set(line.epoch, topicCoverage(line.name, streamIndex.topics.get(line.epoch)!))
  }
  const coverage = { topics, lastRecord: last }
  return { streamName, key, patterns, term, record, streamIndex, coverage }
}

function addLine(streamIndex: StreamIndex, line: SavedTopic | SavedPurgeRange): void {
  if ('epoch' in line) {
    const { epoch, end, state, settings, channels } = line
    streamIndex.topics.set(epoch, { end, state, settings, channels: new Map(channels) })
    return
  }
  const purgeRange = new PurgeRange(line.last, line.bytes)
  for (const [epoch, ranges] of line.messages) {
    // A file may still have the ranges of topics that were removed from the stream.
    if (!streamIndex.topics.has(epoch)) continue
    for (const range of ranges) purgeRange.add(epoch, range)
  }
  streamIndex.purgeRanges.push(purgeRange)
}
