// Runs the models, and watches which settings their brokers apply. If this test fails for a new
// setting, let one of the models change it at random and check its effect.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SETTINGS, TopicSettings } from '@tsq/broker'
import { runLimitsModel, runRecordsModel, runSettingsModel } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'

import { runRates } from '../../cluster/simulation/rates/scenario.ts'
import { runResultsModel } from '../../cluster/simulation/results/scenario.ts'
import { leaseProblemOf } from '../leases/scenario.ts'
import { runRequests } from './scenario.ts'

const MODELS: readonly ((seed: number) => Promise<unknown>)[] = [
  (seed) => runSettingsModel(seed, { hasJobOptions: true }),
  (seed) => runLimitsModel(seed, { hasJobOptions: true }),
  (seed) => runSettingsModel(seed, { hasFilters: true }),
  leaseProblemOf,
  runRequests,
  runRates,
  runRecordsModel,
  runResultsModel,
]
/** The seeds are fixed, so that no setting is missed by chance. */
const LAST_SEED = 10

test('some model gives each setting a value other than its default', async (t) => {
  const unset = new Map(SETTINGS.map((row) => [row.name, row.write(row.default)]))
  const { prototype } = TopicSettings
  const forChannel = Reflect.get(prototype, 'forChannel')
  // A broker calls this method whenever it applies settings to a channel.
  t.mock.method(prototype, 'forChannel', function (this: TopicSettings, channel?: ChannelName) {
    const overrides = { ...this.view().own, ...this.view(channel).own }
    for (const [name, value] of Object.entries(overrides))
      if (value !== unset.get(name)) unset.delete(name)
    return forChannel.call(this, channel)
  })
  for (let seed = 1; seed <= LAST_SEED; seed++)
    for (const run of MODELS) if (unset.size > 0) await run(seed)
  assert.deepEqual([...unset.keys()], [], `no model sets ${[...unset.keys()].join(', ')}`)
})
