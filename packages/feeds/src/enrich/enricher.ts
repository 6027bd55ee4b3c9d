import { stringifyJson } from '@tsq/daemon/json'

import type { Reaction } from '../records/reaction.ts'
import type { LiveRecord } from '../records/record.ts'
import { BatchedGets } from '../store/batched-gets.ts'
import type { Observer } from '../store/observed.ts'
import type { StoreReads } from '../store/store.ts'
import { DerivedTexts } from './derived-texts.ts'
import type { Enrichment } from './enrichment.ts'
import { Resolver } from './resolver.ts'

/** Renders enriched activities and reactions as JSON. */
export class Enricher {
  readonly #store: StoreReads
  readonly #texts: DerivedTexts

  constructor(store: StoreReads, cacheBytes: number) {
    this.#store = new BatchedGets(store)
    this.#texts = new DerivedTexts(cacheBytes)
  }

  /** Must be told of every write. */
  get cache(): Observer {
    return this.#texts
  }

  /** Without `origin`; undefined for an activity that does not exist. */
  async activities(ids: readonly string[], wanted: Enrichment): Promise<(string | undefined)[]> {
    const options = JSON.stringify(Object.values(wanted))
    const texts = ids.map((id) => this.#texts.cached(id + options))
    if (!texts.includes(undefined)) return texts
    const render = (id: string): Promise<string | undefined> =>
      this.#texts.derive(id + options, this.#store, async (store) => {
        const activity = await new Resolver(store, wanted).activity(id)
        return activity && stringifyJson(activity)
      })
    return Promise.all(ids.map(async (id, at) => texts[at] ?? render(id)))
  }

  async reaction(id: string, record: LiveRecord<Reaction>, wanted: Enrichment): Promise<string> {
    return stringifyJson(await new Resolver(this.#store, wanted).reaction(id, record))
  }
}
