// The table "Running jobs" of docs/guarantees.md, with default settings. Seed 1 stages its first
// limit from just inside, seed 2 from just outside, and so on.

import { MemoryNsqd } from '@tsq/nsqd/testing'
import { Queue } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import { runWithQueues } from '../queue/scenario.ts'
import type { Outcome } from '../scenario.ts'
import { Route } from './route.ts'

const MAX_RUN_MS = 200_000

interface Stage extends SimulatedProcess {
  readonly nsqd: MemoryNsqd
  readonly route: Route
}

interface Row {
  readonly name: string
  readonly insideMs: number
  readonly outsideMs: number
  /** The attempt of the run that follows outside the limit. */
  readonly nextAttempt: number
  /** Called when the job starts. The job ends a second after the result resolves. */
  play(stage: Stage, ms: number): Promise<void>
}

/** A row whose fault begins at any point between two renewals. */
function fault(name: string, insideMs: number, outsideMs: number, play: Row['play']): Row {
  return {
    name,
    insideMs,
    outsideMs,
    nextAttempt: 1,
    play: async (stage, ms) => {
      await stage.loop.sleep(stage.random.between(3_000, 5_000))
      await play(stage, ms)
      await stage.loop.sleep(5_000)
    },
  }
}

async function crash({ nsqd, route, loop, random }: Stage, downMs: number): Promise<void> {
  nsqd.kill()
  route.fail('cut')
  route.repair()
  await loop.sleep(downMs)
  nsqd.start(() => random.next())
}

function outage(how: 'cut' | 'silence'): Row['play'] {
  return async ({ route, loop }, ms) => {
    route.fail(how)
    await loop.sleep(ms)
    route.repair()
  }
}

export const ROWS: readonly Row[] = [
  fault('nsqd restarts', 58_800, 61_000, async ({ nsqd, loop, random }, ms) => {
    await nsqd.stop()
    await loop.sleep(ms)
    nsqd.start(() => random.next())
  }),
  fault('nsqd crashes', 58_800, 61_000, crash),
  fault('the worker is disconnected', 8_800, 11_000, outage('cut')),
  // These two count from the last renewal.
  fault('the network is down', 56_500, 61_000, outage('silence')),
  fault('the worker is blocked', 57_000, 61_000, async ({ loop }, ms) => loop.pause(ms)),
  {
    name: 'nsqd crashes after the start of the job',
    insideMs: 1_200,
    outsideMs: 1,
    nextAttempt: 1,
    play: async (stage, ms) => {
      await stage.loop.sleep(ms)
      await crash(stage, 1_000)
      await stage.loop.sleep(5_000)
    },
  },
  {
    name: 'the job nears max_run_time',
    insideMs: MAX_RUN_MS - 500,
    outsideMs: MAX_RUN_MS + 500,
    nextAttempt: 2,
    play: ({ loop }, ms) => loop.sleep(ms - 1_000),
  },
]

export function runGuaranteeScenario(seed: number): Promise<Outcome> {
  const row = ROWS[Math.floor((seed - 1) / 2) % ROWS.length]!
  const isInside = seed % 2 === 1
  const ms = isInside ? row.insideMs : row.outsideMs
  return runWithQueues(seed, 3 * MAX_RUN_MS, async (process) => {
    const { loop, random, history } = process
    const nsqd = new MemoryNsqd({}, loop)
    nsqd.start(() => random.next())
    const route = new Route(process, nsqd)
    const settings = { max_run_time: `${MAX_RUN_MS}ms` }
    const queue = new Queue('jobs', { connection: route.broker, retry: '1s..1s', settings })
    queue.on('error', () => {}).on('failed', () => {})
    await queue.add(0)
    await loop.sleep(3_000)
    const seen: string[] = []
    await new Promise<void>((resolve) => {
      queue.work(async ({ attempts, signal }) => {
        if (seen.push(`attempt ${attempts}`) > 1) return
        signal.addEventListener('abort', () => seen.push('aborted'))
        await row.play({ ...process, nsqd, route }, ms)
        await loop.sleep(1_000)
        resolve()
      })
    })
    await loop.sleep(70_000)
    await queue.close()
    const expected = isInside ? 'attempt 1' : `attempt 1,aborted,attempt ${row.nextAttempt}`
    history.check(seen.join() === expected, `${row.name}, ${ms} ms`, seen.join())
    return 1
  })
}
