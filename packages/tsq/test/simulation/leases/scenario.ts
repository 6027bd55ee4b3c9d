// One scenario: two workers hold long, ordered jobs as leases, through events that a seed selects.

import { Producer } from '@tsq/client'
import { Random } from '@tsq/testing'

import { TOPIC } from '../cluster.ts'
import { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'
import { Network } from '../network.ts'
import { inSimulatedProcess, type SimulatedProcess } from '../process.ts'
import type { Outcome } from '../scenario.ts'
import { CALM_MS, type Event, outage, PLANNED, type Stage, UNPLANNED } from './events.ts'
import { Jobs } from './jobs.ts'
import { Servers, WORKER_COUNT } from './servers.ts'
import { Worker } from './workers.ts'

const MAX_EVENTS = 6
const SETTLE_MS = 3_600_000
const TRACE = process.env['TSQ_TRACE'] === '1'

export async function runLeaseScenario(seed: number): Promise<Outcome> {
  const random = new Random(seed)
  const loop = new EventLoop()
  const process = { random, loop, history: new History(), network: new Network(loop, 1) }
  // The stack traces of refused connections would take a third of the time.
  const { stackTraceLimit } = Error
  if (!TRACE) Error.stackTraceLimit = 0
  let acknowledged = 0
  await inSimulatedProcess(process, async (onEscaped) => {
    let hasEnded = false
    void play(process)
      .then((count) => (acknowledged = count), onEscaped)
      .then(() => (hasEnded = true))
    process.history.check(await loop.runUntil(() => hasEnded, SETTLE_MS), 'the backlog drains')
  })
  Error.stackTraceLimit = stackTraceLimit
  return { violations: process.history.violations, acknowledged }
}

/** Returns the number of jobs. */
async function play(process: SimulatedProcess): Promise<number> {
  const { random, loop, history } = process
  const kind = random.pick(['planned', 'planned', 'outage', 'unplanned', 'unplanned'] as const)
  const events: readonly Event[] = {
    planned: PLANNED,
    outage: [...PLANNED, outage, outage],
    unplanned: [...PLANNED, ...UNPLANNED, ...UNPLANNED],
  }[kind]
  const servers = new Servers(process)
  // A handler that ignores its signal runs once even through an outage.
  const jobs = new Jobs(process, servers, kind !== 'outage')
  await publish(servers, jobs)
  await loop.sleep(CALM_MS)
  const workers = Array.from(
    { length: WORKER_COUNT },
    (_, i) => new Worker(process, servers, jobs, i + 1),
  )
  const stage: Stage = { ...process, servers, jobs, workers }
  for (let count = 0; count < MAX_EVENTS && !servers.isEmpty; count++) {
    const event = random.pick(events)
    if (TRACE) console.log(loop.now(), event.name)
    await event(stage)
    await loop.sleep(CALM_MS)
  }
  while (!servers.isEmpty) await loop.sleep(2_000)
  for (const { n, hasSucceeded } of jobs.all)
    history.check(hasSucceeded, 'only a run that has succeeded finishes its job', `${n}`)
  for (const worker of workers) worker.close()
  while (workers.some(({ consumers }) => consumers.length > 0)) await loop.sleep(500)
  return jobs.all.length
}

async function publish(servers: Servers, jobs: Jobs): Promise<void> {
  const addresses = servers.addressesOn(0)
  for (const [i, nsqd] of addresses.entries()) {
    await using producer = new Producer({ nsqd })
    const own = jobs.all.filter(({ key }) => key % addresses.length === i)
    await producer.publishManyJson(
      TOPIC,
      own.map(({ n, key }) => ({ n, key })),
    )
  }
}
