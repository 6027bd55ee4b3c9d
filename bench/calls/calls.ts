// The calls that an application makes for one job, and how a series of them is run.

export const CALLS = ['add', 'find', 'miss', 'replace', 'counts', 'promote', 'cancel'] as const
export type Call = (typeof CALLS)[number]

/** A queue without workers. Each call rejects unless it has had the expected result. */
export interface Subject extends Record<Call, (id: string) => Promise<void>> {
  /** Adds delayed jobs in bulk. */
  fill(ids: readonly string[]): Promise<unknown>
}

export const DELAY_MS = 3_600_000
export const DATA = { text: 'x'.repeat(75) }
const BULK = 1_000

export function expectResult(call: string, found: unknown, wanted: unknown): void {
  if (found !== wanted) throw new Error(`${call} gave ${String(found)}, not ${String(wanted)}`)
}

/** Gives each call a job in the state that it needs. */
export class Caller {
  readonly #subject: Subject
  /** The ids of jobs that are still delayed, oldest first. */
  #delayed: string[] = []
  #lastId = 0

  constructor(subject: Subject) {
    this.#subject = subject
  }

  /** Adds the jobs for a series of up to `count` calls. */
  async prepare(count: number): Promise<void> {
    while (this.#delayed.length < count) {
      const length = Math.min(BULK, count - this.#delayed.length)
      const ids = Array.from({ length }, () => this.#newId())
      await this.#subject.fill(ids)
      this.#delayed.push(...ids)
    }
  }

  /** Each caller awaits one call at a time. Returns how many were made: `count`, or fewer after `seconds`. */
  async run(call: Call, callers: number, count: number, seconds = Infinity): Promise<number> {
    const endMs = performance.now() + seconds * 1_000
    const needsNewId = call === 'add' || call === 'miss'
    let made = 0
    const callInTurn = async (): Promise<void> => {
      while (made < count && performance.now() < endMs) {
        const id = needsNewId ? this.#newId() : this.#delayed[made]!
        made += 1
        await this.#subject[call](id)
      }
    }
    await Promise.all(Array.from({ length: callers }, callInTurn))
    // BullMQ's replacement gives the job another id.
    if (call === 'promote' || call === 'cancel' || call === 'replace')
      this.#delayed = this.#delayed.slice(made)
    return made
  }

  #newId(): string {
    return `job-${++this.#lastId}`
  }
}
