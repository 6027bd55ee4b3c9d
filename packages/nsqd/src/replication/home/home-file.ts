// topics/.home: which home a data path has, and the ledger of that home. Lines of JSON:
//
// file => home topic* stretch* crc
//
// The last line is the CRC-32C of everything before it. A wrong `record` would lose messages.
// It goes as far as `record`. The own disk may have lost what stands behind, for it was not synced yet.

import { crc32c } from '@node-rs/crc32'
import { type Clock, doAll, type LogFiles, type Steps, TimeSlicer } from '@tsq/broker'

import { Ledger, type Messages, type Place, Stretch } from '../letting-go/ledger.ts'
import type { Kept } from '../letting-go/kept.ts'

const INTERVAL_MS = 5_000
const VERSION = 1
/** While the own disk syncs nothing, more of them are of no use. */
const MAX_MARKS = 100

export interface HomeFileParts {
  readonly files: LogFiles
  readonly clock: Clock
  readonly file: string
  /** Checkpoints are on the own disk after twice this time. */
  readonly syncTimeoutMs: number
  /** What the home is a copy of. */
  readonly kept: Pick<Kept, 'topics'>
  /** Told why the file could not be written. It is tried again. */
  onFailure(error: unknown): void
}

/** What the file says. */
export interface KnownHome {
  readonly home: string
  /** Tells the data path from all others. */
  readonly key: string
  /** `--replicated-topics` as the home knows it; undefined in files of older versions. */
  readonly patterns: string | undefined
  /** The own disk has all that stands in records up to this one. */
  readonly record: number
  /** Has to be given all records behind that one. */
  readonly ledger: Ledger
}

interface SavedHome extends Omit<KnownHome, 'ledger'> {
  readonly version: number
  readonly hasAll: boolean
  readonly owner: Place | undefined
}

interface SavedTopic {
  readonly epoch: number
  readonly end: number
  readonly state: Place | undefined
  readonly settings?: Place | undefined
  readonly channels: readonly (readonly [name: string, place: Place])[]
}

interface SavedStretch {
  readonly last: number
  readonly bytes: number
  readonly messages: readonly (readonly [epoch: number, ranges: readonly Messages[]])[]
}

/** Keeps the file of a home up to date. */
export class HomeFile {
  readonly #parts: HomeFileParts
  readonly #home: KnownHome
  readonly #slicer: TimeSlicer
  /** How far the home was whole, and when, oldest first. */
  #marks: { readonly ms: number; readonly record: number }[] = []
  #record: number
  #cancel: (() => void) | undefined

  constructor(parts: HomeFileParts, home: KnownHome) {
    this.#parts = parts
    this.#home = home
    this.#record = home.record
    this.#slicer = new TimeSlicer(parts.clock)
  }

  /** As in the file. Records behind this one must not be purged. */
  get record(): number {
    return this.#record
  }

  /** Writes the file at once, and then every 5 s. @throws what the file system reports. */
  start(): void {
    this.#replace(this.#record)
    this.#later()
  }

  /** Writes the file for the last time. All topics must be closed. @throws what the file system reports. */
  stop(): void {
    this.abandon()
    const isSynced = this.#unsyncedSinceMs() === Infinity
    this.#replace(isSynced ? this.#home.ledger.endStretch() : this.#record)
  }

  /** Writes nothing more: the home belongs to another. */
  abandon(): void {
    this.#slicer.stop()
    this.#cancel?.()
  }

  #later(): void {
    if (this.#slicer.isStopped) return
    this.#cancel = this.#parts.clock.after(INTERVAL_MS, () => void this.#run())
  }

  async #run(): Promise<void> {
    try {
      await this.#write(this.#syncedRecord())
    } catch (error) {
      if (!this.#slicer.isStopped) this.#parts.onFailure(error)
    }
    this.#later()
  }

  /** The last record of which the own disk has everything. Messages were written there before they were in the home. */
  #syncedRecord(): number {
    const { clock, syncTimeoutMs } = this.#parts
    const now = clock.now()
    if (this.#marks.length === MAX_MARKS) this.#marks.pop()
    this.#marks.push({ ms: now, record: this.#home.ledger.endStretch() })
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
    for (const topic of this.#parts.kept.topics()) {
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

  #replace(record: number): void {
    const { files, file } = this.#parts
    files.replace(file, doAll(this.#content(record)), true)
    this.#record = record
  }

  *#content(record: number): Steps<Buffer> {
    const { home, key, patterns, ledger } = this.#home
    const { hasAll, owner } = ledger
    const head: SavedHome = { version: VERSION, home, key, patterns, record, hasAll, owner }
    const lines = [JSON.stringify(head)]
    const topics = [...ledger.topics]
    const stretches = ledger.stretches.filter(({ last }) => last <= record)
    for (const [epoch, { end, state, settings, channels }] of topics) {
      const topic: SavedTopic = { epoch, end, state, settings, channels: [...channels] }
      lines.push(JSON.stringify(topic))
      yield
    }
    for (const { last, bytes, messages } of stretches) {
      const ranges = [...messages].map(([epoch, known]) => [epoch, [...known.values()]] as const)
      const stretch: SavedStretch = { last, bytes, messages: ranges }
      lines.push(JSON.stringify(stretch))
      yield
    }
    const text = `${lines.join('\n')}\n`
    return Buffer.from(`${text}${crc32c(text)}\n`)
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

/** Reads the file; undefined where there is none, or it is damaged. @param ledger to be filled. */
export function readHomeFile(
  files: LogFiles,
  file: string,
  ledger = new Ledger(),
): KnownHome | undefined {
  const content = files.readWhole(file)
  if (content === undefined) return undefined
  try {
    const lines = content.toString().trimEnd().split('\n')
    const crc = Number(lines.pop())
    if (crc !== crc32c(`${lines.join('\n')}\n`)) return undefined
    const [head, ...rest] = lines.map((line) => JSON.parse(line) as unknown)
    const { version, home, key, patterns, record, hasAll, owner } = head as SavedHome
    if (version !== VERSION) return undefined
    ledger.last = record
    ledger.hasAll = hasAll
    ledger.owner = owner
    for (const line of rest) addLine(ledger, line as SavedTopic | SavedStretch)
    return { home, key, patterns, record, ledger }
  } catch {
    return undefined
  }
}

function addLine(ledger: Ledger, line: SavedTopic | SavedStretch): void {
  if ('epoch' in line) {
    const { epoch, end, state, settings, channels } = line
    ledger.topics.set(epoch, { end, state, settings, channels: new Map(channels) })
    return
  }
  const stretch = new Stretch(line.last, line.bytes)
  for (const [epoch, ranges] of line.messages) {
    for (const range of ranges) stretch.add(epoch, range)
  }
  ledger.stretches.push(stretch)
}
