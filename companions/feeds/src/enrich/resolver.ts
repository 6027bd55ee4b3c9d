// Builds one enriched activity or reaction. Each lookup is written by itself; `BatchedGets` combines them.

import { parseJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import type { Activity } from '../activity/activity.ts'
import { isId } from '../activity/ids.ts'
import { responseFields } from '../activity/response-format.ts'
import {
  childrenOf,
  type Listed,
  ownedBy,
  type Reaction,
  readCounts,
  readList,
} from '../records/reaction.ts'
import { isLive, type LiveRecord, readRecord } from '../records/record.ts'
import { entryView, reactionView, splitEntryName, userView, type View } from '../records/views.ts'
import type { StoreReads } from '../store/store.ts'
import { readTexts } from '../timelines/timeline.ts'
import { type Enrichment, RECENT_REACTIONS } from './enrichment.ts'

const REFERENCE = /^S([UOAR]):(.+)$/
const REFERENCE_TYPES = { U: 'user', O: 'object', A: 'activity', R: 'reaction' } as const
const NOT_REFERENCES = new Set(['id', 'verb', 'time', 'foreign_id', 'to'])
/** References beyond these limits stay strings: activities within activities, and all within one result. */
const MAX_NESTING = 3
const MAX_REFERENCES = 200
/** Reactions within one result. Beyond it lists are cut short, while counts stay exact. */
const MAX_REACTIONS = 2_000
const LATEST_CHILDREN = 10
/** One read of this many reactions of all kinds usually saves a read for each kind. */
const MIXED_READ = 50

export class Resolver {
  /** The activities and reactions that were searched for the reader's own reactions, or would have been. */
  readonly subjects: string[] = []
  readonly #store: StoreReads
  readonly #wanted: Enrichment
  readonly #users = new Map<string, Promise<View | undefined>>()
  #referencesLeft = MAX_REFERENCES
  #reactionsLeft = MAX_REACTIONS

  constructor(store: StoreReads, wanted: Enrichment) {
    this.#store = store
    this.#wanted = wanted
  }

  /** Without `origin`; undefined if it does not exist. */
  async activity(id: string, nesting = 1): Promise<View | undefined> {
    const [[text], reactions] = await Promise.all([
      readTexts(this.#store, [id]),
      this.#reactionsTo(id),
    ])
    if (text === undefined) return undefined
    const fields = responseFields(parseJson(text) as Activity)
    if (this.#wanted.references) {
      const lookups: Promise<void>[] = []
      const names = Object.keys(fields).filter((name) => !NOT_REFERENCES.has(name))
      this.#resolveIn(fields, names, nesting, lookups)
      await Promise.all(lookups)
    }
    return Object.assign(fields, reactions)
  }

  /** With its user and children. */
  async reaction(id: string, record: LiveRecord<Reaction>): Promise<View> {
    const { ownChildren, ownChildrenKinds } = this.#wanted
    const { userId } = record.value
    const subject = childrenOf(id)
    const [user, counts] = await Promise.all([this.#user(userId), readCounts(this.#store, subject)])
    const hasChildren = kindsOf(counts, []).length > 0
    const latest = hasChildren
      ? await readList(this.#store, subject, { limit: LATEST_CHILDREN })
      : []
    const own = ownChildren ? await this.#ownOf(subject, kindsOf(counts, ownChildrenKinds)) : []
    return {
      ...reactionView(id, record),
      user: user ?? notFound('U', userId),
      latest_children: await this.#byKind(latest),
      children_counts: Object.fromEntries(counts),
      ...(ownChildren && { own_children: await this.#byKind(own) }),
    }
  }

  /** Undefined if it does not exist or is soft-deleted. */
  async reactionById(id: string): Promise<View | undefined> {
    const record = await readRecord(this.#store, 'reaction', id)
    if (!isLive(record) || record.value.isSoftDeleted === true) return undefined
    return this.reaction(id, record)
  }

  /** Replaces the references in these fields of an object or list, at any depth. */
  #resolveIn(
    holder: View,
    names: readonly string[],
    nesting: number,
    lookups: Promise<void>[],
  ): void {
    for (const name of names) {
      const value = holder[name]
      if (isObject(value) || Array.isArray(value)) {
        this.#resolveIn(value as View, Object.keys(value), nesting, lookups)
      }
      const match = typeof value === 'string' ? REFERENCE.exec(value) : null
      if (match === null) continue
      const [type, id] = [match[1] as keyof typeof REFERENCE_TYPES, match[2]!]
      if ((type === 'A' && nesting >= MAX_NESTING) || this.#referencesLeft-- <= 0) continue
      const replace = (found: View | undefined): void => {
        holder[name] = found ?? notFound(type, id)
      }
      lookups.push(this.#lookUp(type, id, nesting).then(replace))
    }
  }

  async #lookUp(type: string, id: string, nesting: number): Promise<View | undefined> {
    if (type === 'U') return this.#user(id)
    if (type === 'R') return this.reactionById(id)
    if (type === 'O') {
      const record = await readRecord(this.#store, 'entry', id)
      return isLive(record) ? entryView(id, record) : undefined
    }
    const activity = isId(id) ? await this.activity(id, nesting + 1) : undefined
    return activity && { ...activity, origin: null }
  }

  #user(id: string): Promise<View | undefined> {
    return this.#users.getOrInsertComputed(id, () =>
      readRecord(this.#store, 'user', id).then((record) =>
        isLive(record) ? userView(id, record) : undefined,
      ),
    )
  }

  async #reactionsTo(id: string): Promise<View> {
    const { counts: withCounts, own, recent, kinds: filter } = this.#wanted
    if (!withCounts && !own && !recent) return {}
    const counts = await readCounts(this.#store, id)
    const kinds = kindsOf(counts, filter)
    const shown = [...counts].filter(([kind]) => filter.length === 0 || filter.includes(kind))
    const [ownReactions, latest] = await Promise.all([
      own && this.#ownOf(id, kinds).then((listed) => this.#byKind(listed)),
      recent && this.#latestOf(id, kinds, counts),
    ])
    return {
      ...(withCounts && { reaction_counts: Object.fromEntries(shown) }),
      ...(ownReactions && { own_reactions: ownReactions }),
      ...latest,
    }
  }

  async #latestOf(
    id: string,
    kinds: readonly string[],
    counts: ReadonlyMap<string, number>,
  ): Promise<View> {
    const { recentLimit, isOldestFirst, baseUrl } = this.#wanted
    const listed = await this.#firstOfEach(id, kinds, recentLimit, isOldestFirst)
    const lastOfKind = new Map(listed.map((one) => [one.kind, one.id]))
    const extra = [...lastOfKind].map(([kind, last]) => {
      const cursor = `${isOldestFirst ? 'id_gt' : 'id_lt'}=${encodeURIComponent(last)}`
      const list = `${baseUrl}reaction/activity_id/${id}/${encodeURIComponent(kind)}/`
      const next = `${list}?${cursor}&limit=${recentLimit}&withOwnChildren=false`
      return [kind, { next: counts.get(kind)! > recentLimit ? next : '' }]
    })
    return {
      latest_reactions: await this.#byKind(listed),
      latest_reactions_extra: Object.fromEntries(extra),
    }
  }

  async #ownOf(subject: string, kinds: readonly string[]): Promise<Listed[]> {
    const { reader, ownIncludesAll } = this.#wanted
    if (kinds.length === 0) return []
    if (ownIncludesAll) return this.#firstOfEach(subject, kinds, RECENT_REACTIONS, false)
    this.subjects.push(subject)
    if (reader === undefined) return []
    const owner = ownedBy(subject, reader)
    const counts = await readCounts(this.#store, owner)
    return this.#firstOfEach(
      owner,
      kinds.filter((kind) => counts.has(kind)),
      RECENT_REACTIONS,
      false,
    )
  }

  /** Up to `limit` reactions of each kind. */
  async #firstOfEach(
    owner: string,
    kinds: readonly string[],
    limit: number,
    isOldestFirst: boolean,
  ): Promise<Listed[]> {
    if (kinds.length === 0 || limit === 0) return []
    const mixed = await readList(this.#store, owner, { limit: MIXED_READ, isOldestFirst })
    const lists = kinds.map(async (kind) => {
      const found = mixed.filter((one) => one.kind === kind).slice(0, limit)
      if (found.length === limit || mixed.length < MIXED_READ) return found
      return readList(this.#store, owner, { kind, limit, isOldestFirst })
    })
    return (await Promise.all(lists)).flat()
  }

  async #byKind(listed: readonly Listed[]): Promise<Record<string, View[]>> {
    if (listed.length === 0) return {}
    const taken = listed.slice(0, this.#reactionsLeft)
    this.#reactionsLeft -= taken.length
    const views = await Promise.all(taken.map(({ id }) => this.reactionById(id)))
    const byKind = new Map<string, View[]>()
    for (const [at, { kind }] of taken.entries()) {
      const view = views[at]
      if (view !== undefined) byKind.getOrInsert(kind, []).push(view)
    }
    return Object.fromEntries(byKind)
  }
}

/** The kinds that have reactions and pass the filter. */
function kindsOf(counts: ReadonlyMap<string, number>, filter: readonly string[]): string[] {
  return [...counts.keys()].filter(
    (kind) => counts.get(kind)! > 0 && (filter.length === 0 || filter.includes(kind)),
  )
}

function notFound(type: keyof typeof REFERENCE_TYPES, id: string): View {
  return {
    error: 'ReferenceNotFound',
    reference: `S${type}:${id}`,
    reference_type: REFERENCE_TYPES[type],
    ...(type === 'O' ? splitEntryName(id) : { id }),
  }
}
