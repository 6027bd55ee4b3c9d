import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'

import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad, type LoadedCluster } from '../loaded-cluster.ts'

const TIMEOUT_MS = 60_000
const RESUMED_MS = 10_000
/** How much longer than `--adopt-after` a pause lasts, from the first round to the last. */
const MIN_EXTRA_MS = 7_000
const MAX_EXTRA_MS = 55_000

/** An nsqd stalls until its replica stream is adopted, and then resumes. */
async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random } = options
  return underLoad(options, async (load) => {
    let slowestMs = 0
    let late = 0
    for (let round = 1; round <= rounds; round++) {
      const index = random.below(load.cluster.nodes.length)
      const share = (round - 1) / Math.max(rounds - 1, 1)
      const moreMs = Math.round(MIN_EXTRA_MS + share * (MAX_EXTRA_MS - MIN_EXTRA_MS))
      const pausedMs = options.adoptAfterS * 1_000 + moreMs
      const backMs = await pause(load, index, pausedMs, random)
      slowestMs = Math.max(slowestMs, backMs)
      if (backMs > RESUMED_MS + options.graceMs) late++
      const text = `node ${index + 1} paused for ${pausedMs} ms, publishes again after ${backMs} ms`
      await load.endRound(round, text)
    }
    return { rounds, ...(await load.finish()), slowest_return_ms: slowestMs, late }
  })
}

/** Returns the time from the end of the pause until the node acknowledges a publish in a new stream. */
async function pause(
  load: LoadedCluster,
  index: number,
  pausedMs: number,
  random: Random,
): Promise<number> {
  const node = load.cluster.nodes[index]!
  const { count } = load.checker
  load.consuming.hold()
  await sleep(random.between(1_000, 3_000))
  const before = await node.replication()
  node.pause()
  load.consuming.release()
  const takenOver = load.untilTakeoverDelivers(index, count, pausedMs)
  await Promise.all([takenOver, sleep(pausedMs)])
  node.resume()
  const resumedMs = performance.now()
  await load.untilNewStream(index, before?.home ?? null, TIMEOUT_MS)
  await load.acknowledges(index, TIMEOUT_MS)
  return Math.round(performance.now() - resumedMs)
}

export const nodePause: Scenario = {
  about: 'nsqd is paused for 22 to 70 s: no message is lost, and it resumes with a new stream',
  rounds: 20,
  run,
}
