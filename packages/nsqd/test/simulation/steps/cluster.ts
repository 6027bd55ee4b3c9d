import { MemoryFiles, ManualClock } from '@tsq/broker'

import { KILLED } from '../world/machine.ts'
import { DATA_PATH } from '../world/process.ts'
import { onNode } from './faults.ts'
import { isReplicated, type Operations } from './operation.ts'

/** Faults between nodes and the NATS servers that store their replica streams. */
export const OF_CLUSTERS: Operations = {
  'NATS loses answers': {
    weight: 3,
    isFor: isReplicated,
    run: (world, random) => {
      const { replicaStreams } = world
      if (replicaStreams === undefined) return undefined
      replicaStreams.lossRate = random.pick([0, 0.1, 0.5])
      return `NATS loses ${replicaStreams.lossRate * 100} % of what is written`
    },
  },

  'late records arrive': {
    weight: 3,
    isFor: isReplicated,
    run: async ({ replicaStreams }) => {
      const count = await replicaStreams!.arrive()
      return count === 0 ? undefined : `${count} records arrive late`
    },
  },

  'NATS has no quorum': {
    weight: 2,
    isFor: isReplicated,
    run: async (world, random) => {
      const ms = random.pick([1_000, 8_000, 40_000])
      world.replicaStreams!.isAway = true
      for (const machine of world.machines) machine.troubledMs = Infinity
      await world.pass(ms)
      world.replicaStreams!.isAway = false
      for (const machine of world.machines) machine.troubledMs = world.nowMs
      return `NATS has no quorum for ${ms} ms`
    },
  },

  'NATS elects a leader': {
    weight: 2,
    isFor: isReplicated,
    run: async (world, random) => {
      const { byName: replicaStreams, leaderless } = world.replicaStreams!
      const home = random.pick([...replicaStreams.keys()])
      const ms = random.pick([100, 3_000, 8_000])
      leaderless.add(home)
      for (const machine of world.machines) machine.troubledMs = Infinity
      await world.pass(ms)
      leaderless.delete(home)
      for (const machine of world.machines) machine.troubledMs = world.nowMs
      return `NATS takes ${ms} ms to elect a leader for ${home}`
    },
  },

  'a node is cut off from NATS': {
    weight: 2,
    isFor: isReplicated,
    run: onNode(async (machine, world, random) => {
      const ms = random.pick([5_000, 40_000])
      const { way } = machine
      way!.isCut = true
      await world.divided(machine, () => world.pass(ms))
      if (machine.way === way && machine.process !== undefined) way!.isCut = false
      return `is cut off from NATS for ${ms} ms`
    }),
  },

  'a machine is lost': {
    weight: 1,
    isFor: isReplicated,
    run: onNode(async (machine, world) => {
      const files = new MemoryFiles(new ManualClock())
      files.makeFolder(DATA_PATH)
      world.kill(machine, { ...KILLED, cut: () => files, downMs: 30_000 })
      await world.pass(30_000)
      await world.furnish([machine])
      return 'is lost with its disk, and replaced after 30000 ms'
    }),
  },
}
