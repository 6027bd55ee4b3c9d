// Makes a script's calls of `Queue`.

import { type AddOptions, type Job, JobResultError, Queue, type QueueWorker } from '@tsq/queue'

import { type Answer, publishIdOf, type Seen, seenOf } from './answers.ts'
import type { Child, Data, NewMessage, QueueCall, Script, Step } from './script.ts'
import type { Setup } from './setup.ts'

export const DELAY_MS = 5 * 3_600_000
/** More than a script has messages, even if it is divided among the nodes. */
export const CONCURRENCY = 150

/** Long enough for a job that has ended, on any setup. */
const RESULT_MS = 3_000

interface RunningJobs {
  readonly worker: QueueWorker
  end(): void
}

export class QueueCalls {
  readonly #setup: Setup
  readonly #script: Script
  /** Each declaration starts another instance, as a deploy does. The latest makes the calls. */
  readonly #instances: Queue<Data>[] = []
  #running: RunningJobs[] = []

  constructor(setup: Setup, script: Script) {
    this.#setup = setup
    this.#script = script
  }

  /** Resolves with undefined for a step of another kind. */
  async make(step: Step): Promise<Answer | undefined> {
    const queue = this.#instances.at(-1)!
    const transaction = this.#setup.outbox
    const call = step as QueueCall
    switch (call.call) {
      case 'declare':
        return this.#declare(call.attempts, call.version)
      case 'add':
        return { value: await queue.add(call.message.data, this.#optionsOf(call.message)) }
      case 'addBulk': {
        const jobs = call.messages.map((one) => ({ ...this.#optionsOf(one), data: one.data }))
        return { value: await queue.addBulk(jobs) }
      }
      case 'addInTransaction': {
        const options = { ...this.#optionsOf(call.message), transaction }
        return { value: await queue.add(call.message.data, options) }
      }
      case 'cancelInTransaction':
        return { value: await queue.cancel(call.id, { transaction, key: this.#keyOf(call) }) }
      case 'relay':
        return (await this.#setup.relay()) === 0 ? {} : { failure: 'INCOMPLETE' }
      case 'find': {
        const job = await queue.find(call.id)
        return { found: job === undefined ? [] : [seenOf(job)] }
      }
      case 'update': {
        const { id, data, isDelayed } = call
        const changes = data === undefined ? { delay: isDelayed ? DELAY_MS : 0 } : { data }
        return { value: await queue.update(id, changes) }
      }
      case 'result':
        return { value: await queue.result(call.id, { timeout: RESULT_MS }).catch(reasonOf) }
      case 'watch':
        return firstChangeOf(queue, call.id)
      case 'stop':
        return this.#stop(queue, call.id)
      case 'cancel':
      case 'promote':
      case 'retry':
      case 'drop':
      case 'rerun':
        return { value: await queue[call.call](call.id) }
      case 'counts':
      case 'pause':
      case 'resume':
      case 'isPaused':
        return { value: await queue[call.call]() }
      case 'hold':
      case 'endHold':
        await queue.hold(call.call === 'hold' ? DELAY_MS : null)
        return {}
      case 'list':
        return listAllPages(queue, call)
      case 'work':
      case 'startJobs':
        return this.#work(queue, call.call === 'startJobs')
      case 'endJobs':
        return this.#endJobs()
      default:
        return undefined
    }
  }

  async #declare(attempts: number, version: number): Promise<Answer> {
    const { topic, queue: connection, outbox: db } = this.#setup
    const { orderBy, settings } = this.#script
    const { retry, fair_by: fairBy, keep_finished: keepFinished, ...others } = { ...settings }
    const queue = new Queue<Data>(topic, {
      ...({ retry, fairBy, keepFinished } as object),
      connection,
      attempts,
      version,
      orderBy,
      settings: others,
      outbox: { db, table: topic },
    })
    this.#instances.push(queue.on('error', trace).on('warning', trace).on('failed', trace))
    await queue.ready()
    return {}
  }

  async #stop(queue: Queue<Data>, id: string): Promise<Answer> {
    const value = await queue.cancel(id, { running: true })
    // Until the handler knows, it could still complete the job.
    if (value === 'stopping') await this.#setup.quiet(() => 0)
    return { value }
  }

  #keyOf({ key }: { readonly key: string }): string | undefined {
    return this.#script.orderBy === 'key' ? key : undefined
  }

  #optionsOf(message: NewMessage): AddOptions {
    const { id, data, replace, reuseId } = message
    const children = message.children?.map((child) => ({ data: child.data, delay: delayOf(child) }))
    const family = children && { children, allowFailedChildren: data.n % 2 === 0 }
    return { id, key: this.#keyOf(data), delay: delayOf(message), replace, reuseId, ...family }
  }

  async #work(queue: Queue<Data>, keepsRunning: boolean): Promise<Answer> {
    const delivered: Seen[] = []
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const hasReports = 'keep_results' in this.#script.settings
    const handler = async (job: Job<Data>): Promise<unknown> => {
      const { id, key, data, attempts, deadLetter } = job
      delivered.push({ id: publishIdOf(id), key, data, attempts })
      if (hasReports) void job.updateProgress({ began: data.n })
      if (keepsRunning) await ended
      if (hasReports) job.signal.throwIfAborted()
      if (data.does === 'throw') throw new Error('failed')
      if (data.does === 'reject') deadLetter('rejected')
      if (!hasReports) return undefined
      const children = (await job.children()).map(({ state, result }) => result ?? state)
      return { of: data.n, ...(children.length > 0 && { children }) }
    }
    const worker = queue.work(handler, { concurrency: CONCURRENCY })
    await this.#setup.quiet(() => delivered.length)
    if (keepsRunning) {
      worker.pause()
      this.#running.push({ worker, end })
    } else await worker.close()
    return { delivered }
  }

  async #endJobs(): Promise<Answer> {
    for (const running of this.#running.splice(0)) {
      running.end()
      await running.worker.close()
    }
    return {}
  }

  async close(): Promise<void> {
    await this.#endJobs()
    await Promise.all(this.#instances.map((queue) => queue.close()))
  }
}

function delayOf({ isDelayed }: Child): number | undefined {
  return isDelayed ? DELAY_MS : undefined
}

function reasonOf(error: unknown): string {
  if (error instanceof JobResultError) return error.reason
  throw error
}

async function firstChangeOf(queue: Queue<Data>, id: string): Promise<Answer> {
  const changes = queue.watch(id)[Symbol.asyncIterator]()
  try {
    const { state, progress, stopping, result } = (await changes.next()).value!
    return { value: { state, progress, stopping, result } }
  } catch (error) {
    return { value: reasonOf(error) }
  } finally {
    await changes.return?.()
  }
}

async function listAllPages(
  queue: Queue<Data>,
  { state, limit, key }: Extract<QueueCall, { call: 'list' }>,
): Promise<Answer> {
  const where = key === undefined ? undefined : (`json:/key=${key}` as const)
  const listed: Seen[] = []
  let after: string | undefined
  do {
    const page = await queue.list({ state, limit, where, after })
    if (!page.complete) return { failure: 'INCOMPLETE', text: page.warnings.join('; ') }
    listed.push(...page.jobs.map(seenOf))
    after = page.next
  } while (after !== undefined)
  return { listed }
}

export function trace(what: unknown): void {
  if (process.env['TSQ_TRACE'] === '1') console.log(Math.round(performance.now()), String(what))
}
