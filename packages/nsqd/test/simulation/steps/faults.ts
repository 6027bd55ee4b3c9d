import { inputOutput, noSpace, randomCut } from '@tsq/broker/testing'
import type { Random } from '@tsq/testing'

import { type Crash, KILLED, type Machine } from '../system/machine.ts'
import type { Process } from '../system/process.ts'
import type { Simulation } from '../system/simulation.ts'
import { type Operation, type Operations } from './operation.ts'

const HOUR_MS = 3_600_000

/** Applies `act` to a random machine, if its process is running. */
export function onNode(
  act: (
    machine: Machine & { readonly process: Process },
    sim: Simulation,
    random: Random,
  ) => Promise<string | undefined> | string | undefined,
): Operation['run'] {
  return async (sim, random) => {
    const machine = random.pick(sim.machines)
    if (machine.process === undefined) return undefined
    const what = await act(machine as Machine & { process: Process }, sim, random)
    return what && `node ${machine.nodeId} ${what}`
  }
}

/** Process, disk, network and clock faults, and the passing of time. */
export const FAULTS: Operations = {
  'time passes': {
    weight: 25,
    run: async (sim, random) => {
      const ms = random.pick([1, 300, 1_100, 3_500, 20_000])
      await sim.advance(ms)
      if (ms !== 300) return `${ms} ms pass`
      for (const { process } of sim.machines) {
        if (process?.isRunning === true) process.broker.compactor.reclaim(Infinity)
      }
      return `${ms} ms pass, and the node compacts as if its disk were nearly full`
    },
  },

  'a process is killed': {
    weight: 3,
    run: onNode(async (machine, sim, random) => {
      const { crash, how } = randomCrash(random)
      sim.kill(machine, crash)
      await sim.advance(crash.downMs)
      return `${how}, and starts again after ${crash.downMs} ms`
    }),
  },

  'a process dies as it writes': {
    weight: 4,
    run: onNode((machine, _, random) => {
      const { crash, how } = randomCrash(random)
      const [calls, fraction] = randomCrashPoint(random)
      machine.crash = crash
      machine.process.disk.dieAfter(calls, fraction)
      return `${how} after ${calls} more changes to its disk, the last of them done to ${Math.round(fraction * 100)} %`
    }),
  },

  'a process shuts down gracefully': {
    weight: 1,
    run: onNode(async (machine, sim, random) => {
      const { process } = machine
      await sim.stop(process)
      // It may have died during the shutdown.
      if (!process.isDead) sim.kill(machine, { ...KILLED, downMs: random.pick([0, 5_000]) })
      await sim.advance(machine.crash.downMs)
      return 'shuts down gracefully and starts again'
    }),
  },

  'a process stalls': {
    weight: 1,
    run: onNode(async (machine, sim, random) => {
      const { process } = machine
      const ms = random.pick([100, 5_000, 70_000])
      process.clock.pauseFor(Infinity)
      await sim.advance(ms)
      machine.lastFaultMs = Math.max(machine.lastFaultMs, sim.nowMs)
      process.clock.resume()
      return `stalls for ${ms} ms`
    }),
  },

  'the clock is set': {
    weight: 1,
    run: (sim, random) => {
      const ms = random.pick([-HOUR_MS, -1_000, 1_000, HOUR_MS])
      sim.setClock(ms)
      return `the clocks are set ${ms > 0 ? 'forward' : 'back'} by ${Math.abs(ms)} ms`
    },
  },

  'a disk fails': {
    weight: 2,
    run: onNode((machine, sim, random) => {
      const call = random.pick(['writev', 'syncLater', 'replace', 'append'] as const)
      machine.process.disk.fail(call, inputOutput)
      sim.model.isClean = false
      machine.lastFaultMs = Infinity
      return `has a disk on which ${call} fails`
    }),
  },

  'a disk is full': {
    weight: 2,
    run: onNode((machine, { model }, random) => {
      const { disk } = machine.process
      model.isClean = false
      model.hasLostHistory = true
      disk.roomBytes = random.pick([0, 100, 2_000])
      disk.fail('append', noSpace, /^\.probe$/)
      machine.lastFaultMs = Infinity
      return `has a disk with room for ${disk.roomBytes} bytes`
    }),
  },

  'a disk works again': {
    weight: 5,
    run: onNode((machine, sim) => {
      if (machine.lastFaultMs !== Infinity) return undefined
      machine.process.disk.heal()
      machine.lastFaultMs = sim.nowMs
      return 'has a disk that works again'
    }),
  },

  'a disk ignores syncs': {
    weight: 1,
    run: onNode((machine) => {
      machine.process.disk.ignoresSyncs = true
      machine.hasIgnoredSyncs = true
      return 'has a disk that acknowledges syncs without doing them'
    }),
  },

  'the network delays': {
    weight: 4,
    run: (sim, random) => {
      const connections = [...sim.connections].filter(({ isBlocked }) => !isBlocked)
      if (connections.length === 0) return undefined
      const connection = random.pick(connections)
      connection.isBlocked = true
      return `the network blocks traffic to client ${connection.connectionModel.client}`
    },
  },

  'the network works again': {
    weight: 6,
    run: (sim) => {
      const held = [...sim.connections].filter(({ isBlocked }) => isBlocked)
      for (const connection of held) connection.isBlocked = false
      return held.length === 0 ? undefined : 'the network unblocks all traffic'
    },
  },
}

function randomCrashPoint(random: Random): [calls: number, fraction: number] {
  return [random.below(random.pick([2, 10, 50])), random.next()]
}

/** Picks a kill or a power cut. */
function randomCrash(random: Random): { crash: Crash; how: string } {
  const isPowerCut = random.chance(0.4)
  const crash: Crash = {
    afterPowerCut: isPowerCut ? (files) => files.afterPowerCut(randomCut(random)) : undefined,
    downMs: random.pick([0, 0, 1_000, 30_000]),
    ...(random.chance(0.2) ? { dieAfter: randomCrashPoint(random) } : {}),
  }
  return { crash, how: isPowerCut ? 'loses power' : 'is killed' }
}
