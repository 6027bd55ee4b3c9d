import type { Stamps } from '../activity/ids.ts'
import { within } from '../store/keys.ts'
import type { SharedStore } from '../store/shared-store.ts'
import type { Change, Entry, Range, Store } from '../store/store.ts'
import { type ChangeLog, LOG, type LogEntry, logKey, positionOf, summarize } from './change-log.ts'
import type { Notice, Term } from './coordinator.ts'
import { type Head, HEAD_KEY } from './head.ts'

/** Log entries are kept for this many heartbeats, and the newest one always. */
const RETAINED_HEARTBEATS = 30
const MAX_PRUNED = 10_000

export interface TermContext {
  readonly shared: SharedStore
  readonly log: ChangeLog
  readonly stamps: Stamps
  readonly notified: (notice: Notice) => void
  readonly onEnd: (reason: string) => void
}

/** A term as the writer of a shared store. It ends with the first write that fails or whose outcome is unknown. */
export class FencedTerm implements Term, Store {
  readonly store: Store = this
  readonly #ended = Promise.withResolvers<void>()
  readonly ended = this.#ended.promise
  readonly #context: TermContext
  /** The log's position at recent heartbeats. */
  readonly #positions: number[] = []
  #head: Head
  #prunedTo: number | undefined
  #last: Promise<unknown> = Promise.resolve()
  #hasEnded = false

  /** @param head as this process has just written it. */
  constructor(head: Head, context: TermContext) {
    this.#head = head
    this.#context = context
  }

  get isUnfollowed(): boolean {
    return this.#hasEnded
  }

  get(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.#context.shared.get(keys)
  }

  range(range: Range): Promise<Entry[]> {
    return this.#context.shared.range(range)
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length > 0) await this.#append(changes, undefined)
    else this.#checkTerm()
  }

  async announce(notice: Notice): Promise<void> {
    const { stamps, notified } = this.#context
    const isLocal = notice.changes.length === 0 && notice.applied.every((at) => stamps.isOwn(at))
    if (isLocal) notified(notice)
    else await this.#append([], notice)
  }

  /** Shows the others that the writer is alive, and prunes the log. */
  async heartbeat(): Promise<void> {
    if (this.#prunedTo === undefined) {
      const [oldest] = await this.range(within(LOG, 1))
      this.#prunedTo = oldest === undefined ? this.#head.position : positionOf(oldest[0]) - 1
    }
    this.#positions.push(this.#head.position)
    const from = this.#prunedTo + 1
    const before = this.#positions.length > RETAINED_HEARTBEATS ? this.#positions.shift()! : 0
    const count = Math.max(0, Math.min(before - from, MAX_PRUNED))
    const pruned = Array.from({ length: count }, (_, at): Change => [logKey(from + at), undefined])
    await this.#serialize(() => this.#swap({ beat: this.#head.beat + 1 }, pruned, false))
    this.#prunedTo += count
  }

  /** Lets another process take over at once. */
  async resign(reason: string): Promise<void> {
    await this.#serialize(async () => {
      await this.#swap({ process: 0, who: '' }, [], true)
      this.end(reason)
    }).catch(() => {})
  }

  end(reason: string): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#ended.resolve()
    this.#context.onEnd(reason)
  }

  /** The coordinator closes the shared store. */
  async close(): Promise<void> {}

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #append(changes: readonly Change[], notice: Notice | undefined): Promise<void> {
    const { log, stamps } = this.#context
    return this.#serialize(async () => {
      const position = this.#head.position + 1
      const entry: LogEntry = {
        clock: stamps.next(),
        changes: summarize(changes),
        ...(notice && { notice }),
      }
      await this.#swap(
        { position },
        [...changes, [logKey(position), JSON.stringify(entry)]],
        notice !== undefined,
      )
      log.receive(position, entry)
    })
  }

  /** Each swap expects the head that the one before it wrote. */
  #serialize(run: () => Promise<void>): Promise<void> {
    const done = this.#last.then(run)
    this.#last = done.catch(() => {})
    return done
  }

  async #swap(fields: Partial<Head>, changes: readonly Change[], wakes: boolean): Promise<void> {
    this.#checkTerm()
    const head = { ...this.#head, ...fields }
    const [expected, next] = [JSON.stringify(this.#head), JSON.stringify(head)]
    try {
      const isSwapped = await this.#context.shared.swap({
        key: HEAD_KEY,
        expected,
        next,
        changes,
        wakes,
      })
      if (!isSwapped) throw new Error('another process has taken over')
      this.#head = head
    } catch (error) {
      this.end((error as Error).message)
      throw error
    }
  }

  #checkTerm(): void {
    if (this.#hasEnded) throw new Error('this process is no longer the writer')
  }
}
