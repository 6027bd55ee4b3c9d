// What happens to the servers, the network and the workers while jobs run. Each event resolves when
// it is over.

import type { SimulatedProcess } from '../process.ts'
import { type Jobs, TICKS_MS } from './jobs.ts'
import { GRACE_MS, type Servers } from './servers.ts'
import { READ_TIMEOUT_MS, type Worker } from './workers.ts'

export interface Stage extends SimulatedProcess {
  readonly servers: Servers
  readonly jobs: Jobs
  readonly workers: readonly Worker[]
}

export type Event = (stage: Stage) => Promise<void>

/** Enough to reconnect and to reclaim. */
export const CALM_MS = 4_000

/** A fault is most interesting while a delivery or a response is on its way. */
async function nearStart({ jobs, loop, random }: Stage): Promise<void> {
  await Promise.race([new Promise<void>((resolve) => (jobs.onStart = resolve)), loop.sleep(5_000)])
  await loop.sleep(random.pick([0, 10, 60, 100, 2_010]))
}

function cut({ servers, jobs, workers, random }: Stage): void {
  jobs.mayLoseContact(0, CALM_MS)
  for (const connection of servers.connectionsOn(random.pick(workers).route))
    if (random.chance(0.7)) connection.cut()
}

/** Several in a row, so that one also meets the recovery from another. */
async function cutsAndRestarts(stage: Stage): Promise<void> {
  const { servers, loop, random } = stage
  await nearStart(stage)
  for (let count = random.between(1, 3); count > 0; count--) {
    if (random.chance(0.6)) cut(stage)
    else await servers.restart(random.pick(servers.nodes), 'stop', random.between(1, 500))
    await loop.sleep(random.between(0, 600))
  }
}

/** A closing worker does not wait for the end of an outage, and reports that. */
async function restartFor(stage: Stage, downMs: number): Promise<void> {
  const { servers, jobs, workers, random } = stage
  await nearStart(stage)
  for (const worker of workers) worker.onGiveUp = () => (jobs.isExact = false)
  await servers.restart(random.pick(servers.nodes), 'stop', downMs)
  await stage.loop.sleep(CALM_MS)
  for (const worker of workers) worker.onGiveUp = () => {}
}

function slowRestart(stage: Stage): Promise<void> {
  return restartFor(stage, stage.random.between(GRACE_MS, stage.servers.periodMs - 6_000))
}

/** The holder's clock gives up on its leases, but nsqd keeps them. */
export function outage(stage: Stage): Promise<void> {
  return restartFor(stage, stage.servers.periodMs + stage.random.between(0, 5_000))
}

async function deploy({ workers, random }: Stage): Promise<void> {
  random.pick(workers).deploy()
}

async function shortBlock({ servers, jobs, loop, random }: Stage): Promise<void> {
  const blockMs = random.between(500, servers.periodMs - 5_000)
  // A worker is silent after half a period, and its last renewal may be a quarter of one old.
  jobs.mayLoseContact(servers.periodMs / 4, blockMs + TICKS_MS)
  loop.pause(blockMs)
  await loop.sleep(1)
}

/** A firewall forgets a connection. */
async function silentConnection(stage: Stage): Promise<void> {
  const { servers, jobs, workers, loop, random } = stage
  // The worker reconnects once its next renewal has gone unanswered for half a period.
  jobs.mayLoseContact(servers.periodMs / 4, servers.periodMs)
  const { route } = random.pick(workers)
  for (const connection of servers.connectionsOn(route)) connection.silence()
  // An idle consumer notices only at its read timeout.
  await loop.sleep(READ_TIMEOUT_MS + 2_000)
}

async function kill(stage: Stage): Promise<void> {
  const { servers, jobs, loop, random } = stage
  await nearStart(stage)
  jobs.isExact = false
  jobs.overlapMs = CALM_MS
  await servers.restart(random.pick(servers.nodes), 'kill', random.pick([10, 1_000, 15_000]))
  await loop.sleep(CALM_MS)
  jobs.overlapMs = TICKS_MS
}

async function cutOff(stage: Stage): Promise<void> {
  const { servers, jobs, workers, loop, random } = stage
  const { route } = random.pick(workers)
  const isSilent = random.chance(0.5)
  jobs.isExact = false
  servers.blockedRoutes.add(route)
  for (const connection of servers.connectionsOn(route)) {
    if (isSilent) connection.silence()
    else connection.cut()
  }
  await loop.sleep(random.pick([GRACE_MS + 3_000, servers.periodMs + 3_000]))
  servers.blockedRoutes.delete(route)
  if (isSilent) await loop.sleep(READ_TIMEOUT_MS + 2_000)
}

async function longBlock({ servers, jobs, history, loop, random }: Stage): Promise<void> {
  const blocked = jobs.active.filter(({ message }) => !message.isStale && !message.hasResponded)
  jobs.isExact = false
  loop.pause(servers.periodMs * random.pick([1.2, 2.5]))
  await loop.sleep(1)
  await loop.sleep(CALM_MS)
  for (const { job, errors } of blocked) {
    const reports = errors.filter((text) => text.includes('the event loop was blocked'))
    history.check(reports.length === 1, 'a blocked event loop is reported once', `${job.n}`)
  }
}

/** None of these may repeat a job or abort a signal. */
export const PLANNED: readonly Event[] = [
  cutsAndRestarts,
  cutsAndRestarts,
  cutsAndRestarts,
  slowRestart,
  deploy,
  shortBlock,
  silentConnection,
]
export const UNPLANNED: readonly Event[] = [kill, kill, cutOff, cutOff, longBlock]
