import assert from 'node:assert/strict'
import { type FaultName, type FaultOptions, FAULTS, PAUSE_LIMIT_MS, PLANNED } from './faults.ts'
import { assertNoViolations, NSQD, Scenario, type ScenarioOptions, summarize } from './scenario.ts'
import { createTopic } from './topic.ts'

/** Once publishes are acknowledged again, the time for two more messages of each key and for the backlog before them. */
const CATCH_UP_MS = 10_000
/** How many slow handlers a key may have to wait for. */
const SLOW_HANDLERS_IN_A_ROW = 3

export interface RunOptions extends ScenarioOptions, Omit<FaultOptions, 'round'> {
  /** Each round runs these in turn. */
  readonly faults: readonly FaultName[]
  readonly rounds: number
}

/**
 * Injects faults into a new cluster under load, and returns a summary of the verdict.
 *
 * @throws if a replicated topic shows a violation or recovers too slowly. A local topic is the control: it must
 * lose nothing either, but the checker must find messages stored twice and out of order.
 */
export async function runFaults(options: RunOptions): Promise<string> {
  const { faults, rounds, layout } = options
  const command = layout === 'local' ? [...NSQD, '--replicated-topics=other'] : NSQD
  await using scenario = await Scenario.start({ ...options, command })
  const { cluster, channels } = scenario
  await createTopic(cluster, layout, channels)
  await scenario.startLoad()
  const catchUpMs = CATCH_UP_MS + SLOW_HANDLERS_IN_A_ROW * (options.slowHandlers?.maxMs ?? 0)
  const late: string[] = []
  for (let round = 1; round <= rounds; round++) {
    for (const fault of faults) {
      const { load } = scenario
      load.isPlanned = PLANNED.includes(fault)
      load.longestPublishMs = load.longestFlowMs = 0
      await FAULTS[fault](scenario, { ...options, round })
      await load.untilRecovered()
      const { longestPublishMs, longestFlowMs } = load
      const times = `${fault}, round ${round}: a publish took ${Math.round(longestPublishMs)} ms, and consuming every key ${Math.round(longestFlowMs)} ms`
      scenario.log(`recovered from ${times}`)
      const limitMs = PAUSE_LIMIT_MS[fault]
      if (longestPublishMs > limitMs || longestFlowMs > limitMs + catchUpMs) late.push(times)
    }
  }
  const verdict = await scenario.verdict()
  if (layout !== 'local') {
    assertNoViolations(verdict)
    assert.deepEqual(late, [], 'recovery took too long')
  } else {
    const { lost, storedTwice, outOfOrder, unexpected } = verdict.violations
    assert.deepEqual([...lost, ...unexpected], [])
    assert.ok(storedTwice.length > 0 && outOfOrder.length > 0, summarize(verdict))
  }
  scenario.pass()
  return summarize(verdict)
}
