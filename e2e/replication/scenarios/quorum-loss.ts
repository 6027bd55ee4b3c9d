import { setTimeout as sleep } from 'node:timers/promises'

import { timeUntil } from '../../cluster/time-until.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { CHANNELS, underLoad, type LoadedCluster } from '../loaded-cluster.ts'

/** In this time, a held channel must deliver a second's worth of its backlog. */
const DELIVERY_MS = 3_000
/** `--quorum-timeout`, plus the poll that detects its expiry. */
const REFUSED_MS = [14_000, 18_000] as const
const RECOVERY_MS = 15_000
const TIMEOUT_MS = 60_000
const MAX_DELIVERIES = 2

async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random, perSecond, outageMs, graceMs } = options
  const injectFaults = async (load: LoadedCluster): Promise<Result> => {
    const { nats, nodes } = load.cluster
    let slowestMs = 0
    let late = 0
    for (let round = 1; round <= rounds; round++) {
      const { count } = load.checker
      load.consuming.hold()
      await sleep(random.between(2_000, 3_000))
      const left = random.pick(nats.servers)
      const lost = nats.servers.filter((server) => server !== left)
      const refusals = firstRefusals(load)
      await Promise.all(lost.map((server) => server.kill()))
      const endMs = performance.now() + outageMs
      await sleep(1_000)
      await checkDeliveries(load, perSecond)
      for (const [index, ms] of (await refusals()).entries()) {
        if (ms < REFUSED_MS[0]) throw new Error(`node ${index + 1} refuses after ${ms} ms`)
        if (ms > REFUSED_MS[1] + graceMs) late++
      }
      await sleep(Math.max(0, endMs - performance.now()))
      const started = nats.start()
      const recoveryMs = Math.max(
        ...(await Promise.all(nodes.map((_, index) => load.acknowledges(index, TIMEOUT_MS)))),
      )
      await started
      if (recoveryMs > RECOVERY_MS + graceMs) late++
      slowestMs = Math.max(slowestMs, recoveryMs)
      for (const channel of CHANNELS) {
        for (const number of load.checker.repeated(channel, count)) {
          const times = load.checker.timesDelivered(channel, number)
          if (times > MAX_DELIVERIES) throw new Error(`a message was delivered ${times} times`)
        }
      }
      await load.endRound(round, `publishes resume after ${recoveryMs} ms`)
    }
    return { rounds, ...(await load.finish()), slowest_resume_ms: slowestMs, late }
  }
  return underLoad(options, injectFaults, { repeats: true })
}

/** The returned function waits until every node has refused a publish, and gives the time that each took to. */
function firstRefusals(load: LoadedCluster): () => Promise<number[]> {
  const startMs = performance.now()
  const refusals = load.cluster.nodes.map(() => NaN)
  const listener = (_: number, node: number): void => {
    if (Number.isNaN(refusals[node])) refusals[node] = Math.round(performance.now() - startMs)
  }
  load.on('refused', listener)
  return async () => {
    await timeUntil('every node refuses a publish', TIMEOUT_MS, () => !refusals.includes(NaN))
    load.off('refused', listener)
    return refusals
  }
}

/** Earlier messages are delivered without a quorum. @param min the number published per second. */
async function checkDeliveries(load: LoadedCluster, min: number): Promise<void> {
  let delivered = 0
  const listener = (): void => {
    delivered++
  }
  load.on('delivered', listener)
  load.consuming.release()
  const what = `${min} messages are delivered without a quorum`
  await timeUntil(what, DELIVERY_MS, () => delivered >= min)
  load.off('delivered', listener)
}

export const quorumLoss: Scenario = {
  about: 'two of three NATS servers are down: publishes are refused, deliveries continue',
  rounds: 10,
  run,
}
