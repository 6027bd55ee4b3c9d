// Turns the changes of feeds into the messages that Stream's clients expect.

import { isLosslessNumber, parseJson } from '@tsq/daemon/json'
import { LRUCache } from 'lru-cache'

import type { Activity } from '../activity/activity.ts'
import { timeOfId } from '../activity/ids.ts'
import { formatTime } from '../activity/time.ts'
import { REFERENCES_ONLY } from '../enrich/enrichment.ts'
import { keyIn } from '../groups.ts'
import type { Context } from '../http/route.ts'
import { readTexts } from '../timelines/timeline.ts'
import type { FeedChange } from '../timelines/updates.ts'

/** Additions and removals remembered to suppress repeats. */
const MAX_DEDUPLICATED = 50_000

export class RealtimeMessageBuilder {
  readonly #context: Pick<Context, 'store' | 'enricher' | 'groups'>
  /** Whether the last message about an activity in a feed added it. */
  readonly #sent = new LRUCache<string, boolean>({ max: MAX_DEDUPLICATED })

  constructor(context: Pick<Context, 'store' | 'enricher' | 'groups'>) {
    this.#context = context
  }

  /**
   * Undefined if nothing is new. Clients count messages, and an activity can reach a feed twice: by a redelivered job,
   * or through two followed feeds.
   */
  async messageFor(change: FeedChange): Promise<object | undefined> {
    const { store, enricher, groups } = this.#context
    const { feed, foreignIds } = change
    const unsent = (ids: readonly string[], isPresent: boolean): string[] =>
      ids.filter((id) => {
        const isRepeat = this.#sent.get(`${feed} ${id}`) === isPresent
        this.#sent.set(`${feed} ${id}`, isPresent)
        return !isRepeat
      })
    const [added, deleted] = [unsent(change.new, true), unsent(change.deleted, false)]
    const group = groups.of(feed)
    const [texts, stored] = await Promise.all([
      enricher.activities(added, REFERENCES_ONLY),
      group.type === 'flat' ? [] : readTexts(store, added),
    ])
    const activities = texts.flatMap((text, at) => {
      if (text === undefined) return []
      const key = stored[at] && keyIn(group, parseJson(stored[at]) as Activity, feed)
      return [
        {
          ...parseForFaye(text),
          origin: change.origins[added[at]!] ?? null,
          ...(key !== undefined && { group: key }),
        },
      ]
    })
    if (activities.length + deleted.length === 0) return undefined
    return {
      feed,
      new: activities,
      deleted,
      deleted_foreign_ids: deleted.flatMap((id) =>
        foreignIds[id] === undefined ? [] : [[foreignIds[id], formatTime(timeOfId(id))]],
      ),
      published_at: new Date().toISOString(),
    }
  }
}

/** Faye writes messages with `JSON.stringify`, so a number that a double would round is sent as a string of its digits. */
function parseForFaye(text: string): object {
  return JSON.parse(JSON.stringify(parseJson(text), keepDigits)) as object
}

/** A replacer's `value` is the result of `toJSON`, so this reads the member itself. */
function keepDigits(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const member = this[key]
  return isLosslessNumber(member) ? member.digits : value
}
