// One scenario: real clients against real brokers, with the options, user code and faults that a seed selects.

import { AsyncLocalStorage } from 'node:async_hooks'

import { Random } from '@tsq/testing'

import { Cluster } from './cluster.ts'
import { consumeUntilClosing } from './consuming.ts'
import type { Context, Fault } from './context.ts'
import { EventLoop } from './event-loop.ts'
import { History } from './history.ts'
import { Network } from './network.ts'
import { inSimulatedProcess } from './process.ts'
import { publishWhileBusy } from './publishing.ts'

const FAULTS: readonly Fault[] = ['cut', 'restart', 'lookupd', 'pause']
const BUSY_MS = 8_000
/** The limit for each later phase. */
const SETTLE_MS = 120_000

export interface Outcome {
  readonly violations: readonly string[]
  readonly acknowledged: number
}

/** @param leases whether the consumers ask for leases. */
export async function runScenario(seed: number, leases = false): Promise<Outcome> {
  const random = new Random(seed)
  const loop = new EventLoop()
  const history = new History()
  const network = new Network(loop, random.pick([1, 1_500]))
  const storage = random.chance(0.2) ? new AsyncLocalStorage<number>() : undefined
  await inSimulatedProcess({ loop, network, history, random }, (onEscaped) => {
    const cluster = new Cluster(loop, network, history, random)
    const faults = new Set(FAULTS.filter(() => random.chance(0.3)))
    const context: Context = {
      loop,
      cluster,
      history,
      random,
      faults,
      leases,
      phase: 'busy',
      discoversUntilMs: 0,
    }
    return play(context, storage, onEscaped)
  })
  storage?.disable()
  const acknowledged = history.traces.filter((trace) => trace.isAcknowledged).length
  return { violations: history.violations, acknowledged }
}

async function play(
  context: Context,
  storage: AsyncLocalStorage<number> | undefined,
  onEscaped: (error: unknown) => void,
): Promise<void> {
  const { loop, cluster, history, random } = context
  const start = (application: Promise<unknown>): (() => boolean) => {
    let hasEnded = false
    void application.catch(onEscaped).then(() => (hasEnded = true))
    return () => hasEnded
  }
  history.isFaulty = () => loop.isPaused
  const hasPublished = start(publishWhileBusy(context))
  const workers = Array.from({ length: random.between(1, 2) })
  const hasConsumed = start(
    Promise.all(workers.map(() => consumeUntilClosing(context, storage, workers.length === 1))),
  )
  for (const fault of context.faults) {
    for (let count = random.between(1, 3); count > 0; count--) {
      loop.after(random.below(BUSY_MS), () => inject(fault, context))
    }
  }
  await loop.run(BUSY_MS)

  context.phase = 'draining'
  history.check(await loop.runUntil(hasPublished, SETTLE_MS), 'every promise settles', 'publishing')
  let isEmpty = false
  for (let waitedMs = 0; waitedMs < SETTLE_MS && !isEmpty; waitedMs += 500) {
    await loop.run(500)
    isEmpty = cluster.isEmpty
  }
  history.check(isEmpty, 'the backlog drains')
  history.traces.forEach(({ isAcknowledged, isFinished, metFault, wasLate, starts }, n) => {
    const mayBeDead =
      cluster.maxAttempts > 0 && (metFault || wasLate || starts >= cluster.maxAttempts)
    history.check(
      !isAcknowledged || isFinished || mayBeDead,
      'only failures make a dead letter',
      `${n}`,
    )
  })
  const rejected = history.traces.filter((one) => one.isRejected && !one.metFault && !one.wasLate)
  await loop.run(100)
  history.check(cluster.deadLetterCount >= rejected.length, 'a rejected message is a dead letter')

  context.phase = 'closing'
  history.check(await loop.runUntil(hasConsumed, SETTLE_MS), 'every promise settles', 'consuming')
}

function inject(fault: Fault, { loop, cluster, history, random, discoversUntilMs }: Context): void {
  if (fault === 'cut') cluster.cutConnection()
  else if (fault === 'restart') cluster.restartNode(history.traces)
  else if (fault === 'lookupd' && loop.runningMs > discoversUntilMs) cluster.restartLookupd()
  else if (fault === 'pause' && !loop.isPaused) {
    cluster.markInFlight()
    loop.pause(random.pick([400, 1_500, 5_000, 70_000]))
  }
}
