// What a log with `track_ids` knows of its jobs with children, beyond what each channel knows.
// See docs/dev/children.md#opening-a-log.

import {
  type ChannelName,
  CHILD_HEADER,
  CHILDREN_HEADER,
  HeaderFinder,
  PARENT_HEADER,
  parseFamilyLink,
  readSequence,
} from '@tsq/protocol'

import type { ChildRetries } from '../channel/host.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import { findOne } from '../log/reading/log-reader.ts'
import { childCountOf, dueMsOfParent } from '../log/parents.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import type { PartState } from '../part/part-state.ts'
import { SequenceSet } from '../window/sequence-set.ts'

const CHILD = new HeaderFinder(CHILD_HEADER, { isRare: true })
const CHILDREN = new HeaderFinder(CHILDREN_HEADER, { isRare: true })
const PARENT = new HeaderFinder(PARENT_HEADER, { isRare: true })

interface Link {
  readonly parent: number
  readonly count: number
}

/** The retry or rerun of a child, for the channel that `marker` names. */
interface Retry extends Link {
  readonly sequence: number
  readonly marker: number
  /** The parent's publish id, as the text of its header. */
  readonly parentId: string
}

const NO_PARENTS: readonly number[] = []

/** Nothing here is saved: `PendingIds` shows it every message when the log is opened or replayed. */
export class StoredFamilies {
  /** The parents that may be pending. */
  readonly #parents = new SequenceSet()
  /** The parents that were stored or read since the last {@link takeNewParents}. */
  #newParents: number[] = []
  /** The retries and reruns of parents that may be pending, each with the parent's first message. */
  readonly #repeated = new Map<number, number>()
  /** The retries of children that may be pending, by the parent's first message and then by their own. */
  readonly #retries = new Map<number, Map<number, Retry>>()
  /** For each publish id, the latest of those parents. */
  readonly #retriedById = new Map<string, number>()
  /** The children that were read since the last {@link takeOrphans}, by the text of their link. */
  readonly #children = new Map<string, Link & { readonly sequences: number[] }>()
  /** The retries that were read since the last {@link linkReturned}. */
  #returned: Retry[] = []
  #oldest: { readonly parent: number; readonly addedMs: number } | undefined
  readonly #part: PartState
  readonly #isPending: (sequence: number) => boolean

  constructor(part: PartState, isPending: (sequence: number) => boolean) {
    this.#part = part
    this.#isPending = isPending
  }

  /** Whether a parent has not ended, in its first run or a later one. */
  get hasPendingParent(): boolean {
    this.sweep()
    return this.#parents.count + this.#repeated.size > 0
  }

  /** Whether a pending message is a parent in its first run. */
  isParent(sequence: number): boolean {
    return this.#parents.has(sequence)
  }

  /** Forgets the oldest parents and retries that have ended. */
  sweep(): void {
    const parents = this.#parents
    while (parents.count > 0 && !this.#isPending(parents.next())) parents.delete(parents.next())
    this.#sweepOldest(this.#repeated)
    for (const [parent, retries] of this.#retries) {
      this.#sweepOldest(retries)
      if (retries.size > 0) break
      this.#retries.delete(parent)
    }
    for (const [id, parent] of this.#retriedById) {
      if (this.#retries.has(parent)) break
      this.#retriedById.delete(id)
    }
  }

  #sweepOldest(bySequence: Map<number, unknown>): void {
    for (const sequence of bySequence.keys()) {
      if (this.#isPending(sequence)) return
      bySequence.delete(sequence)
    }
  }

  /**
   * When the oldest parent that has not ended was added, in Unix ms; Infinity if there is none.
   * It is 0 if that is unknown, as for a parent that runs again.
   */
  oldestParentMs(): number {
    this.sweep()
    if (this.#repeated.size > 0) return 0
    const parent = this.#parents.next()
    if (parent >= this.#part.log.committedSequence) return Infinity
    if (this.#oldest?.parent === parent) return this.#oldest.addedMs
    const found = findOne(this.#part.log, parent)
    if (found.kind !== 'frame') return 0
    return (this.#oldest = { parent, addedMs: publishedMsAt(found.bytes, found.start) }).addedMs
  }

  addParent(sequence: number): void {
    // An idle topic is swept, and a busy one forgets its former parents here.
    this.sweep()
    this.#noteParent(sequence)
  }

  #noteParent(sequence: number): void {
    this.#parents.add(sequence)
    this.#newParents.push(sequence)
  }

  /** Hot: runs for every commit. */
  takeNewParents(): readonly number[] {
    const parents = this.#newParents
    if (parents.length === 0) return NO_PARENTS
    this.#newParents = []
    return parents
  }

  /**
   * Notes a stored message, whose headers span `headers`…`body`. The log may be being scanned, so
   * {@link takeOrphans} and {@link linkReturned} do the rest.
   */
  read(sequence: number, source: Buffer, headers: number, body: number, dueMs: number): void {
    if (childCountOf(dueMs) !== undefined && this.#isPending(sequence)) this.#noteParent(sequence)
    if (dueMs < 0 && headers < body && CHILDREN.find(source, headers, body))
      this.#repeated.set(sequence, this.#firstMessageOf(sequence, source))
    if (headers === body || !CHILD.find(source, headers, body) || !this.#isPending(sequence)) return
    const text = source.toString('latin1', CHILD.start, CHILD.end)
    const known = this.#children.get(text)
    const count = known?.count ?? parseFamilyLink(text)?.count
    if (count === undefined) return
    const parent =
      known?.parent ?? readSequence(source, CHILD.start, this.#part.idPrefixes, sequence)
    if (dueMs < 0) {
      const hasId = PARENT.find(source, headers, body)
      const parentId = hasId ? source.toString('utf8', PARENT.start, PARENT.end) : ''
      this.#returned.push({ parent, count, sequence, marker: dueMs, parentId })
      return
    }
    // A copy of a child, as from a consumer that passes headers on, is not where its header says.
    if (sequence >= parent || sequence < parent - count) return
    if (known !== undefined) known.sequences.push(sequence)
    else this.#children.set(text, { parent, count, sequences: [sequence] })
  }

  /** For a parent whose header was just found in `source`. It is 0 if the first message is in another log. */
  #firstMessageOf(repeated: number, source: Buffer): number {
    const link = parseFamilyLink(source.toString('latin1', CHILDREN.start, CHILDREN.end))
    if (link === undefined) return 0
    const first = readSequence(source, CHILDREN.start, this.#part.idPrefixes, repeated)
    return first > 0 ? first + link.count : 0
  }

  /**
   * The retries of a parent's children that a channel has pending; undefined if there is none.
   *
   * @param parent its first message, or a retry or rerun of that.
   */
  childRetriesOf(parent: number, channel: ChannelName): ChildRetries | undefined {
    const retries = this.#retries.get(this.#repeated.get(parent) ?? parent)
    const admin = retries && this.#part.channels.get(channel)?.admin
    if (retries === undefined || admin === undefined) return undefined
    const own = singleChannelMarkerOf(channel)
    const pending = [...retries.values()].filter(
      ({ sequence, marker }) =>
        !isForAnother(marker, own) && this.#isPending(sequence) && admin.isPending(sequence),
    )
    return (
      pending[0] && { pending: pending.map(({ sequence }) => sequence), total: pending[0].count }
    )
  }

  /** Whether any retry of a child may be pending. */
  get hasRetries(): boolean {
    return this.#retries.size > 0
  }

  /** The pending retries of the children of the job that has a publish id, or had it last. */
  childRetriesOfId(parentId: string): number[] {
    const retries = this.#retries.get(this.#retriedById.get(parentId) ?? 0)
    return [...(retries?.keys() ?? [])].filter((sequence) => this.#isPending(sequence))
  }

  /**
   * The children among the messages read whose parent was cancelled, or was cut off by a crash.
   *
   * @throws if a read fails.
   */
  takeOrphans(): number[] {
    const { log, removals } = this.#part
    const families = [...this.#children.values()]
    this.#children.clear()
    // After a failover, another message may have the number that the parent was to get.
    const hasParent = ({ parent, count }: Link): boolean =>
      parent < log.committedSequence &&
      log.exists(parent) &&
      !removals.isOmitted(parent) &&
      log.dueMsOf(parent) === dueMsOfParent(count)
    return families.flatMap((family) => (hasParent(family) ? [] : family.sequences))
  }

  /** Makes the parents wait for the retried children among the messages read. @throws if a read fails. */
  linkReturned(): void {
    if (this.#returned.length === 0) return
    const returned = this.#returned
    this.#returned = []
    for (const retry of returned) {
      if (retry.parent <= 0) continue
      this.#retries.getOrInsertComputed(retry.parent, () => new Map()).set(retry.sequence, retry)
      this.#retriedById.set(retry.parentId, retry.parent)
    }
    for (const channel of this.#part.channels.values()) {
      const own = singleChannelMarkerOf(channel.name)
      for (const { parent, sequence, marker } of returned)
        if (parent > 0 && !isForAnother(marker, own))
          channel.families?.addReturned(parent, sequence)
    }
  }

  /** The stored children of those messages that are parents, ascending. @throws if a read fails. */
  childrenOf(sequences: readonly number[]): number[] {
    const { log } = this.#part
    const children: number[] = []
    for (const parent of sequences) {
      if (!this.#parents.has(parent)) continue
      const first = parent - (childCountOf(log.dueMsOf(parent)) ?? 0)
      for (let at = first; at < parent; at++) children.push(at)
    }
    return children
  }
}
