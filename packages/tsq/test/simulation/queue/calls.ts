// Makes a queue's calls without awaiting them, and compares each result with a map from id to job.

import { IdTakenError } from '@tsq/client'
import type { Queue } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import type { Outbox } from './outbox.ts'

/** No job comes due before the last round has ended. */
export const DELAY_MS = 600_000
const KINDS = ['add', 'add', 'add', 'cancel', 'cancel', 'find', 'bulk', 'commit', 'update']
const TRACE = process.env['TSQ_TRACE'] === '1'

const TAKEN = 'taken'
/** All that a bulk with a refused job tells of its other jobs. */
const NOT_TAKEN = 'not taken'

/** What a refusal says of the job at `index`. Any other error is rethrown. */
function statusIn(error: unknown, index: number): string {
  if (!(error instanceof IdTakenError)) throw error
  return error.indexes.includes(index) ? TAKEN : NOT_TAKEN
}

interface Added {
  readonly options: {
    data: number
    id: string
    replace: boolean
    delay: number
    skipIfTaken?: true
  }
  readonly expected: readonly string[]
}

/** A `find` in progress. */
interface Read {
  readonly id: string
  readonly expected: string[]
  /** Whether a call that was made meanwhile has failed, so that the map may be wrong. */
  isUnknown: boolean
}

export class Calls {
  /** The data of the pending jobs, if the calls so far take effect in their order. */
  readonly jobs = new Map<string, number>()
  /** The ids for which a call has failed, so that the map may be wrong about them. */
  readonly unknown = new Set<string>()
  /** Whether a call may fail, or be repeated after it has taken effect. */
  isFaulty = false
  /** Whether the topic may be deleted between any two calls. */
  isDeleting = false
  count = 0
  readonly #process: SimulatedProcess
  readonly #outbox: Outbox | undefined
  /** For each id, its calls of this round. Each resolves with a function that judges it. */
  readonly #made = new Map<string, Promise<() => void>[]>()
  readonly #reads = new Set<Read>()

  constructor(process: SimulatedProcess, outbox: Outbox | undefined) {
    this.#process = process
    this.#outbox = outbox
  }

  /** Makes one call for some of these ids. No other instance may have calls for them in progress. */
  async make(queue: Queue<number>, ids: readonly string[]): Promise<void> {
    const { random } = this.#process
    const id = random.pick(ids)
    const kind = random.pick(KINDS)
    if (kind === 'commit' && this.#outbox !== undefined) await this.#commit(queue, id)
    else if (kind === 'find') this.find(queue, id)
    else if (kind === 'update') {
      const [isPending, data] = [this.jobs.has(id), ++this.count]
      if (isPending) this.#set(id, data)
      this.#expect(
        'update',
        id,
        queue.update(id, { data }),
        isPending ? ['updated', 'outbox'] : ['not_found'],
      )
    } else if (kind === 'cancel') {
      // nsqd still has a job whose cancellation is in the outbox.
      const lagging = this.#outbox === undefined ? [] : ['cancelled']
      const expected = this.jobs.has(id) ? ['cancelled', 'outbox'] : ['not_found', ...lagging]
      this.#set(id, undefined)
      this.#expect('cancel', id, queue.cancel(id), expected)
    } else if (kind === 'bulk') {
      const all = Array.from({ length: random.between(2, 4) }, () => this.#add(random.pick(ids)))
      const call = queue.addBulk(all.map(({ options }) => options))
      for (const [i, { options, expected }] of all.entries())
        this.#expect(
          'addBulk',
          options.id,
          call.then(
            (results) => results[i]!.status,
            (error: unknown) => statusIn(error, i),
          ),
          expected.includes(TAKEN) ? expected : [...expected, NOT_TAKEN],
        )
    } else {
      const {
        options: { data, ...options },
        expected,
      } = this.#add(id)
      const status = queue.add(data, options).then(
        (result) => result.status,
        (error: unknown) => statusIn(error, 0),
      )
      this.#expect(options.replace ? 'replace' : 'add', id, status, expected)
    }
  }

  find(queue: Queue<number>, id: string): void {
    const data = queue.find(id).then((job) => String(job?.data))
    const read = { id, expected: [String(this.jobs.get(id))], isUnknown: false }
    this.#reads.add(read)
    this.#expect(
      'find',
      id,
      data.finally(() => this.#reads.delete(read)),
      read.expected,
      read,
    )
  }

  /** Changes the map. No call waits for a `find`, so one in progress may see the change. */
  #set(id: string, data: number | undefined): void {
    if (data === undefined) this.jobs.delete(id)
    else this.jobs.set(id, data)
    for (const read of this.#reads) if (read.id === id) read.expected.push(String(data))
  }

  /** Applies an add to the map. */
  #add(id: string, replace = this.#process.random.chance(0.4)): Added {
    const isPending = this.jobs.has(id)
    const options = { data: ++this.count, id, replace, delay: DELAY_MS }
    if (isPending && !replace) {
      // Such adds take turns: the same job, another that asks to skip, and another that does not.
      const turn = this.count % 3
      if (turn === 0)
        return { options: { ...options, data: this.jobs.get(id)! }, expected: ['duplicate'] }
      if (turn === 1) return { options: { ...options, skipIfTaken: true }, expected: ['duplicate'] }
      return { options, expected: [TAKEN] }
    }
    this.#set(id, options.data)
    // A repeated replacement finds the job of its first attempt.
    const repeated = this.isFaulty && replace ? ['replaced'] : []
    return { options, expected: [isPending ? 'replaced' : 'added', 'outbox', ...repeated] }
  }

  /** A transaction takes effect when it commits, so it is ordered only by being awaited. */
  async #commit(queue: Queue<number>, id: string): Promise<void> {
    const transaction = this.#outbox
    await Promise.all(this.#made.get(id) ?? [])
    if (this.#process.random.chance(0.3)) {
      this.#set(id, undefined)
      await queue.cancel(id, { transaction })
      return
    }
    // `find` prefers a row to nsqd's job, even if that row will turn out to be a duplicate.
    const { data, ...options } = this.#add(id, this.jobs.has(id) || undefined).options
    await queue.add(data, { ...options, transaction })
  }

  #expect(
    name: string,
    id: string,
    call: Promise<string>,
    expected: readonly string[],
    read?: Read,
  ): void {
    const overtaken = [...this.#reads].filter((one) => one.id === id && read === undefined)
    const { history, loop } = this.#process
    const what = `${name} ${id} at ${loop.now()}`
    if (TRACE) console.log(what, expected)
    call.catch(() => {
      for (const one of overtaken) one.isUnknown = true
    })
    const judged = call.then(
      (result) => () => {
        const isUnknown = this.unknown.has(id) || read?.isUnknown === true
        const isRight = expected.includes(result) || isUnknown || this.isDeleting
        history.check(
          isRight,
          'a call has the result of an awaited one',
          `${what} is ${result}, not ${expected.join(' or ')}`,
        )
      },
      (error: Error) => () => {
        this.unknown.add(id)
        history.check(
          this.isFaulty || this.isDeleting,
          'a call fails only in a fault',
          `${what}: ${error.message}`,
        )
      },
    )
    this.#made.set(id, [...(this.#made.get(id) ?? []), judged])
  }

  /** Waits for the calls, and judges those of each id in the order in which they were made. */
  async settle(): Promise<void> {
    for (const calls of this.#made.values()) for (const judge of await Promise.all(calls)) judge()
    this.#made.clear()
  }
}
