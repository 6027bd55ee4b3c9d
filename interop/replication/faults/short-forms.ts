// Short forms of the fault scenarios of replicated topics. `node e2e/dist/replication/main.js` runs the full sizes.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Random, SEED } from '@tsq/testing'
import type * as Scenarios from '../../../e2e/replication/scenarios/index.ts'
import { buildNatsServer } from '../../build.ts'
import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'

const MODULE = join(repositoryFolder, 'e2e', 'dist', 'replication', 'scenarios', 'index.js')
const { scenarios } = (await import(MODULE)) as typeof Scenarios

const SHORT: Scenarios.Size = {
  rounds: 1,
  megabytes: 10,
  perSecond: 300,
  adoptAfterS: 9,
  outageMs: 0,
  graceMs: 5_000,
}

/** These scenarios play another variant of their fault in each round. */
const VARIANTS: Partial<Record<Scenarios.ScenarioName, number>> = {
  'adopter-loss': 3,
  'leader-loss': 3,
  'stream-loss': 2,
}

/** The test file in this folder that runs each scenario. */
const FILES = {
  'node-loss': 'failover',
  'adopter-loss': 'nodes',
  'node-pause': 'nodes',
  'rolling-restart': 'nodes',
  'leader-loss': 'nats',
  'quorum-loss': 'nats',
  'forced-takeover': 'fencing',
  'takeover-leader-loss': 'fencing',
  'large-messages': 'adopted-data',
  'message-states': 'adopted-data',
  'retained-history': 'adopted-data',
  'stalled-channel': 'streams',
  'stream-loss': 'streams',
} as const satisfies Record<Scenarios.ScenarioName, string>

/** Declares a test for each scenario of a file. They run one after another, each on its own cluster. */
export function testScenarios(file: (typeof FILES)[Scenarios.ScenarioName]): void {
  for (const name of Object.keys(FILES) as Scenarios.ScenarioName[]) {
    if (FILES[name] !== file) continue
    void test(`${name}: ${scenarios[name].about}`, async (t) => {
      const program = await prepareOrSkip(t, buildNatsServer)
      if (program === undefined) return
      process.env['TSQ_NATS_SERVER'] = program
      const note = (text: string): void => t.diagnostic(text)
      const rounds = VARIANTS[name] ?? SHORT.rounds
      const result = await scenarios[name].run({ ...SHORT, rounds, random: new Random(SEED), note })
      const summary = JSON.stringify(result)
      t.diagnostic(summary)
      assert.equal(result['late'] ?? 0, 0, `a time limit was exceeded: ${summary}`)
    })
  }
}
