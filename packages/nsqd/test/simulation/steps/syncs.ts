import { HARSHEST_CUT, syncedWithinMs } from '@tsq/broker/testing'

import { KILLED } from '../system/machine.ts'
import { TOPICS } from '../system/settings.ts'
import { CLIENT_OPERATIONS } from './clients.ts'
import { type Operations } from './operation.ts'

/** Steps that aim at a sync in progress, or at its deadline. */
export const SYNC_OPERATIONS: Operations = {
  'the power fails when everything must be synced': {
    weight: 2,
    appliesTo: ({ disk }) => disk.hasJournal,
    run: async (sim) => {
      const { options, disk } = sim.settings
      const ms = syncedWithinMs(options.syncTimeoutMs, disk.maxLatencyMs) + 1
      await sim.advance(ms)
      sim.kill(sim.machines[0], {
        ...KILLED,
        afterPowerCut: (files) => files.afterPowerCut(HARSHEST_CUT),
      })
      await sim.advance(0)
      return `${ms} ms pass, and a power cut loses all that is not synced`
    },
  },

  'delete a topic and create it again': {
    weight: 1.5,
    run: async (sim, random, number) => {
      const published = await CLIENT_OPERATIONS['publish']!.run(sim, random, number)
      await sim.advance(random.pick([0, 0, sim.settings.options.syncTimeoutMs]))
      const machine = sim.machines[0]
      const { process, nodeId, hasIgnoredSyncs, totalBytes } = machine
      const name = random.pick(TOPICS)
      // The model needs the new topic to get its settings, and cannot follow dead letters that outlive their topic.
      const isReliable =
        machine.lastFaultMs < Infinity && !hasIgnoredSyncs && totalBytes === Infinity
      if (!isReliable || process?.disk.willDie !== false) return published
      if (sim.model.rulesOf(name).maxAttempts < Infinity) return published
      sim.model.topicDeleted(nodeId, name)
      process.broker.delete(name)
      sim.createTopic(machine, name)
      return `${published ?? 'nobody publishes'}; an operator deletes topic ${name} and creates it again`
    },
  },
}
