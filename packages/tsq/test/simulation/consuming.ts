// An application that consumes through one consumer after another, with run(), runBatch() or a loop.

import type { AsyncLocalStorage } from 'node:async_hooks'

import { Consumer, type Message } from '@tsq/client'

import { CHANNEL, LOOKUPD, TOPIC } from './cluster.ts'
import { addThrowingListeners, connectionOptions, type Context, fail } from './context.ts'
import type { Job, Trace } from './history.ts'
import { schemaOf } from './schemas.ts'

/** What closing may take beyond the handlers that it waits for. */
const CLOSE_SLACK_MS = 1_600
/** What leaving a loop at its first message may take in addition. */
const FIRST_MESSAGE_MS = 5_000
const MAX_CALLS_IN_OUTAGE = 11
const ODD_DELAYS = [0, 0.5, Number.NaN, Infinity, 2 ** 70]
const RUN_LIMIT = /ran longer than max_run_time/
/** How late a batch may start. */
const BATCH_SLACK_MS = 50

function isValid({ n }: Job): boolean {
  return n % 13 !== 5
}

/** Fails every batch that it is in. */
function isPoison({ n }: Job): boolean {
  return n % 7 === 3
}

/**
 * A run that has failed at `max_run_time` has no slot, and `close()` does not wait for it. Its signal
 * may name another cause: a connection that was lost earlier, or a blocked event loop. It names none
 * if the handler had already responded.
 */
function isAbandoned(message: Message): boolean {
  if (!message.hasResponded) return false
  const isOverLimit = performance.now() >= message.receivedAtMs + message.runLimitMs
  return isOverLimit || RUN_LIMIT.test(String(message.signal.reason))
}

/** The messages of a handler's first call, which later calls get in parts. */
interface Batch {
  readonly messages: readonly Message<Job>[]
  calls: number
}

export async function consumeUntilClosing(
  context: Context,
  storage: AsyncLocalStorage<number> | undefined,
  isAlone: boolean,
): Promise<void> {
  while (context.phase !== 'closing') await new Worker(context, storage).run(isAlone)
}

class Worker {
  readonly #context: Context
  readonly #storage: AsyncLocalStorage<number> | undefined
  readonly #consumer: Consumer<Job>
  readonly #options
  /** The messages whose handlers are running. */
  readonly #running = new Map<Message, Trace>()
  /** The messages that the schema has seen and no handler has. */
  readonly #validated = new Set<Trace>()
  /** The messages whose tasks have yet to respond, which they do a moment after their work. */
  readonly #unanswered = new Set<Trace>()
  readonly #aborter = new AbortController()
  /** The shutdowns that handlers have started and not awaited. */
  readonly #shutdowns: Promise<void>[] = []
  /** The messages of each call of a handler that has not returned. */
  readonly #calls = new Set<readonly Message[]>()
  readonly #runningBatches = new Set<readonly Message[]>()
  #closedAtMs: number | undefined
  #lastStartMs = 0
  #lastEndMs = 0
  #nsqdAwaitedMs = 0
  #hasLostConnection = false
  #hasTasks = false

  constructor(context: Context, storage: AsyncLocalStorage<number> | undefined) {
    const { random, cluster } = context
    const isBusy = context.phase === 'busy'
    this.#context = context
    this.#storage = storage
    this.#options = {
      ...connectionOptions(context),
      ...(random.chance(0.5) ? { nsqd: cluster.addresses } : { lookupd: LOOKUPD }),
      ...(random.chance(0.5) ? { requeueDelayMs: 100 } : {}),
      ...(random.chance(0.1) ? { backoffStrategy: fail } : {}),
      schema: random.chance(0.3) ? schemaOf(context, (job) => this.#validate(job)) : undefined,
      lookupdPollIntervalMs: 2_000,
      maxInFlight: isBusy ? random.pick([1, 2, 5, 30]) : 30,
      concurrency: random.pick([0, 1, 3]),
      autoTouch: random.chance(0.5) || context.leases,
      leases: context.leases,
      maxBackoffMs: isBusy ? random.pick([0, 200]) : 0,
      backoffMultiplierMs: 20,
      closeTimeoutMs: random.pick([0, 300, 30_000, 30_000]),
    }
    this.#consumer = new Consumer({ topic: TOPIC, channel: CHANNEL, ...this.#options })
    this.#consumer.on('invalid', (_, message) => this.#onRejected(message))
    this.#consumer.on('disconnect', () => (this.#hasLostConnection = true))
    this.#consumer.on('handlerError', ({ message }) => {
      if (RUN_LIMIT.test(message)) this.#lastEndMs = context.loop.runningMs
    })
    // With leases, close() also waits until an nsqd comes back for the last responses, or it gives up.
    if (context.leases) {
      const endWait = (): number => (this.#nsqdAwaitedMs = context.loop.runningMs)
      this.#consumer.on('connect', endWait)
      this.#consumer.on('error', ({ message }) => message.includes('has confirmed') && endWait())
    }
    const events = [
      'invalid',
      'connect',
      'disconnect',
      'error',
      'handlerError',
      'backoff',
      'resume',
      'close',
    ]
    addThrowingListeners(random, this.#consumer, events)
  }

  async run(isAlone: boolean): Promise<void> {
    const { random, loop, history } = this.#context
    const consumer = this.#consumer
    let iterating: Promise<void> | undefined
    if (random.chance(0.3)) this.#runBatches()
    else if (!random.chance(0.7))
      iterating = random.chance(0.7) ? this.#iterate(isAlone) : this.#iterateWithTasks()
    else
      consumer.run((message) => this.#counted([message], this.#handle(message)), {
        signal: this.#aborter.signal,
      })
    await this.#operate()
    await this.#close(() => {
      if (random.chance(0.2)) this.#aborter.abort()
      return random.chance(0.8) ? consumer.close() : consumer[Symbol.asyncDispose]()
    })
    await Promise.all(this.#shutdowns)
    if (!this.#mayTimeOut()) {
      // A task is not waited for once its message is lost and its signal has aborted.
      // Nor is a run that has failed at `max_run_time`: see `queue/run-limit.full.test.ts`.
      const running = [...this.#running.keys()].filter(
        (one) => !(this.#hasTasks && one.isStale) && !isAbandoned(one),
      )
      history.check(running.length === 0, 'close() waits for running handlers')
    }
    history.check(consumer.stats.connections === 0, 'nothing is left open after close()')
    await iterating
    await loop.sleep(random.between(0, 300))
  }

  /** Returns when it is time to close. */
  async #operate(): Promise<void> {
    const context = this.#context
    const { random, loop, phase } = context
    while (context.phase === phase && this.#closedAtMs === undefined) {
      await loop.sleep(random.pick([3, 50, 400, 1_500]))
      if (phase !== 'busy') continue
      const action = random.pick(['close', 'pause', 'resume', 'resume', 'resize', 'none', 'none'])
      if (action === 'close') return
      if (action === 'pause') this.#consumer.pause()
      if (action === 'resume') this.#consumer.resume()
      if (action === 'resize') this.#consumer.setMaxInFlight(random.pick([1, 10]))
    }
  }

  #mayTimeOut(): boolean {
    return this.#context.loop.runningMs - this.#closedAtMs! >= this.#options.closeTimeoutMs * 0.9
  }

  async #counted(messages: readonly Message[], call: Promise<void>): Promise<void> {
    this.#calls.add(messages)
    try {
      await call
    } finally {
      this.#calls.delete(messages)
    }
  }

  /** One of the ways in which a handler or a loop's body closes its own consumer. */
  async #closeFrom(message: Message, mayAwait = true): Promise<void> {
    const { random, loop, history } = this.#context
    const consumer = this.#consumer
    const way = random.pick([mayAwait ? 'await' : 'except', 'except', 'start'])
    if (way === 'await') return this.#close()
    if (way === 'except') {
      // No stack trace leads through a timer.
      const close = (): Promise<void> => this.#close(() => consumer.close({ except: message }))
      return new Promise((resolve) => loop.after(0, () => void close().finally(() => resolve())))
    }
    let hasEnded = false
    const shutDown = async (): Promise<void> => {
      await this.#close()
      const isQuiet =
        (hasEnded || isAbandoned(message)) && [...this.#calls].every((one) => one.some(isAbandoned))
      history.check(
        isQuiet || this.#mayTimeOut(),
        'close() waits for a handler that does not await it',
      )
    }
    this.#shutdowns.push(shutDown())
    await loop.sleep(random.pick([0, 150]))
    hasEnded = true
    this.#lastEndMs = loop.runningMs
  }

  async #close(close = () => this.#consumer.close()): Promise<void> {
    const { loop, history, cluster } = this.#context
    const calledAtMs = loop.runningMs
    this.#onClosing()
    await close()
    if (this.#running.size > 0 && this.#mayTimeOut() && this.#options.closeTimeoutMs < 1_000) return
    // A task that outlasts its message is waited for until that times out.
    const hasTaskLeft = this.#hasTasks && this.#running.size > 0
    const timedOutMs = hasTaskLeft ? this.#lastStartMs + cluster.msgTimeoutMs : 0
    const idleMs =
      loop.runningMs - Math.max(calledAtMs, this.#lastEndMs, this.#nsqdAwaitedMs, timedOutMs)
    history.check(idleMs < CLOSE_SLACK_MS, 'close() waits only for other handlers', `${idleMs} ms`)
  }

  #onClosing(): void {
    this.#closedAtMs ??= this.#context.loop.runningMs
    if (this.#options.closeTimeoutMs >= 1_000) return
    for (const trace of [...this.#running.values(), ...this.#validated, ...this.#unanswered])
      trace.wasLate = true
  }

  /** @param isAlone whether no other worker runs this function, which would make a plain `close()` ambiguous. */
  async #iterate(isAlone: boolean): Promise<void> {
    const { random, loop, history } = this.#context
    let leftAtMs: number | undefined
    let count = 0
    try {
      for await (const message of this.#consumer) {
        count++
        const trace = await this.#work(message)
        const exit = this.#context.phase === 'busy' ? random.below(12) : Infinity
        if (exit === 2) {
          trace.wasLate = true
          await this.#closeFrom(message, isAlone)
        }
        if (exit > 0) this.#finish(message, trace)
        if (exit > 1) continue
        leftAtMs = this.#lastEndMs = loop.runningMs
        this.#closedAtMs ??= leftAtMs
        if (exit === 0 && count === 1) this.#lastEndMs += FIRST_MESSAGE_MS
        // The message stays in flight while the client cannot know whether it is abandoned.
        trace.wasLate ||= exit === 0
        if (exit === 0) fail()
        break
      }
    } catch (error) {
      if (leftAtMs === undefined) throw error
    }
    const tookMs = loop.runningMs - Math.max(leftAtMs ?? loop.runningMs, this.#nsqdAwaitedMs)
    const limitMs = CLOSE_SLACK_MS + (count === 1 ? FIRST_MESSAGE_MS : 0)
    history.check(tookMs < limitMs, 'leaving a loop is prompt', `${tookMs} ms`)
  }

  async #iterateWithTasks(): Promise<void> {
    const { random, loop, history } = this.#context
    const task = async (message: Message<Job>): Promise<void> => {
      this.#unanswered.add(history.traces[message.data.n]!)
      const trace = await this.#work(message)
      await loop.sleep(1)
      this.#unanswered.delete(trace)
      this.#finish(message, trace)
    }
    this.#hasTasks = true
    let hasLeft = false
    const tasks: Promise<void>[] = []
    for await (const message of this.#consumer) {
      if (tasks.push(task(message)) === 1 || this.#context.phase !== 'busy') continue
      if (random.chance(0.9)) continue
      this.#onClosing()
      hasLeft = true
      break
    }
    history.check(
      !hasLeft || [...this.#running.keys()].every((one) => one.isStale) || this.#mayTimeOut(),
      'leaving a loop waits for its tasks',
    )
    await Promise.all(tasks)
  }

  async #handle(message: Message<Job>): Promise<void> {
    const { random, history } = this.#context
    const { concurrency } = this.#options
    const running = [...this.#running.keys()].filter((one) => !isAbandoned(one))
    history.check(concurrency === 0 || running.length < concurrency, 'concurrency is a limit')
    history.check(this.#storage?.getStore() === undefined, 'a handler starts in a clean context')
    this.#storage?.enterWith(message.json<Job>().n)
    const trace = await this.#work(message)
    if (this.#context.phase === 'busy') {
      if (random.chance(0.1)) fail()
      if (random.chance(0.05)) return this.#reject(message)
      if (random.chance(0.1)) return message.requeue(random.pick(ODD_DELAYS))
      if (random.chance(0.05)) {
        trace.wasLate = true
        await this.#closeFrom(message)
      }
    }
    trace.isFinished = true
  }

  #runBatches(): void {
    const { random, loop, history } = this.#context
    const size = Math.min(random.pick([1, 4, 30]), this.#options.maxInFlight)
    // The longest exceeds the message timeout.
    const waitMs = random.pick([0, 100, 2_500])
    const { concurrency, schema } = this.#options
    const { pausedMs } = loop
    const failure = random.pick(['random', 'poison', 'outage'] as const)
    const batches = new WeakMap<Message, Batch>()
    const handle = async (messages: Message<Job>[]): Promise<void> => {
      const batch = batches.get(messages[0]!) ?? { messages: [...messages], calls: 0 }
      if (batch.calls++ === 0) {
        for (const message of messages) batches.set(message, batch)
        if (failure === 'poison') this.#expectNoRequeue(messages)
      }
      history.check(
        messages.length > 0 && messages.length <= size,
        'a batch has 1 to size messages',
      )
      const running = [...this.#runningBatches].filter((one) => !one.some(isAbandoned))
      history.check(concurrency === 0 || running.length < concurrency, 'concurrency is a limit')
      const lateMs = performance.now() - messages[0]!.receivedAtMs - waitMs
      const mayBeLate =
        batch.calls > 1 ||
        concurrency > 0 ||
        this.#hasLostConnection ||
        schema !== undefined ||
        loop.pausedMs > pausedMs
      history.check(
        mayBeLate || lateMs < BATCH_SLACK_MS,
        'a batch waits at most waitMs',
        `${lateMs} ms`,
      )
      this.#runningBatches.add(messages)
      const timeouts = this.#pickDuration()
      // All calls for one batch share the limit that touching cannot extend.
      const leftMs =
        batch.calls === 1
          ? Infinity
          : Math.min(...batch.messages.map((one) => one.timeUntilTimeoutMs(true) ?? Infinity))
      const isTooLong = timeouts * this.#context.cluster.msgTimeoutMs > leftMs - BATCH_SLACK_MS
      if (isTooLong || (timeouts > 1 && !this.#options.autoTouch)) this.#markLate(batch.messages)
      const traces = await Promise.all(messages.map((message) => this.#work(message, timeouts)))
      try {
        if (failure === 'random' || this.#context.phase !== 'busy') {
          return await this.#endBatch(messages, traces, batch)
        }
        if (failure === 'outage') {
          history.check(batch.calls <= MAX_CALLS_IN_OUTAGE, 'an outage costs few calls')
          fail()
        }
        if (messages.some(({ data }) => isPoison(data))) fail()
        for (const trace of traces) trace.isFinished = true
      } finally {
        this.#runningBatches.delete(messages)
      }
    }
    const { signal } = this.#aborter
    this.#consumer.runBatch((messages) => this.#counted([...messages], handle(messages)), {
      size,
      waitMs,
      signal,
    })
  }

  #markLate(messages: readonly Message<Job>[]): void {
    for (const { data } of messages) this.#context.history.traces[data.n]!.wasLate = true
  }

  /** With at most seven poison messages, single calls cannot all fail. */
  #expectNoRequeue(messages: readonly Message<Job>[]): void {
    const { history } = this.#context
    const good = messages.filter(({ data }) => !isPoison(data))
    if (messages.length - good.length > 7) return
    for (const message of good) {
      const requeue = message.requeue.bind(message)
      message.requeue = (...given) => {
        const { metFault, wasLate } = history.traces[message.data.n]!
        const usedMs = performance.now() - message.receivedAtMs
        const isLost = metFault || wasLate || (message.timeUntilTimeoutMs(true) ?? 0) <= usedMs
        history.check(isLost, 'a bad message fails no other of its batch', `${message.data.n}`)
        requeue(...given)
      }
    }
  }

  async #endBatch(
    messages: readonly Message<Job>[],
    traces: readonly Trace[],
    batch: Batch,
  ): Promise<void> {
    const { random, phase } = this.#context
    if (phase === 'busy') {
      for (const [i, message] of messages.entries()) {
        const action = random.below(20)
        if (action === 0) this.#finish(message, traces[i]!)
        if (action === 1) this.#reject(message)
        if (action === 2) message.requeue(0)
      }
      if (random.chance(0.1)) fail()
      if (random.chance(0.05)) {
        this.#markLate(batch.messages)
        await this.#closeFrom(messages.at(-1)!)
      }
    }
    for (const [i, message] of messages.entries()) traces[i]!.isFinished ||= !message.hasResponded
  }

  #validate(job: Job): boolean {
    this.#validated.add(this.#context.history.traces[job.n]!)
    return isValid(job)
  }

  #reject(message: Message): void {
    this.#onRejected(message)
    message.deadLetter('rejected by user code')
  }

  #onRejected(message: Message): void {
    const trace = this.#context.history.traces[message.json<Job>().n]!
    trace.isFinished = trace.isRejected = true
  }

  #finish(message: Message, trace: Trace): void {
    message.finish()
    trace.isFinished = true
  }

  /** In message timeouts. */
  #pickDuration(): number {
    const { random, phase } = this.#context
    return phase === 'busy' ? random.pick([0, 0.01, 0.1, 0.3, 0.8, 2.2]) : 0
  }

  async #work(message: Message<Job>, timeouts = this.#pickDuration()): Promise<Trace> {
    const { random, loop, history, cluster } = this.#context
    history.check(this.#closedAtMs === undefined, 'close() starts no handler')
    const trace = history.onStart(message.data)
    history.check(
      !this.#options.schema || isValid(message.data),
      'an invalid message reaches no handler',
    )
    this.#validated.delete(trace)
    const signal = random.chance(0.5) ? message.signal : undefined
    const { pausedMs } = loop
    this.#running.set(message, trace)
    this.#lastStartMs = loop.runningMs
    trace.wasLate ||= timeouts > 1 && !this.#options.autoTouch
    if (timeouts > 0) await loop.sleep(timeouts * cluster.msgTimeoutMs)
    if (signal?.aborted === true) {
      const isLost = trace.metFault || trace.wasLate
      history.check(isLost, 'a signal aborts only for a lost message', String(signal.reason))
    } else if (signal !== undefined && loop.pausedMs === pausedMs) {
      history.check(!message.isStale && !message.isTimedOut, 'the signal of a lost message aborts')
    }
    this.#running.delete(message)
    trace.running--
    this.#lastEndMs = loop.runningMs
    return trace
  }
}
