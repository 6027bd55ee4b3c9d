import type { Random } from '@tsq/testing'

import type { Client } from '../world/client.ts'
import type { Settings } from '../world/settings.ts'
import type { World } from '../world/world.ts'

/** A kind of step. */
export interface Operation {
  /** Its relative frequency. */
  readonly weight: number
  /** Whether every scenario may draw it. */
  readonly isNeeded?: boolean
  /** Whether it applies with these settings. If absent, it always does. */
  isFor?(settings: Settings): boolean
  /**
   * Runs the step, with a random generator of its own.
   *
   * @param number the step's number, for naming messages.
   * @returns a description of the step; undefined if there was nothing to do.
   */
  run(
    world: World,
    random: Random,
    number: number,
  ): Promise<string | undefined> | string | undefined
}

export type Operations = Readonly<Record<string, Operation>>

export const isAlone = ({ nodes }: Settings): boolean => nodes === 1
export const isReplicated = ({ nodes }: Settings): boolean => nodes > 1

/** Picks one client, or many in a scenario with thousands. */
export function someOf(clients: readonly Client[], world: World, random: Random): Client[] {
  const count = Math.min(random.between(1, world.settings.crowd), clients.length)
  const first = random.below(clients.length)
  return Array.from({ length: count }, (_, i) => clients[(first + i) % clients.length]!)
}

/** Applies `act` to some of the matching clients. */
export function withSome(
  isFit: (client: Client) => boolean,
  act: (client: Client, world: World, random: Random, number: number) => string | undefined,
): Operation['run'] {
  return (world, random, number) => {
    const fit = world.clients.filter(isFit)
    if (fit.length === 0) return undefined
    const told: string[] = []
    for (const client of someOf(fit, world, random)) {
      const what = act(client, world, random, number)
      if (what !== undefined) told.push(`${client.name} ${what}`)
    }
    if (told.length === 0) return undefined
    return told.length === 1 ? told[0] : `${told[0]}, and ${told.length - 1} others do the like`
  }
}
