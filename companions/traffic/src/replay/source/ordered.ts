// Hot: every recorded publish passes through here.

import { systemTimers, withTimeout } from '@tsq/daemon'

import {
  type Recorded,
  type RecordedConnection,
  type RecordedPublish,
  type Records,
  recordsOf,
} from '../../record/format/recorded.ts'
import { ResponseIndex } from './response-index.ts'

/** A publish and nsqd's response: an error code, empty for OK, or undefined if it was not captured. */
export interface PublishOutcome {
  readonly publish: RecordedPublish
  readonly code: string | undefined
  /** The index of its recording. Sequence numbers are per recording. */
  readonly source: number
}

/** Batches of consecutive publishes. */
export type Publishes = AsyncGenerator<readonly PublishOutcome[]>

/**
 * The read-ahead in microseconds. Responses are recorded after their publishes, and some publishes are slightly out of
 * order. A time that is further back means that the clock was set back.
 */
export const AHEAD = 10_000_000
const AHEAD_BYTES = 16 * 1024 * 1024

export interface OrderOptions {
  readonly source?: number
  /** In microseconds; 0 to wait for nothing. */
  readonly ahead?: number
  /** Everything is released when no block arrives for this long. */
  readonly quietMs?: number | undefined
  readonly onOther?: (record: Exclude<Recorded, RecordedPublish>) => void
}

/** The publishes of a recording in time order, with their responses. Nothing is sorted across a step of the clock. */
export async function* inOrder(
  blocks: AsyncIterable<Records>,
  { source = 0, ahead = AHEAD, quietMs, onOther }: OrderOptions = {},
): Publishes {
  const responses = new ResponseIndex()
  const held = new ReadAhead()
  let newest = 0
  const outcome = (publishes: readonly RecordedPublish[]): readonly PublishOutcome[] =>
    publishes.map((publish) => ({ publish, code: responses.take(publish.sequence), source }))
  for await (const block of quietMs === undefined ? blocks : withPauses(blocks, quietMs)) {
    if (block === undefined) {
      while (!held.isEmpty) for (const publishes of held.next()) yield outcome(publishes)
      continue
    }
    for (const record of block.others) {
      if (record.kind === 'outcome') responses.add(record)
      else onOther?.(record)
    }
    if (block.from > block.to) continue
    for (const [index, part] of splitAtSteps(block, newest).entries()) {
      if (index > 0) {
        while (!held.isEmpty) for (const publishes of held.next()) yield outcome(publishes)
        newest = 0
      }
      if (part.from <= part.to) held.add(part)
      newest = Math.max(newest, part.to)
    }
    while (held.bytes > AHEAD_BYTES || newest - held.firstTo >= ahead) {
      for (const publishes of held.next()) yield outcome(publishes)
    }
  }
  while (!held.isEmpty) for (const publishes of held.next()) yield outcome(publishes)
}

/** Each part but the first begins where the clock was set back. @param newest the latest time before the block */
function splitAtSteps(block: Records, newest: number): readonly Records[] {
  const latest = block.isInOrder ? newest : Math.max(newest, block.to)
  if (block.from >= latest - AHEAD) return [block]
  const parts: RecordedPublish[][] = [[]]
  let high = newest
  for (const publish of [...block.publishes()].flat()) {
    if (publish.at < high - AHEAD) parts.push([])
    high = publish.at < high - AHEAD ? publish.at : Math.max(high, publish.at)
    parts.at(-1)!.push(publish)
  }
  return parts.map(recordsOf)
}

/** Sorts by time, but keeps each connection's order, which a small step of the clock would change. */
function sortByTime(publishes: readonly RecordedPublish[]): RecordedPublish[] {
  const latest = new Map<number, number>()
  const timed = publishes.map((publish) => {
    const at = Math.max(publish.at, latest.get(publish.connection.number) ?? 0)
    latest.set(publish.connection.number, at)
    return { at, publish }
  })
  return timed.toSorted((one, other) => one.at - other.at).map(({ publish }) => publish)
}

/** Yields undefined once when the next block takes longer than `quietMs`. */
export async function* withPauses<T>(
  blocks: AsyncIterable<T>,
  quietMs: number,
): AsyncGenerator<T | undefined> {
  const iterator = blocks[Symbol.asyncIterator]()
  for (;;) {
    const next = iterator.next()
    const first = await withTimeout(systemTimers, quietMs, next, () => undefined)
    if (first === undefined) yield undefined
    const result = await next
    if (result.done === true) return
    yield result.value
  }
}

/** The read-ahead buffer. Its blocks are decoded into objects only when they are released. */
class ReadAhead {
  bytes = 0
  #blocks: Records[] = []
  /** Publishes of overlapping blocks that are later than the block released last. */
  #rest: readonly RecordedPublish[] = []

  get isEmpty(): boolean {
    return this.#blocks.length === 0 && this.#rest.length === 0
  }

  /** The time of the oldest block's last publish; infinite without a block. */
  get firstTo(): number {
    return this.#blocks[0]?.to ?? Number.POSITIVE_INFINITY
  }

  add(block: Records): void {
    this.#blocks.push(block)
    this.bytes += block.bytes
  }

  /** Takes the publishes up to the end of the oldest block, in order. */
  next(): Iterable<readonly RecordedPublish[]> {
    const end = this.firstTo
    const last = this.#blocks.findLastIndex((block) => block.from < end)
    const due = this.#blocks.splice(0, Math.max(0, last) + 1)
    for (const { bytes } of due) this.bytes -= bytes
    // Blocks rarely overlap.
    if (due.length === 1 && due[0]!.isInOrder && this.#rest.length === 0) return due[0]!.publishes()
    const publishes = sortByTime(
      [this.#rest, ...due.flatMap((block) => [...block.publishes()])].flat(),
    )
    const later = publishes.findIndex(({ at }) => at > end)
    const count = later === -1 ? publishes.length : later
    this.#rest = publishes.slice(count)
    return [publishes.slice(0, count)]
  }
}

/** The read position in one of the merged recordings. */
class MergeCursor {
  readonly #rest: Publishes
  #run: readonly PublishOutcome[] = []
  #next = 0

  constructor(rest: Publishes) {
    this.#rest = rest
  }

  /** Undefined at the end. */
  get first(): PublishOutcome | undefined {
    return this.#run[this.#next]
  }

  advance(): void {
    this.#next += 1
  }

  async fill(): Promise<void> {
    while (this.#next === this.#run.length) {
      const { done, value } = await this.#rest.next()
      if (done === true) return
      this.#run = value
      this.#next = 0
    }
  }
}

/** Merges recordings by time. Connections are renumbered so that they stay distinct. */
export async function* mergeByTime(sources: readonly Publishes[]): Publishes {
  const [only] = sources
  if (sources.length === 1) {
    yield* only!
    return
  }
  const connections = new WeakMap<RecordedConnection, RecordedConnection>()
  const numbered = ({ publish, code, source }: PublishOutcome, index: number): PublishOutcome => {
    const { connection } = publish
    const number = connection.number * sources.length + index
    const known = connections.get(connection) ?? { ...connection, number }
    connections.set(connection, known)
    return { publish: { ...publish, connection: known }, code, source }
  }
  const cursors = sources.map((source) => new MergeCursor(source))
  for (;;) {
    await Promise.all(cursors.map((cursor) => cursor.fill()))
    const run: PublishOutcome[] = []
    // Stop when a cursor's batch runs out: its next batch may hold the earliest publish.
    for (let isAllThere = true; isAllThere;) {
      let first = -1
      let at = Number.POSITIVE_INFINITY
      for (const [index, cursor] of cursors.entries()) {
        const time = cursor.first?.publish.at ?? Number.POSITIVE_INFINITY
        if (time >= at) continue
        first = index
        at = time
      }
      if (first === -1) break
      const cursor = cursors[first]!
      run.push(numbered(cursor.first!, first))
      cursor.advance()
      isAllThere = cursor.first !== undefined
    }
    if (run.length === 0) return
    yield run
  }
}
