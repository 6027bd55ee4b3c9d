import assert from 'node:assert/strict'

import type { Clock, Logger } from '@tsq/broker'
import { parseTopicName, type TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import type { Loss } from '../../replication/metrics.ts'
import { within } from '../deadline.ts'
import type { CatalogStore, StoredValue } from '../../replication/transport.ts'
import { TOPIC_ENTRY } from './entry-format.ts'
import { CATALOG_FORMAT, emptyEntry, type TopicEntry } from './entry.ts'

const REQUEST_MS = 2_000
const MAX_CONFLICTS = 20
/** Reads that keep failing for longer than an election are not waiting for one. */
const UNREADABLE_MS = 9_000

interface Entry {
  readonly format: number
  /** Follows the rules for topic names. */
  readonly name: string
  readonly version: number
}

/** What a catalog holds. */
export interface EntryKind<E> {
  /** For messages. */
  readonly noun: string
  readonly format: number
  readonly codec: json.Codec<E>
  empty(name: TopicName): E
}

export const TOPICS: EntryKind<TopicEntry> = {
  noun: 'topic',
  format: CATALOG_FORMAT,
  codec: TOPIC_ENTRY,
  empty: emptyEntry,
}

interface Known<E> {
  readonly entry: E
  /** 0 if the store has lost it. */
  revision: number
}

/** This node's copy of the catalog. An entry never goes back to an older version. */
export class Catalog<E extends Entry = TopicEntry> {
  /** Everything up to this revision has been read. */
  position = 0
  onChange: (entry: E) => void = () => undefined
  /** Called when the store had lost changes, and this node has written them again. */
  onLoss: (loss: Loss) => void = () => undefined
  readonly #store: CatalogStore
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #kind: EntryKind<E>
  readonly #known = new Map<string, Known<E>>()
  #entries: readonly E[] | undefined
  /** The revisions of entries that the store has in an older version. */
  readonly #outdated = new Map<string, number>()
  /** The value at {@link position}. */
  #last: Buffer | undefined
  /** The newest value that could be decoded. */
  #newest: (StoredValue & { readonly name: string }) | undefined
  #failingSinceMs = Infinity
  /** The values that {@link update} is writing. */
  readonly #writing = new Set<string>()
  #reading: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<void> | undefined

  constructor(store: CatalogStore, clock: Clock, logger: Logger, kind: EntryKind<E>) {
    this.#kind = kind
    this.#store = store
    this.#clock = clock
    this.#logger = logger
  }

  get(name: string): E | undefined {
    return this.#known.get(name)?.entry
  }

  revisionOf(name: string): number {
    return this.#known.get(name)?.revision ?? 0
  }

  /** The same array until an entry changes, so that what is derived from it can be cached. */
  get entries(): readonly E[] {
    return (this.#entries ??= Array.from(this.#known.values(), ({ entry }) => entry))
  }

  /** Reads everything that was written before this call. @throws without a response. */
  refresh(): Promise<void> {
    this.#nextRead ??= this.#readAfter(this.#reading)
    return this.#nextRead
  }

  async #readAfter(earlier: Promise<unknown>): Promise<void> {
    await earlier
    this.#nextRead = undefined
    const reading = this.#read()
    this.#reading = reading.then(
      () => (this.#failingSinceMs = Infinity),
      () => this.#readFailed(),
    )
    await reading
  }

  /** NATS replaces a stream's leader with a hung disk only after a write. Writing a value over itself changes nothing. */
  #readFailed(): void {
    const nowMs = this.#clock.now()
    this.#failingSinceMs = Math.min(this.#failingSinceMs, nowMs)
    if (nowMs - this.#failingSinceMs < UNREADABLE_MS || this.#newest === undefined) return
    const { name, value, revision } = this.#newest
    this.#store.put(name, value, revision).catch(() => undefined)
  }

  async #read(): Promise<void> {
    const firstFrom = (revision: number): Promise<StoredValue | undefined> =>
      within(this.#clock, REQUEST_MS, this.#store.firstFrom(revision))
    const { position } = this
    const last = this.#last
    if (last !== undefined) {
      // The newest value is only ever replaced by a later one, unless the store was deleted or restored from a backup.
      const found = await firstFrom(position)
      if (found && (found.revision > position || found.value.equals(last))) this.#advance(found)
      else this.#startOver()
    }
    for (;;) {
      const found = await firstFrom(this.position + 1)
      if (found === undefined) break
      this.#advance(found)
    }
    await this.#restoreLost()
  }

  /** @param next the store has nothing between {@link position} and it. */
  #advance(next: StoredValue): void {
    if (next.revision <= this.position) return
    this.#take(next)
    this.position = next.revision
    this.#last = next.value
  }

  #startOver(): void {
    this.position = 0
    this.#last = this.#newest = undefined
    this.#outdated.clear()
    for (const known of this.#known.values()) known.revision = 0
  }

  async #restoreLost(): Promise<void> {
    for (const [name, known] of this.#known) {
      if (known.revision !== 0) continue
      const revision = await this.#put(known.entry, this.#outdated.get(name) ?? 0)
      if (revision === undefined) continue
      this.#logger.warn(`the catalog had lost changes to ${this.#kind.noun} ${name}; restored them`)
      const what = `NATS has lost changes in the catalog of ${this.#kind.noun}s`
      this.onLoss({ what, isRecovered: true, isOfCatalog: true })
      this.#outdated.delete(name)
      known.revision = revision
    }
  }

  #take({ revision, value }: StoredValue): void {
    const entry = this.#decode(value, revision)
    if (entry === undefined) return
    if (revision > (this.#newest?.revision ?? 0))
      this.#newest = { name: entry.name, revision, value }
    const known = this.#known.get(entry.name)
    if (known !== undefined && revision <= known.revision) return
    if (known !== undefined && entry.version < known.entry.version) {
      this.#outdated.set(entry.name, revision)
      known.revision = 0
      return
    }
    this.#known.set(entry.name, { entry, revision })
    this.#entries = undefined
    this.onChange(entry)
  }

  #decode(value: Buffer, revision: number): E | undefined {
    const { format, codec } = this.#kind
    let problem = 'is invalid'
    try {
      const stored = JSON.parse(value.toString()) as { format: number }
      if (stored.format > format) problem = 'needs a newer tsq'
      const entry = codec.decode(stored)
      if (entry.format === format && parseTopicName(entry.name) !== undefined) return entry
    } catch {
      // Reported below.
    }
    this.#logger.error(`catalog revision ${revision} ${problem}, and is ignored`)
    return undefined
  }

  #put(entry: E, revision: number): Promise<number | undefined> {
    const value = json.toBytes(this.#kind.codec, entry)
    return within(this.#clock, REQUEST_MS, this.#store.put(entry.name, value, revision))
  }

  /** Like {@link update}, but with a single request if this node's copy is current, as it is for an entry's usual writer. */
  async updateKnown(name: TopicName, edit: (entry: E) => boolean): Promise<void> {
    const entry = structuredClone(this.get(name))
    const known = this.revisionOf(name)
    if (entry !== undefined && known !== 0 && edit(entry)) {
      const revision = await this.#put(entry, known)
      if (revision !== undefined) {
        this.#take({ revision, value: json.toBytes(this.#kind.codec, entry) })
        return
      }
    }
    await this.update(name, edit)
  }

  /**
   * Changes an entry by compare-and-set.
   *
   * @param edit changes a copy of the current entry, and returns whether to write it. It runs again after a conflict.
   * @throws what `edit` throws, or without a response. The change may then still have been stored.
   */
  async update(name: TopicName, edit: (entry: E) => boolean): Promise<void> {
    const { codec } = this.#kind
    const tried = new Set<string>()
    for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts++) {
      await this.refresh()
      // A former NATS leader with a hung disk reports a conflict for a value that the present one stores.
      const stored = tried.size > 0 ? this.get(name) : undefined
      if (stored !== undefined && tried.has(json.stringify(codec, stored))) return
      const entry = structuredClone(this.get(name)) ?? this.#kind.empty(name)
      const { version } = entry
      if (!edit(entry)) return
      // Every node would ignore an older version, and write the former entry back.
      assert(entry.version >= version, `the entry of ${name} cannot go back to an older version`)
      // Concurrent calls can arrive at the same value. Only the first of them can have stored it.
      const text = json.stringify(codec, entry)
      const isFirst = !this.#writing.has(text)
      this.#writing.add(text)
      const put = this.#put(entry, this.revisionOf(name))
      const revision = await put.finally(() => isFirst && this.#writing.delete(text))
      if (revision === undefined) {
        if (isFirst) tried.add(text)
        continue
      }
      // Nobody else has written meanwhile, so there is nothing to read.
      if (revision === this.position + 1) this.#advance({ revision, value: Buffer.from(text) })
      while ((this.get(name)?.version ?? 0) < entry.version && conflicts++ < MAX_CONFLICTS) {
        await this.refresh()
      }
      if (conflicts < MAX_CONFLICTS) return
    }
    throw new Error(`the catalog entry of ${this.#kind.noun} ${name} keeps changing`)
  }
}
