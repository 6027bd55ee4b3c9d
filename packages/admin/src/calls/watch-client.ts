// The client of `POST /watch` on one node. All its watches share one waiting request.
// See docs/reference/job-calls.md#watching-jobs.

import {
  type JobUpdate,
  MAX_WATCHES_PER_REQUEST,
  type WatchRequest,
  type WatchResponse,
} from '@tsq/protocol'

import { SourceError } from '../http/upstream-error.ts'

/** How long a request waits for an update. A node that has fallen silent is noticed that much later. */
const WAIT_MS = 5_000

export interface WatchListener {
  /** Any outcome but `changed` is the last call. */
  onUpdate(update: JobUpdate): void
  /** A request has failed, which ends all watches. */
  onError(error: unknown): void
}

/** With `message_id`, a watch that is sent again follows the same job. */
type Keyed<Watch> = Watch & { readonly key: number; message_id?: string | undefined }

/** What is known of one watcher in nsqd. The responses for an earlier one are ignored. */
interface Session {
  watcher: string | undefined
  isWaiting: boolean
  isEditing: boolean
}

export class WatchClient<Watch extends object> {
  readonly #send: (request: WatchRequest<Keyed<Watch>>) => Promise<WatchResponse>
  readonly #watches = new Map<number, { watch: Keyed<Watch>; listener: WatchListener }>()
  /** The keys of the watches that nsqd has not been sent. */
  readonly #unsent = new Set<number>()
  #forgotten: number[] = []
  #session = newSession()
  #lastKey = 0
  #isScheduled = false
  /** Whether the watcher replaces a lost one, and nsqd has not recognized it yet. */
  #isReplacement = false

  /** @param send rejects with a {@link SourceError}. */
  constructor(send: (request: WatchRequest<Keyed<Watch>>) => Promise<WatchResponse>) {
    this.#send = send
  }

  /** Returns a function that ends the watch. */
  watch(watch: Watch, listener: WatchListener): () => void {
    const key = ++this.#lastKey
    if (this.#watches.size === 0) this.#isReplacement = false
    this.#watches.set(key, { watch: { ...watch, key }, listener })
    this.#unsent.add(key)
    this.#schedule()
    return () => {
      if (!this.#watches.delete(key) || this.#unsent.delete(key)) return
      this.#forgotten.push(key)
      this.#schedule()
    }
  }

  /** Waits for the end of this turn, so that the watches that begin in it share a request. */
  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    process.nextTick(() => {
      this.#isScheduled = false
      this.#sendNext()
    })
  }

  /** While a request waits, a second one brings nsqd the changes. */
  #sendNext(): void {
    const session = this.#session
    const { watcher, isWaiting, isEditing } = session
    const hasChanges = this.#unsent.size + this.#forgotten.length > 0
    if (isEditing || (isWaiting && watcher === undefined)) return
    if (!hasChanges && (isWaiting || this.#watches.size === 0)) return
    const watch = this.#takeUnsent()
    const forget = this.#forgotten.splice(0, MAX_WATCHES_PER_REQUEST)
    const mayWait = watcher !== undefined && this.#unsent.size + this.#forgotten.length === 0
    const waitMs = isWaiting ? undefined : mayWait ? WAIT_MS : 0
    void this.#request(session, { watcher, watch, forget, wait_ms: waitMs })
  }

  async #request(session: Session, request: WatchRequest<Keyed<Watch>>): Promise<void> {
    const kind = request.wait_ms === undefined ? 'isEditing' : 'isWaiting'
    session[kind] = true
    let response: WatchResponse
    try {
      response = await this.#send(request)
    } catch (error) {
      if (session === this.#session) this.#onFailure(error)
      return
    }
    if (session !== this.#session) return
    session[kind] = false
    if (request.watcher !== undefined) this.#isReplacement = false
    if (kind === 'isWaiting') this.#receive(response)
    this.#schedule()
  }

  #takeUnsent(): Keyed<Watch>[] {
    const watches: Keyed<Watch>[] = []
    for (const key of this.#unsent) {
      if (watches.length === MAX_WATCHES_PER_REQUEST) break
      this.#unsent.delete(key)
      watches.push(this.#watches.get(key)!.watch)
    }
    return watches
  }

  #receive({ watcher, updates }: WatchResponse): void {
    this.#session.watcher = watcher
    for (const update of updates) {
      const entry = this.#watches.get(update.key)
      if (update.outcome !== 'changed') this.#watches.delete(update.key)
      // The request that ended this watch has overtaken the one that began it.
      else if (entry === undefined) this.#forgotten.push(update.key)
      else entry.watch.message_id = update.job!.message_id
      entry?.listener.onUpdate(update)
    }
  }

  #onFailure(error: unknown): void {
    this.#session = newSession()
    this.#forgotten = []
    const isLost = error instanceof SourceError && error.serverCode === 'WATCHER_NOT_FOUND'
    if (isLost && !this.#isReplacement) {
      this.#isReplacement = true
      for (const key of this.#watches.keys()) this.#unsent.add(key)
      return this.#schedule()
    }
    const ended = [...this.#watches.values()]
    this.#watches.clear()
    this.#unsent.clear()
    for (const { listener } of ended) listener.onError(error)
  }
}

function newSession(): Session {
  return { watcher: undefined, isWaiting: false, isEditing: false }
}
