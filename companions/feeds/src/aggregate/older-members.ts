import { LRUCache } from 'lru-cache'

import type { FeedId } from '../feed-id.ts'
import type { Groups } from '../groups.ts'
import { POSTED } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'
import { type Member, ownMembers } from './members.ts'
import { GroupQuota } from './window.ts'

/** Over all feeds. */
const MAX_CACHED_MEMBERS = 100_000

interface Scan {
  /** It covers all lower ids. */
  readonly before: string
  readonly members: Promise<readonly Member[]>
}

/**
 * Finds the groups behind a large one, among a feed's own activities. That can mean reading all of `--feed-size`, so the
 * result is cached until one of those older activities changes.
 */
export class OlderMembers implements Observer {
  readonly #store: StoreReads
  readonly #groups: Groups
  readonly #limit: number
  readonly #scans: LRUCache<string, Scan>

  constructor(store: StoreReads, groups: Groups, limit: number) {
    this.#store = store
    this.#groups = groups
    this.#limit = limit
    this.#scans = new LRUCache({ max: Math.ceil(MAX_CACHED_MEMBERS / limit) })
  }

  changed(changes: readonly Change[]): void {
    if (this.#scans.size === 0) return
    for (const [key] of changes) {
      if (!key.startsWith(POSTED)) continue
      const [, feed = '', id = ''] = key.split(' ')
      if (id < (this.#scans.peek(feed)?.before ?? '')) this.#scans.delete(feed)
    }
  }

  forget(): void {
    this.#scans.clear()
  }

  /** The activities with lower ids that can still count for their groups, newest first. */
  async of(feed: FeedId, before: string): Promise<Member[]> {
    let scan = this.#scans.get(feed)
    if (scan === undefined || scan.before < before) {
      scan = { before, members: this.#read(feed, before, scan) }
      this.#scans.set(feed, scan)
      // Do not cache a failure.
      scan.members.catch(() => this.#scans.delete(feed))
    }
    return (await scan.members).filter(({ entry }) => entry.id < before)
  }

  async #read(feed: FeedId, before: string, earlier: Scan | undefined): Promise<Member[]> {
    const quota = new GroupQuota(this.#limit)
    const counts = ({ key }: Member): boolean => quota.take(key)
    const found: Member[] = []
    for await (const chunk of ownMembers(this.#store, this.#groups, feed, before)) {
      const unknown = chunk.filter(({ entry }) => entry.id >= (earlier?.before ?? ''))
      found.push(...unknown.filter(counts))
      if (quota.isUsedUp || unknown.length < chunk.length) break
    }
    return [...found, ...((await earlier?.members) ?? []).filter(counts)]
  }
}
