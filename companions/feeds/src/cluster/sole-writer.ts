import { ObservedStore, type Observer } from '../store/observed.ts'
import type { Store } from '../store/store.ts'
import type { Candidate, Coordinator } from './coordinator.ts'

/** For a store that only one process can open. That process is the writer until it stops. */
export class SoleWriter implements Coordinator {
  readonly store: ObservedStore
  readonly sharedId = undefined
  readonly isWriter = true
  readonly #inner: Store

  constructor(store: Store) {
    this.store = new ObservedStore(store)
    this.#inner = store
  }

  get problem(): string | undefined {
    return this.#inner.problem
  }

  addObservers(...observers: readonly Observer[]): void {
    this.store.addObservers(...observers)
  }

  async campaign(candidate: Candidate): Promise<void> {
    candidate.elected({
      store: this.store,
      announce: async (notice) => candidate.notified(notice),
      ended: new Promise(() => {}),
    })
  }

  catchUp(): undefined {
    return undefined
  }

  close(): Promise<void> {
    return this.store.close()
  }
}
