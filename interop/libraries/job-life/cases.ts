// The rows of "Running jobs" and "What uses an attempt", on real processes with default times.
// The limits of 20 runs and of a day are checked on a simulated clock, in packages/nsqd/test/receive.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import type { WorkerProcess } from '../driver.ts'
import { type Case, type Life, VERY_PATIENT } from './life.ts'

const RESTART = 'nsqd restarts within a minute, or hands the topic over'
const CRASH = 'nsqd crashes and restarts within a minute, or the topic fails over'
const WORKER_GONE = 'The worker dies, or stays disconnected'
const FAILURE = 'The handler throws or reaches `max_run_time`, or the schema rejects the job'
const POSTPONED = 'The handler calls `postpone` or `holdQueue`, or nsqd restarts'
const WORKER_LOST = 'The worker crashes, is killed or freezes'
const CLOSED = '`close()` stops waiting for the job'

const ENDLESS = { to: 'endless', ms: 600_000 }
/** After this long, a checkpoint has a job's lease. */
const SAVED_MS = 4_000

const attemptsOf = (worker: WorkerProcess, id: string): unknown[] =>
  worker.events('begin').flatMap(({ subject, attempts }) => (subject === id ? [attempts] : []))

/** Checks that jobs of these lengths each run once, although something happens while they do. */
async function continues(
  life: Life,
  worker: WorkerProcess,
  lengthsMs: number[],
  event: () => Promise<void>,
): Promise<void> {
  for (const [i, ms] of lengthsMs.entries()) await life.add({ to: `job-${i}`, ms })
  await worker.seen('begin', lengthsMs.length)
  await event()
  for (const i of lengthsMs.keys()) await life.ends(`job-${i}`, 'finished')
  const counts = [worker.events('begin').length, worker.events('end').length]
  assert.deepEqual(counts, [lengthsMs.length, lengthsMs.length], worker.output)
}

/** Checks that a job goes to another worker, as an interrupted run that has used no attempt. */
async function runsAgain(life: Life, worker: WorkerProcess, event: () => unknown): Promise<void> {
  await life.add(ENDLESS)
  await worker.seen('begin')
  await event()
  life.worker()
  await until('the next run', () => worker.events('begin').length > 1, VERY_PATIENT)
  assert.deepEqual(attemptsOf(worker, 'endless'), [1, 1])
  assert.equal((await life.queue.find('endless'))!.interruptions, 1)
}

function outages(rows: string[], signal: 'SIGTERM' | 'SIGKILL'): Case[] {
  const ofOneNode: Case = {
    rows,
    title: `jobs continue while nsqd is away for 40 s after ${signal}`,
    play: (life) =>
      continues(life, life.worker({ concurrency: 2 }), [25_000, 65_000], () =>
        life.shared.together(async () => {
          await sleep(SAVED_MS)
          await life.nsqd.end(signal)
          const endedMs = performance.now()
          // The start is part of the outage. After a minute, workers rightly stop their handlers.
          await sleep(Math.max(40_000 - life.shared.startMs, 0))
          await life.nsqd.restart()
          const awayMs = Math.round(performance.now() - endedMs)
          assert.ok(awayMs < 59_000, `this machine is too busy: nsqd was away for ${awayMs} ms`)
        }),
      ),
  }
  const ofLeader: Case = {
    rows,
    title: `jobs continue when a partition's leader gets ${signal}`,
    isCluster: true,
    async play(life) {
      const node = life.shared.nodes[1]!
      const isLeading = async (): Promise<boolean> => {
        const stats = await life.nsqd.get(`/stats?format=json&topic=${life.queue.name}`)
        return stats.includes(`"leader":"${node.httpAddress}"`)
      }
      await until('the node leads a partition', isLeading, VERY_PATIENT)
      const lengthsMs = Array.from({ length: 24 }, () => 40_000)
      await continues(life, life.worker({ concurrency: 24 }), lengthsMs, () =>
        life.shared.together(async () => {
          await sleep(SAVED_MS)
          await node.end(signal)
        }),
      )
    },
  }
  return [ofOneNode, ofLeader]
}

export const CASES: readonly Case[] = [
  {
    rows: [WORKER_GONE, WORKER_LOST],
    title: 'a job that kills its workers dies alone',
    async play(life) {
      const healthy = ['a', 'b', 'c']
      for (const to of healthy) await life.add({ to, ms: 1_500 })
      await life.add({ to: 'bad', blockMs: 500, crash: true })
      let worker = life.worker({ concurrency: 4 })
      const supervise = async (): Promise<boolean> => {
        if (!worker.isRunning) worker = life.worker({ concurrency: 4 })
        return (await Promise.all([...healthy, 'bad'].map((id) => life.hasEnded(id)))).every(
          Boolean,
        )
      }
      await until('all jobs have ended', supervise, VERY_PATIENT)
      for (const id of healthy) await life.ends(id, 'finished')
      await life.ends('bad', 'dead')
      assert.ok(attemptsOf(worker, 'bad').length >= 5)
    },
  },
  ...outages([RESTART, POSTPONED], 'SIGTERM'),
  ...outages([CRASH], 'SIGKILL'),
  {
    rows: ['The worker is blocked, or its machine or network is down', WORKER_LOST],
    title: 'the job of a frozen worker runs again, and its handler is told',
    async play(life) {
      const worker = life.worker()
      await runsAgain(life, worker, () => worker.signal('SIGSTOP'))
      worker.signal('SIGCONT')
      await worker.seen('lost')
    },
  },
  {
    rows: [WORKER_LOST, CLOSED],
    title: 'a job outlasts five deploys that end in SIGKILL',
    async play(life) {
      await life.add(ENDLESS)
      for (let run = 1; run <= 5; run++) {
        using worker = life.worker()
        await worker.seen('begin', run)
        worker.signal('SIGTERM')
        await sleep(3_000)
      }
      assert.equal((await life.worker().seen('begin', 6))[5]!['attempts'], 1)
    },
  },
  {
    rows: ['The worker reconnects within 10 s'],
    title: 'jobs continue through a disconnection of 7 s',
    async play(life) {
      const link = await life.link()
      await continues(
        life,
        life.worker({ ...link.config, concurrency: 2 }),
        [4_000, 20_000],
        async () => {
          link.setCut(true)
          await sleep(7_000)
          link.setCut(false)
        },
      )
    },
  },
  {
    rows: [WORKER_GONE],
    title: 'the job of a disconnected worker runs again, and its handler is told',
    async play(life) {
      const link = await life.link()
      const worker = life.worker(link.config)
      await runsAgain(life, worker, () => link.setCut(true))
      await worker.seen('lost')
    },
  },
  // Python's and Go's workers enforce a limit below their lease, and nsqd a longer one.
  ...[2, 20].map((seconds): Case => ({
    rows: ['The job reaches `max_run_time`', FAILURE],
    title: `a hung job fails at max_run_time=${seconds}s, frees its slot and delays no shutdown`,
    ...(seconds === 2 && { isQuick: true }),
    options: { settings: { max_run_time: `${seconds}s` } },
    async play(life) {
      // A coroutine that blocks would stop its whole event loop.
      await life.add(life.queue.name === 'asyncio' ? ENDLESS : { to: 'endless', blockMs: 600_000 })
      await life.add({ to: 'next' })
      const worker = life.worker()
      assert.match((await life.ends('endless', 'dead')).error!, /max_run_time/)
      await life.ends('next', 'finished')
      await worker.stop()
    },
  })),
  {
    rows: [FAILURE, POSTPONED, 'The worker has no handler for the name'],
    title: 'errors and bad data use attempts, but postponing and unknown names do not',
    isQuick: true,
    options: { attempts: 2 },
    async play(life) {
      await life.add({ to: 'new' })
      await life.add({ to: 'error', error: 'no such user' })
      await life.add({ to: 'later', postponeMs: 300 })
      const headers = encodeURIComponent('{"name":"error"}')
      await life.nsqd.post(`/pub?topic=${life.queue.name}&id=garbled&headers_json=${headers}`, '{')
      const worker = life.worker({ names: ['error', 'later'] })
      await life.ends('error', 'dead', 2)
      await life.ends('garbled', 'dead', 2)
      await worker.seen('begin', 5)
      await worker.stop()
      assert.deepEqual(attemptsOf(worker, 'later').slice(0, 3), [1, 1, 1])
      assert.match((await life.queue.find('new'))!.error!, /no handler for a job named "new"/)
      life.worker({ names: ['new'] })
      await life.ends('new', 'finished')
    },
  },
  {
    rows: [CLOSED],
    title: 'a job goes back at the deadline of a shutdown',
    isQuick: true,
    async play(life) {
      const worker = life.worker({ shutdownMs: 500 })
      await runsAgain(life, worker, () => worker.stop())
      await worker.seen('lost')
    },
  },
]
