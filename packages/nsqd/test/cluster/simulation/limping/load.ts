// How much traffic a scenario has. Most of a scenario's cost is its traffic, so a long run mostly
// has little, and places it where it shows the most: at the start of the fault, and at the limit
// for the recovery.

import { MACHINES } from '@tsq/cluster/testing'
import type { Random } from '@tsq/testing'

/** Every key must flow again this long after the fault has begun. */
export const RECOVERY_MS = 30_000
/** From then on, a message may take this long once it is its key's turn. A slow link still limits a key's rate. */
export const LATENCY_MS = 8_000
export const FAULT_MS = RECOVERY_MS + LATENCY_MS + 4_000
export const PARTITIONS = 3

/** The share of the seeds that have each load, in percent. */
export const LOAD_SHARES = { light: 86, medium: 12, full: 2 } as const
export type LoadName = keyof typeof LOAD_SHARES
export const LOAD_NAMES = Object.keys(LOAD_SHARES) as LoadName[]

/** A key, and the client that publishes it. */
export interface Producer {
  readonly machine: number
  readonly partition: number
  /**
   * How long to wait before the next message; undefined after the last.
   *
   * @param nowMs counts from the start of the fault.
   */
  pauseMs(nowMs: number): number | undefined
}

export interface Load {
  readonly producers: readonly Producer[]
  /** The machines that consume the shared channel. At least one of them is healthy. */
  readonly sharers: readonly number[]
  /** The machines that have a channel to themselves. */
  readonly owners: readonly number[]
  /** The chance that a message is larger than a packet. */
  readonly largeChance: number
  /** How long the clients run before the fault. */
  readonly leadMs: number
  /** Whether a plain stream is written meanwhile. Its writes make NATS notice a bad disk sooner. */
  readonly hasControl: boolean
}

const EVERY_PAIR = MACHINES.flatMap((machine) =>
  Array.from({ length: PARTITIONS }, (_, partition) => ({ machine, partition })),
)
const SHARERS = [[1], [2], [0, 1], [0, 2], [1, 2], MACHINES]

export function drawLoadName(random: Random): LoadName {
  return random.weighted(LOAD_NAMES.map((name) => [LOAD_SHARES[name], name]))
}

export const LOADS: Readonly<Record<LoadName, (random: Random) => Load>> = {
  /** Each machine publishes to one partition, and each partition gets one key. */
  light(random) {
    const leadMs = random.between(200, 1_500)
    const [step, shift] = [random.between(1, PARTITIONS - 1), random.below(PARTITIONS)]
    return {
      producers: MACHINES.map((machine) => ({
        machine,
        partition: (step * machine + shift) % PARTITIONS,
        pauseMs: planned(random, leadMs, []),
      })),
      sharers: random.pick(SHARERS),
      owners: [random.pick(MACHINES)],
      largeChance: random.pick([0.2, 0.6]),
      leadMs,
      hasControl: false,
    }
  },

  /** Each machine publishes to every partition, at any time until the repair. */
  medium(random) {
    const leadMs = random.between(200, 3_000)
    const anyTime = (): number => random.between(-leadMs, FAULT_MS)
    const without = random.pick(MACHINES)
    return {
      producers: EVERY_PAIR.map((pair) => ({
        ...pair,
        pauseMs: planned(random, leadMs, [anyTime()]),
      })),
      sharers: random.pick(SHARERS),
      owners: MACHINES.filter((machine) => machine !== without),
      largeChance: 0.2,
      leadMs,
      hasControl: random.chance(0.5),
    }
  },

  /** Each machine publishes to every partition without a break, and consumes two channels. */
  full: (random) => ({
    producers: EVERY_PAIR.map((pair) => ({ ...pair, pauseMs: () => random.between(1_000, 4_000) })),
    sharers: MACHINES,
    owners: MACHINES,
    largeChance: 0.2,
    leadMs: random.between(3_000, 6_000),
    hasControl: true,
  }),
}

/**
 * Sends one message that the fault may catch on its way, one that may overtake it and is due by the
 * end of the recovery, and one after that. A message whose time has passed follows at once.
 */
function planned(random: Random, leadMs: number, more: readonly number[]): Producer['pauseMs'] {
  return sendsAt([
    -random.below(Math.min(random.pick([20, 100, 1_000]), leadMs)),
    random.below(random.pick([100, 6_000, RECOVERY_MS - LATENCY_MS])),
    RECOVERY_MS + random.below(500),
    ...more,
  ])
}

/** @param timesMs count from the start of the fault. */
export function sendsAt(timesMs: readonly number[]): Producer['pauseMs'] {
  const times = timesMs.toSorted((a, b) => a - b)
  return (nowMs) => (times.length === 0 ? undefined : Math.max(times.shift()! - nowMs, 0))
}
