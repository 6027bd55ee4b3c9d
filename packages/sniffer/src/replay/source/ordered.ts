// Hot: every recorded publish comes by here.

import type {
  Recorded,
  RecordedConnection,
  RecordedPublish,
  Records,
} from '../../record/format/recorded.ts'
import { Answers } from './answers.ts'

/** A publish and nsqd's answer to it: an error's code, empty for OK, undefined where it was not seen. */
export interface Answered {
  readonly publish: RecordedPublish
  readonly code: string | undefined
  /** Which of several recordings it is from. Sequence numbers count in each. */
  readonly source: number
}

/** Publishes that follow each other. */
export type Publishes = AsyncGenerator<readonly Answered[]>

/** How far it is read ahead: answers come later than publishes, and some publishes are a little out of order. */
const AHEAD = 10_000_000
const AHEAD_BYTES = 16 * 1024 * 1024

export interface OrderOptions {
  readonly source?: number
  /** In microseconds; 0 to wait for nothing. */
  readonly ahead?: number
  /** Everything is released when no block arrives for this long. */
  readonly quietMs?: number | undefined
  readonly onOther?: (record: Exclude<Recorded, RecordedPublish>) => void
}

/** The publishes of a recording in the order of their times, with their answers. */
export async function* inOrder(
  blocks: AsyncIterable<Records>,
  { source = 0, ahead = AHEAD, quietMs, onOther }: OrderOptions = {},
): Publishes {
  const answers = new Answers()
  const held = new Held()
  let newest = 0
  const answered = (publishes: readonly RecordedPublish[]): readonly Answered[] =>
    publishes.map((publish) => ({ publish, code: answers.take(publish.sequence), source }))
  for await (const block of quietMs === undefined ? blocks : withPauses(blocks, quietMs)) {
    if (block === undefined) {
      while (!held.isEmpty) for (const publishes of held.next()) yield answered(publishes)
      continue
    }
    for (const record of block.others) {
      if (record.kind === 'outcome') answers.add(record)
      else onOther?.(record)
    }
    if (block.from > block.to) continue
    held.add(block)
    newest = Math.max(newest, block.to)
    while (held.bytes > AHEAD_BYTES || newest - held.firstTo >= ahead) {
      for (const publishes of held.next()) yield answered(publishes)
    }
  }
  while (!held.isEmpty) for (const publishes of held.next()) yield answered(publishes)
}

/** Yields undefined once when the next block takes longer than `quietMs`. */
async function* withPauses(
  blocks: AsyncIterable<Records>,
  quietMs: number,
): AsyncGenerator<Records | undefined> {
  const iterator = blocks[Symbol.asyncIterator]()
  for (;;) {
    const next = iterator.next()
    let timer: NodeJS.Timeout | undefined
    const pause = new Promise<undefined>(
      (resolve) => (timer = setTimeout(resolve, quietMs, undefined)),
    )
    const first = await Promise.race([next, pause]).finally(() => clearTimeout(timer))
    if (first === undefined) yield undefined
    const result = await next
    if (result.done === true) return
    yield result.value
  }
}

/** Blocks whose turn has not come. Only some of their publishes are objects at a time. */
class Held {
  bytes = 0
  #blocks: Records[] = []
  /** Publishes of other blocks that came after the end of the one that was next. */
  #rest: readonly RecordedPublish[] = []

  get isEmpty(): boolean {
    return this.#blocks.length === 0 && this.#rest.length === 0
  }

  /** When the last publish of the oldest block was; infinite without a block. */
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
    const isDue = (block: Records): boolean => block === this.#blocks[0] || block.from < end
    const due = this.#blocks.filter(isDue)
    this.#blocks = this.#blocks.filter((block) => !due.includes(block))
    for (const { bytes } of due) this.bytes -= bytes
    // Most often blocks follow each other.
    if (due.length === 1 && due[0]!.isInOrder && this.#rest.length === 0) return due[0]!.publishes()
    const publishes = [this.#rest, ...due.flatMap((block) => [...block.publishes()])]
      .flat()
      .toSorted((one, other) => one.at - other.at)
    const later = publishes.findIndex(({ at }) => at > end)
    const count = later === -1 ? publishes.length : later
    this.#rest = publishes.slice(count)
    return [publishes.slice(0, count)]
  }
}

/** Where one of several recordings is. */
class Head {
  readonly #rest: Publishes
  #run: readonly Answered[] = []
  #next = 0

  constructor(rest: Publishes) {
    this.#rest = rest
  }

  /** Undefined at the end. */
  get first(): Answered | undefined {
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

/** Several recordings as one, by time. Connections of different recordings stay apart. */
export async function* together(sources: readonly Publishes[]): Publishes {
  const [only] = sources
  if (sources.length === 1) {
    yield* only!
    return
  }
  const connections = new WeakMap<RecordedConnection, RecordedConnection>()
  const numbered = ({ publish, code, source }: Answered, index: number): Answered => {
    const { connection } = publish
    const number = connection.number * sources.length + index
    const known = connections.get(connection) ?? { ...connection, number }
    connections.set(connection, known)
    return { publish: { ...publish, connection: known }, code, source }
  }
  const heads = sources.map((source) => new Head(source))
  for (;;) {
    await Promise.all(heads.map((head) => head.fill()))
    const run: Answered[] = []
    // Until one has to be read on, which may have the next publish.
    for (let isAllThere = true; isAllThere;) {
      let first = -1
      let at = Number.POSITIVE_INFINITY
      for (const [index, head] of heads.entries()) {
        const time = head.first?.publish.at ?? Number.POSITIVE_INFINITY
        if (time >= at) continue
        first = index
        at = time
      }
      if (first === -1) break
      const head = heads[first]!
      run.push(numbered(head.first!, first))
      head.advance()
      isAllThere = head.first !== undefined
    }
    if (run.length === 0) return
    yield run
  }
}
