import { countsKey, ownedBy, type Reaction } from '../records/reaction.ts'
import type { LiveRecord } from '../records/record.ts'
import { BatchedGets } from '../store/batched-gets.ts'
import type { Observer } from '../store/observed.ts'
import type { StoreReads } from '../store/store.ts'
import { RenderCache, type Rendered } from './render-cache.ts'
import type { Enrichment } from './enrichment.ts'
import { Resolver } from './resolver.ts'

/** Renders enriched activities and reactions as JSON. */
export class Enricher {
  readonly #store: StoreReads
  readonly #texts: RenderCache

  constructor(store: StoreReads, cacheBytes: number) {
    this.#store = new BatchedGets(store)
    this.#texts = new RenderCache(cacheBytes)
  }

  /** Must observe every write. */
  get cache(): Observer {
    return this.#texts
  }

  /**
   * Without `origin`; undefined for an activity that does not exist. Most readers have reacted to few activities of a
   * page, so they share the texts of the others (bench/feeds/enriched.ts).
   */
  async activities(ids: readonly string[], wanted: Enrichment): Promise<(string | undefined)[]> {
    const { reader } = wanted
    const shared = await this.#render(ids, { ...wanted, reader: undefined })
    const texts = shared.map((rendered) => rendered?.text)
    if (reader === undefined) return texts
    const lookups = shared.flatMap((rendered, at) =>
      (rendered?.subjects ?? []).map((subject) => ({
        at,
        key: countsKey(ownedBy(subject, reader)),
      })),
    )
    const counts = await this.#store.get(lookups.map(({ key }) => key))
    const indexes = [
      ...new Set(lookups.filter((_, index) => counts[index] !== undefined).map(({ at }) => at)),
    ]
    const personal = await this.#render(
      indexes.map((at) => ids[at]!),
      wanted,
    )
    for (const [index, at] of indexes.entries()) texts[at] = personal[index]?.text
    return texts
  }

  async #render(ids: readonly string[], wanted: Enrichment): Promise<(Rendered | undefined)[]> {
    const options = JSON.stringify(Object.values(wanted))
    const known = ids.map((id) => this.#texts.cached(id + options))
    if (!known.includes(undefined)) return known
    const render = (id: string): Promise<Rendered | undefined> =>
      this.#texts.derive(id + options, this.#store, async (store) => {
        const resolver = new Resolver(store, wanted)
        const activity = await resolver.activity(id)
        return activity && { text: JSON.stringify(activity), subjects: resolver.subjects }
      })
    return Promise.all(ids.map(async (id, at) => known[at] ?? render(id)))
  }

  async reaction(id: string, record: LiveRecord<Reaction>, wanted: Enrichment): Promise<string> {
    return JSON.stringify(await new Resolver(this.#store, wanted).reaction(id, record))
  }
}
