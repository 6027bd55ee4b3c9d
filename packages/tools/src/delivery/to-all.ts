import { inRounds, NotDelivered, type Delivery } from './delivery.ts'
import { Health } from './health.ts'
import type { Outlets } from './outlets.ts'

/** How many messages are remembered that only some outlets have taken. */
const MOST_REMEMBERED = 100_000
/** A full outlet counts as slow once one of its requests takes longer than this. */
const SLOW_MS = 1_000

interface ToAllSettings<M> {
  readonly outlets: Outlets<M>
  /**
   * How often the outlets that have not taken a message are tried again, after a wait, before the message is
   * requeued.
   */
  readonly retries: number
  readonly slowMs?: number
  /** Milliseconds that only go forward. */
  readonly now?: () => number
}

/** The outlets that still have to get a message, and those of them that it is being sent to. */
interface Debt {
  readonly owed: Set<number>
  readonly running: Set<number>
}

/**
 * Sends each message to every outlet, to all at the same time. When it comes back from nsqd, only those that have
 * not taken it get it again. An outlet that is dead or slow is skipped, so that the others continue; its messages
 * come back later.
 */
export class ToAll<M> implements Delivery<M> {
  readonly #outlets: Outlets<M>
  readonly #retries: number
  readonly #slowMs: number
  readonly #now: () => number
  readonly #health: readonly Health[]
  /** In the order they were added. A message that is dropped here goes to all outlets again. */
  readonly #debts = new Map<string, Debt>()

  constructor({ outlets, retries, slowMs = SLOW_MS, now = defaultNow }: ToAllSettings<M>) {
    this.#outlets = outlets
    this.#retries = retries
    this.#slowMs = slowMs
    this.#now = now
    this.#health = Array.from({ length: outlets.size }, () => new Health())
  }

  async deliver(message: M, id: string, stop: AbortSignal): Promise<void> {
    const debt = this.#debts.get(id) ?? { owed: new Set(this.#health.keys()), running: new Set() }
    this.#debts.delete(id)
    try {
      await inRounds(this.#retries, stop, () => this.#sendOwed(debt, message))
    } catch (error) {
      this.#remember(id, debt)
      throw error
    }
  }

  async #sendOwed(debt: Debt, message: M): Promise<void> {
    const errors: string[] = []
    const sending = [...debt.owed]
      .filter((index) => !debt.running.has(index) && this.#isOpen(index))
      .map((index) => this.#sendOne(index, debt, message, errors))
    await this.#settledOrStuck(Promise.all(sending), debt)
    if (debt.owed.size === 0) return
    const reason = errors.length > 0 ? errors.join('; ') : 'skipped a failing endpoint'
    throw new NotDelivered(reason, debt.owed.size < this.#health.length)
  }

  /** Never rejects. The result counts even if nobody waits for it any more. */
  async #sendOne(index: number, debt: Debt, message: M, errors: string[]): Promise<void> {
    debt.running.add(index)
    try {
      await this.#outlets.send(index, message)
      debt.owed.delete(index)
      this.#health[index]?.revive()
    } catch (error) {
      this.#health[index]?.fail(this.#now())
      errors.push(error instanceof Error ? error.message : String(error))
    } finally {
      debt.running.delete(index)
    }
  }

  /** Stops waiting when the remaining outlets have their full share of requests under way. */
  async #settledOrStuck(settled: Promise<unknown>, { running }: Debt): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    const stuck = new Promise<void>((resolve) => {
      timer = setInterval(() => {
        if ([...running].every((index) => this.#outlets.isFull(index))) resolve()
      }, this.#slowMs)
    })
    await Promise.race([settled, stuck])
    clearInterval(timer)
  }

  #isOpen(index: number): boolean {
    const nowMs = this.#now()
    const isSlow = this.#outlets.oldestMs(index, nowMs) > this.#slowMs
    if (isSlow && this.#outlets.isFull(index)) return false
    // If all of them are dead, no outlet is held up by waiting.
    if (this.#health.every(({ isDead }) => isDead)) return true
    return this.#health[index]?.take(nowMs) ?? false
  }

  #remember(id: string, debt: Debt): void {
    this.#debts.set(id, debt)
    if (this.#debts.size <= MOST_REMEMBERED) return
    for (const oldest of this.#debts.keys()) {
      this.#debts.delete(oldest)
      break
    }
  }
}

function defaultNow(): number {
  return performance.now()
}
