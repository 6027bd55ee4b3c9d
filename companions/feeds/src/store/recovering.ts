// A write that fails may leave part of a record in LevelDB's log. LevelDB would go on accepting writes
// behind that part, and drop them as damaged when it is next opened. So after a failed write nothing
// more is written until the store has been reopened, which starts a new log.
//
// Reopening needs a disk that works, so the old store serves reads until a check of the disk passes.
// The failed write may be whole in the log and reappear. It is then undone, so that the reopened
// store is the one that readers and caches have seen, and a write that is based on their reads is right.

import type { Logger } from '@tsq/daemon'
import { named } from '@tsq/protocol/system-errors'

import type { Change, Entry, Range, Store } from './store.ts'

const FIRST_RETRY_MS = 100
const MAX_RETRY_MS = 2_000

export interface Reopenable {
  /** @throws unless the disk seems able to take what reopening writes. */
  checkDisk(): Promise<void>
  reopen(): Promise<Store>
}

interface Failure {
  reason: string
  /** The keys of the failed write. */
  readonly keys: readonly string[]
  /** Their values before it. */
  values?: readonly (string | undefined)[]
}

/** A store that refuses writes after one has failed, and recovers by itself. */
export class RecoveringStore implements Store {
  readonly #source: Reopenable
  readonly #logger: Logger
  /** Undefined while it is reopened, and after that has failed. */
  #store: Store | undefined
  #failure: Failure | undefined
  /** The end of the queue of writes and recoveries, which run one at a time. */
  #last: Promise<unknown> = Promise.resolve()
  #reopening: Promise<unknown> | undefined
  #reads = 0
  #onReadsDone: (() => void) | undefined
  #retry: NodeJS.Timeout | undefined
  #closing: Promise<void> | undefined

  constructor(store: Store, source: Reopenable, logger: Logger) {
    this.#store = store
    this.#source = source
    this.#logger = logger
  }

  get problem(): string | undefined {
    return this.#failure && `the store cannot be written: ${this.#failure.reason}`
  }

  get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.#read((store) => store.get(keys))
  }

  range(range: Range): Promise<Entry[]> {
    return this.#read((store) => store.range(range))
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return
    await this.#enqueue(async () => {
      if (this.#failure !== undefined) throw new Error(this.problem)
      try {
        await this.#store!.write(changes)
      } catch (error) {
        this.#failure = { reason: reasonOf(error), keys: changes.map(([key]) => key) }
        this.#logger.error('STORE: a write failed; writes wait until the disk works', {
          err: error,
        })
        this.#recoverLater(this.#failure, FIRST_RETRY_MS)
        throw error
      }
    })
  }

  close(): Promise<void> {
    clearTimeout(this.#retry)
    return (this.#closing ??= this.#enqueue(async () => this.#store?.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#last.then(work)
    this.#last = done.catch(() => {})
    return done
  }

  async #read<T>(read: (store: Store) => Promise<T>): Promise<T> {
    if (this.#reopening !== undefined) await this.#reopening
    if (this.#store === undefined) throw new Error(`the store is closed: ${this.#failure?.reason}`)
    this.#reads += 1
    try {
      return await read(this.#store)
    } finally {
      this.#reads -= 1
      if (this.#reads === 0) this.#onReadsDone?.()
    }
  }

  #recoverLater(failure: Failure, delayMs: number): void {
    if (this.#closing !== undefined) return
    this.#retry = setTimeout(() => {
      this.#enqueue(() => this.#recover(failure)).catch((error: unknown) => {
        failure.reason = reasonOf(error)
        this.#recoverLater(failure, Math.min(2 * delayMs, MAX_RETRY_MS))
      })
    }, delayMs).unref()
  }

  async #recover(failure: Failure): Promise<void> {
    await this.#source.checkDisk()
    const values = (failure.values ??= await this.get(failure.keys))
    const reopened = this.#reopen(failure.keys, values)
    this.#reopening = reopened.catch(() => {}).then(() => (this.#reopening = undefined))
    await reopened
    this.#failure = undefined
    this.#logger.info('STORE: writable again')
  }

  async #reopen(keys: readonly string[], values: readonly (string | undefined)[]): Promise<void> {
    if (this.#reads > 0) await new Promise<void>((resolve) => (this.#onReadsDone = resolve))
    await this.#store?.close()
    this.#store = undefined
    const store = await this.#source.reopen()
    try {
      const found = await store.get(keys)
      const changes = keys.map((key, at): Change => [key, values[at]])
      await store.write(changes.filter(([, value], at) => value !== found[at]))
    } catch (error) {
      await store.close()
      throw error
    }
    this.#store = store
  }
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? named(error).message : String(error)
}
