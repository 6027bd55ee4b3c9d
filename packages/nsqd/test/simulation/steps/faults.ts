import { inputOutput, noSpace, randomCut } from '@tsq/broker/testing'
import type { Random } from '@tsq/testing'

import { type Fate, KILLED, type Machine } from '../world/machine.ts'
import type { Process } from '../world/process.ts'
import type { World } from '../world/world.ts'
import { isAlone, type Operation, type Operations } from './operation.ts'

const HOUR_MS = 3_600_000

/** Applies `act` to a random machine, if its process is running. */
export function onNode(
  act: (
    machine: Machine & { readonly process: Process },
    world: World,
    random: Random,
  ) => Promise<string | undefined> | string | undefined,
): Operation['run'] {
  return async (world, random) => {
    const machine = random.pick(world.machines)
    if (machine.process === undefined) return undefined
    const what = await act(machine as Machine & { process: Process }, world, random)
    return what && `node ${machine.nodeId} ${what}`
  }
}

/** Process, disk, network and clock faults, and the passing of time. */
export const FAULTS: Operations = {
  'time passes': {
    weight: 25,
    run: async (world, random) => {
      const ms = random.pick([1, 300, 1_100, 3_500, 20_000])
      await world.pass(ms)
      if (ms !== 300) return `${ms} ms pass`
      for (const { process } of world.machines) {
        if (process?.isRunning === true) process.broker.compactor.reclaim(Infinity)
      }
      return `${ms} ms pass, and all nodes compact as if their disks were nearly full`
    },
  },

  'a process is killed': {
    weight: 3,
    run: onNode(async (machine, world, random) => {
      const { fate, how } = fateOf(random)
      world.kill(machine, fate)
      await world.pass(fate.downMs)
      return `${how}, and starts again after ${fate.downMs} ms`
    }),
  },

  'a process dies as it writes': {
    weight: 4,
    run: onNode((machine, _, random) => {
      const { fate, how } = fateOf(random)
      const [calls, share] = soon(random)
      machine.fate = fate
      machine.process.disk.dieAfter(calls, share)
      return `${how} after ${calls} more changes to its disk, the last of them done to ${Math.round(share * 100)} %`
    }),
  },

  'a process stops in order': {
    weight: 1,
    run: onNode(async (machine, world, random) => {
      const { process } = machine
      await world.stop(process)
      // It may have died during the shutdown.
      if (!process.isDead) world.kill(machine, { ...KILLED, downMs: random.pick([0, 5_000]) })
      await world.pass(machine.fate.downMs)
      return 'stops in order and starts again'
    }),
  },

  'a process stands still': {
    weight: 1,
    run: onNode(async (machine, world, random) => {
      const { process } = machine
      const ms = random.pick([100, 5_000, 70_000])
      process.isStill = true
      await world.divided(machine, () => world.pass(ms))
      process.isStill = false
      return `stands still for ${ms} ms`
    }),
  },

  'the clock is set': {
    weight: 1,
    run: (world, random) => {
      const ms = random.pick([-HOUR_MS, -1_000, 1_000, HOUR_MS])
      world.setClock(ms)
      return `the clocks are set ${ms > 0 ? 'forward' : 'back'} by ${Math.abs(ms)} ms`
    },
  },

  'a disk fails': {
    weight: 2,
    isFor: isAlone,
    run: onNode((machine, world, random) => {
      const call = random.pick(['writev', 'syncLater', 'replace', 'append'] as const)
      machine.process.disk.fail(call, inputOutput)
      world.truth.isClean = false
      machine.troubledMs = Infinity
      return `has a disk on which ${call} fails`
    }),
  },

  'a disk is full': {
    weight: 2,
    isFor: isAlone,
    run: onNode((machine, { truth }, random) => {
      const { disk } = machine.process
      truth.isClean = false
      truth.hasLostHistory = true
      disk.roomBytes = random.pick([0, 100, 2_000])
      disk.fail('append', noSpace, /^\.probe$/)
      machine.troubledMs = Infinity
      return `has a disk with room for ${disk.roomBytes} bytes`
    }),
  },

  'a disk works again': {
    weight: 5,
    isFor: isAlone,
    run: onNode((machine, world) => {
      if (machine.troubledMs !== Infinity) return undefined
      machine.process.disk.heal()
      machine.troubledMs = world.nowMs
      return 'has a disk that works again'
    }),
  },

  'a disk lies': {
    weight: 1,
    isFor: isAlone,
    run: onNode((machine) => {
      machine.process.disk.isLying = true
      machine.hasLyingDisk = true
      return 'has a disk that confirms syncs and does not do them'
    }),
  },

  'the network delays': {
    weight: 4,
    run: (world, random) => {
      const connections = [...world.connections].filter(({ isHeld }) => !isHeld)
      if (connections.length === 0) return undefined
      const connection = random.pick(connections)
      connection.isHeld = true
      return `the network lets nothing through to client ${connection.conversation.client}`
    },
  },

  'the network works again': {
    weight: 6,
    run: (world) => {
      const held = [...world.connections].filter(({ isHeld }) => isHeld)
      for (const connection of held) connection.isHeld = false
      return held.length === 0 ? undefined : 'the network lets everything through again'
    },
  },
}

function soon(random: Random): [calls: number, share: number] {
  return [random.below(random.pick([2, 10, 50])), random.next()]
}

/** Picks a kill or a power cut. */
function fateOf(random: Random): { fate: Fate; how: string } {
  const isPowerCut = random.chance(0.4)
  const fate: Fate = {
    cut: isPowerCut ? (files) => files.afterPowerCut(randomCut(random)) : undefined,
    downMs: random.pick([0, 0, 1_000, 30_000]),
    ...(random.chance(0.2) ? { dieAfter: soon(random) } : {}),
  }
  return { fate, how: isPowerCut ? 'loses power' : 'is killed' }
}
