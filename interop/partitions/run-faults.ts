import assert from 'node:assert/strict'
import { type FaultName, type FaultOptions, FAULTS, PLANNED } from './faults.ts'
import { assertNoViolations, Scenario, type ScenarioOptions, summarize } from './scenario.ts'
import { createPartitioned, createUnpartitioned } from './topic.ts'

export interface RunOptions extends ScenarioOptions, Omit<FaultOptions, 'round'> {
  /** Each round runs these in turn. */
  readonly faults: readonly FaultName[]
  readonly rounds: number
}

/**
 * Injects faults into a new cluster under load, and returns a summary of the verdict.
 *
 * @throws if a partitioned topic shows a violation. An unpartitioned topic is the control: it must lose nothing either,
 * but the checker must find messages stored twice and out of order.
 */
export async function runFaults(options: RunOptions): Promise<string> {
  const { faults, rounds, isPartitioned } = options
  await using scenario = await Scenario.start(options)
  const { cluster, channels } = scenario
  await (isPartitioned ? createPartitioned : createUnpartitioned)(cluster, channels)
  await scenario.startLoad()
  for (let round = 1; round <= rounds; round++) {
    for (const fault of faults) {
      scenario.load.isPlanned = PLANNED.includes(fault)
      await FAULTS[fault](scenario, { ...options, round })
      await scenario.load.untilRecovered()
      scenario.log(`recovered from ${fault}, round ${round}`)
    }
  }
  const verdict = await scenario.verdict()
  if (isPartitioned) {
    assertNoViolations(verdict)
  } else {
    const { lost, storedTwice, outOfOrder, unexpected } = verdict.violations
    assert.deepEqual([...lost, ...unexpected], [])
    assert.ok(storedTwice.length > 0 && outOfOrder.length > 0, summarize(verdict))
  }
  scenario.pass()
  return summarize(verdict)
}
