// The table "Processing jobs".

import { TracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'
import { until } from '@tsq/testing'
import { Queue } from 'tsq'
import { tracing } from 'tsq/otel'

import { HOUR_MS, MINUTE_MS, same, type Scenario, type Side } from '../side.ts'

/** The delay in minutes before each retry of the job `bad`, until it is dead. */
async function retryDelays(side: Side): Promise<number[]> {
  const delays: number[] = []
  await side.settle()
  while (delays.length < 10) {
    const { minutes } = await side.find('bad')
    if (minutes === undefined) break
    delays.push(minutes)
    await side.skipDelays()
  }
  return delays
}

export const PROCESSING: readonly Scenario[] = [
  {
    row: '`switch (job.name)`',
    says: 'The same',
    async play(side) {
      const names: unknown[] = []
      await side.call({
        bullmq: ({ queue }) => queue.add('mail', 'a'),
        tsq: ({ queue }) => queue.add('a', { name: 'mail' }),
      })
      await side.work({
        bullmq: ({ name }) => names.push(name),
        tsq: ({ name }) => names.push(name),
      })
      await side.settle()
      return names
    },
    both: ['mail'],
  },
  {
    row: '`attempts`, `backoff`',
    says: '`retry_jitter: 0`',
    options: { settings: { retry_jitter: 0 } },
    async play(side) {
      await side.add('bad', {
        bullmq: { attempts: 3, backoff: { type: 'fixed', delay: HOUR_MS } },
        tsq: { attempts: 3, retry: HOUR_MS },
      })
      await side.work()
      return retryDelays(side)
    },
    both: [60, 60],
  },
  {
    row: '`attempts`, `backoff`',
    says: 'doubles up to its end',
    options: { attempts: 4, retry: '1h..3h', settings: { retry_jitter: 0 } },
    async play(side) {
      await side.add('bad', {
        bullmq: { attempts: 4, backoff: { type: 'exponential', delay: HOUR_MS } },
      })
      await side.work()
      return retryDelays(side)
    },
    bullmq: [60, 120, 240],
    tsq: [60, 120, 180],
    remedy: { retry: '1h..1d' },
  },
  {
    row: '`job.timestamp`',
    says: 'which `update` resets',
    async play(side) {
      await side.addAll(['a', 'b'])
      await side.pass(MINUTE_MS)
      const updatedMs = await side.call({
        bullmq: async ({ job }) => {
          const nowMs = Date.now()
          await (await job('b')).updateData('new')
          return nowMs
        },
        tsq: async ({ queue, broker }) => {
          await queue.update('b', { data: 'new' })
          return broker.clock!.wallMs!() - 1_000
        },
      })
      const times: number[] = []
      await side.work({
        bullmq: (job) => times.push(job.timestamp),
        tsq: (job) => times.push(job.message.publishedAt.getTime()),
      })
      await side.settle()
      return times.map((ms) => (ms < Number(updatedMs) ? 'added' : 'updated'))
    },
    bullmq: ['added', 'added'],
    tsq: ['added', 'updated'],
  },
  {
    row: '`job.updateData` before a retry',
    says: '`replace: true`',
    async play(side) {
      await side.add('first', { bullmq: { attempts: 2, backoff: HOUR_MS } })
      await side.work({
        bullmq: async (job) => {
          if (job.data !== 'first') return
          await job.updateData('second')
          throw new Error('again')
        },
        tsq: ({ id, data }, { queue }) =>
          data === 'first' && queue.add('second', { id, replace: true, delay: HOUR_MS }),
      })
      await side.settle()
      return [await side.find('first'), await side.skipDelays()]
    },
    both: [{ state: 'delayed', minutes: 60 }, ['first', 'second']],
  },
  {
    row: '`job.attemptsStarted`',
    says: '`job.attempts`',
    options: { retry: 0 },
    async play(side) {
      const counts: number[] = []
      await side.add('bad', same({ attempts: 3 }))
      await side.work({
        bullmq: (job) => counts.push(job.attemptsStarted),
        tsq: (job) => counts.push(job.attempts),
      })
      await side.settle()
      return counts
    },
    both: [1, 2, 3],
  },
  {
    row: '`job.attemptsStarted`',
    says: 'leaves out postponed runs',
    async play(side) {
      const counts: number[] = []
      await side.add('a')
      await side.work({
        bullmq: async (job, { library }) => {
          counts.push(job.attemptsStarted)
          await job.moveToDelayed(Date.now() + HOUR_MS, job.token)
          throw new library.DelayedError()
        },
        tsq: (job, { broker }) => {
          counts.push(job.attempts)
          job.postpone(new Date(broker.clock!.wallMs!() + HOUR_MS))
        },
      })
      await side.settle()
      await side.skipDelays()
      return counts
    },
    bullmq: [1, 2],
    tsq: [1, 1],
  },
  {
    row: 'A custom backoff strategy',
    says: '`job.message.requeue(delayMs)`, then throw',
    async play(side) {
      await side.add('bad', {
        bullmq: { attempts: 3, backoff: { type: 'custom' } },
        tsq: { attempts: 3 },
      })
      await side.work({
        bullmqOptions: {
          settings: { backoffStrategy: (attempts: number) => attempts * 3 * HOUR_MS },
        },
        tsq: (job) => job.message.requeue(job.attempts * 3 * HOUR_MS),
      })
      return retryDelays(side)
    },
    both: [180, 360],
  },
  {
    row: 'A custom backoff strategy',
    says: "0 means the queue's `retry`",
    async play(side) {
      await side.add('bad', {
        bullmq: { attempts: 2, backoff: { type: 'custom' } },
        tsq: { attempts: 2 },
      })
      await side.work({
        bullmqOptions: { settings: { backoffStrategy: () => 0 } },
        tsq: (job) => job.message.requeue(0),
      })
      await side.settle()
      return (await side.find('bad')).state
    },
    bullmq: 'dead',
    tsq: 'delayed',
    remedy: { retry: 0 },
  },
  {
    row: '`job.moveToDelayed(time)`',
    says: '`job.postpone(new Date(time))`',
    options: { attempts: 1 },
    async play(side) {
      await side.add('a')
      await side.work({
        bullmq: async (job, { library }) => {
          await job.moveToDelayed(Date.now() + HOUR_MS, job.token)
          throw new library.DelayedError()
        },
        tsq: (job, { broker }) => {
          job.postpone(new Date(broker.clock!.wallMs!() + HOUR_MS))
        },
      })
      await side.settle()
      return [await side.skipDelays(), await side.find('a')]
    },
    both: [['a', 'a'], { state: 'delayed', minutes: 60 }],
  },
  {
    row: '`UnrecoverableError`',
    says: '`return job.deadLetter(reason)`',
    async play(side) {
      await side.add('a', same({ attempts: 3 }))
      await side.work({
        bullmq: (_job, { library }) => Promise.reject(new library.UnrecoverableError('why')),
        tsq: (job) => job.deadLetter('why'),
      })
      await side.settle()
      const reason = await side.call({
        bullmq: async ({ job }) => (await job('a')).failedReason,
        tsq: async ({ queue }) => (await queue.find('a'))?.error,
      })
      return [side.runs, (await side.find('a')).state, reason]
    },
    both: [['a'], 'dead', 'why'],
  },
  {
    row: "A worker's `completed`, `failed`",
    says: '`completed(job)`, `failed(error, job)`',
    options: { retry: 0 },
    async play(side) {
      const events: string[] = []
      await side.work()
      await side.call({
        bullmq: ({ workers }) =>
          workers[0]!
            .on('completed', (job) => events.push(job.id))
            .on('failed', (job, error) => events.push(`${job.id}: ${error.message}`)),
        tsq: ({ queue }) =>
          queue
            .on('completed', (job) => events.push(job.id))
            .on('failed', (error, job) => events.push(`${job.id}: ${error.message}`)),
      })
      await side.addAll(['a', 'bad'], same({ attempts: 2 }))
      await side.settle()
      await until('the events are emitted', () => events.length >= 3)
      return events
    },
    both: ['a', 'bad: it failed', 'bad: it failed'],
  },
  {
    row: '`worker.pause(true)`, `resume`, `concurrency`',
    says: '`worker.pause()`',
    async play(side) {
      await side.addAll(['slow', 'a'])
      await side.work()
      await side.started(1)
      await side.call({
        bullmq: ({ workers }) => workers[0]!.pause(true),
        tsq: ({ workers }) => workers[0]!.pause(),
      })
      side.release()
      await until('the job has ended', async () => (await side.counts()).running === 0)
      const paused = await side.started(1)
      await side.call({
        bullmq: ({ workers }) => workers[0]!.resume(),
        tsq: ({ workers }) => workers[0]!.resume(),
      })
      return [paused, await side.settle()]
    },
    both: [['slow'], ['slow', 'a']],
  },
  {
    row: '`worker.pause(true)`, `resume`, `concurrency`',
    says: '`concurrency`',
    async play(side) {
      await side.work()
      await side.call({
        bullmq: ({ workers }) => (workers[0]!.concurrency = 2),
        tsq: ({ workers }) => (workers[0]!.concurrency = 2),
      })
      await side.addAll(['a', 'slow 1', 'slow 2', 'slow 3'])
      return side.started(3)
    },
    both: ['a', 'slow 1', 'slow 2'],
  },
  {
    row: '`limiter: { max: 10, duration: 5000 }`',
    says: "`rate: '10/5s'`",
    options: { rate: '2/5h' },
    async play(side) {
      await side.addAll(['a', 'b', 'c', 'd'])
      for (let i = 0; i < 2; i++)
        await side.work({ bullmqOptions: { limiter: { max: 2, duration: 5 * HOUR_MS } } })
      return (await side.started(2)).toSorted()
    },
    both: ['a', 'b'],
  },
  {
    row: '`rateLimit(ms)`, `RateLimitError`',
    says: '`job.holdQueue(ms)`',
    options: { attempts: 1 },
    async play(side) {
      await side.addAll(['a', 'b'])
      const times: number[] = []
      await side.work({
        bullmqOptions: { limiter: { max: 100, duration: 1 } },
        bullmq: async (_job, { queue, library }) => {
          if (times.push(Date.now()) > 1) return
          await queue.rateLimit(300)
          throw new library.RateLimitError()
        },
        tsq: (job, { broker }) =>
          times.push(broker.clock!.wallMs!()) === 1 && job.holdQueue(HOUR_MS),
      })
      await side.call({
        bullmq: () => side.pass(),
        tsq: ({ broker }) => broker.advance(2 * HOUR_MS),
      })
      return { runs: await side.settle(), hasWaited: times[1]! - times[0]! >= 290 }
    },
    both: { runs: ['a', 'a', 'b'], hasWaited: true },
  },
  {
    row: '`rateLimit(ms)`, `RateLimitError`',
    says: 'the longest hold wins',
    async play(side) {
      for (const ms of [HOUR_MS, 1])
        await side.call({
          bullmq: ({ queue }) => queue.rateLimit(ms),
          tsq: ({ queue }) => queue.hold(ms),
        })
      await side.add('a')
      await side.work({ bullmqOptions: { limiter: { max: 100, duration: 1 } } })
      await side.call({
        bullmq: () => side.settle(),
        tsq: () => side.pass(MINUTE_MS),
      })
      return side.runs
    },
    bullmq: ['a'],
    tsq: [],
  },
  {
    row: '`setGlobalConcurrency`',
    says: '`max_per_key`',
    options: { fairBy: 'key' },
    async play(side) {
      await side.call({
        bullmq: ({ queue }) => queue.setGlobalConcurrency(2),
        tsq: ({ admin }) => admin.setChannelSettings('jobs', 'workers', { max_per_key: 2 }),
      })
      await side.addAll(['slow 1', 'slow 2', 'slow 3'], { tsq: { key: 'all' } })
      for (let i = 0; i < 2; i++) await side.work({ concurrency: 5 })
      const atOnce = await side.started(2)
      side.release()
      return [atOnce.length, (await side.settle()).length]
    },
    both: [2, 3],
  },
  {
    row: '`telemetry`',
    says: '`send` instead of `add`',
    async play(side) {
      const exporter = new InMemorySpanExporter()
      const tracerProvider = new TracerProvider({
        spanProcessors: [new SimpleSpanProcessor({ exporter })],
      })
      await side.call({
        bullmq: async ({ library, connection, queue: { name } }) => {
          const tracer = tracerProvider.getTracer('bullmq')
          const startSpan = (title: string): object =>
            Object.assign(tracer.startSpan(title), {
              setSpanOnContext: () => ({}),
            })
          const contextManager = {
            with: (_context: object, run: () => unknown) => run(),
            active: () => ({}),
            getMetadata: () => '{}',
            fromMetadata: () => ({}),
          }
          const telemetry = { tracer: { startSpan }, contextManager }
          const queue = new library.Queue(name, { connection, telemetry })
          try {
            await queue.add('job', 'a')
          } finally {
            await queue.close()
          }
          await side.work({ bullmqOptions: { telemetry } })
        },
        tsq: async ({ broker }) => {
          await using queue = new Queue('jobs', {
            connection: broker,
            tracing: tracing({ tracerProvider }),
          })
          await queue.add('a')
          queue.work(() => {})
          await side.settle()
        },
      })
      const verbs = (): string[] =>
        exporter.getFinishedSpans().map(({ name }) => name.split(' ')[0]!)
      await until('the job has a span', () => verbs().includes('process'))
      return verbs().filter((verb) => ['add', 'send', 'process'].includes(verb))
    },
    bullmq: ['add', 'process'],
    tsq: ['send', 'process'],
  },
]
