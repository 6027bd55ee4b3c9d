import type { Random } from '@tsq/testing'

import type { Client } from '../system/client.ts'
import type { Settings } from '../system/settings.ts'
import type { Simulation } from '../system/simulation.ts'

/** A kind of step. */
export interface Operation {
  /** Its relative frequency. */
  readonly weight: number
  /** Whether every scenario may draw it. */
  readonly isAlwaysEnabled?: boolean
  /** Whether it applies with these settings. If absent, it always does. */
  appliesTo?(settings: Settings): boolean
  /**
   * Runs the step, with a random generator of its own.
   *
   * @param number the step's number, for naming messages.
   * @returns a description of the step; undefined if there was nothing to do.
   */
  run(
    sim: Simulation,
    random: Random,
    number: number,
  ): Promise<string | undefined> | string | undefined
}

export type Operations = Readonly<Record<string, Operation>>

/** Picks one client, or many in a scenario with thousands. */
function pickClients(clients: readonly Client[], sim: Simulation, random: Random): Client[] {
  const count = Math.min(random.between(1, sim.settings.clientsPerStep), clients.length)
  const first = random.below(clients.length)
  return Array.from({ length: count }, (_, i) => clients[(first + i) % clients.length]!)
}

/** Applies `act` to some of the matching clients. */
export function onClients(
  isEligible: (client: Client) => boolean,
  act: (client: Client, sim: Simulation, random: Random, number: number) => string | undefined,
): Operation['run'] {
  return (sim, random, number) => {
    const eligible = sim.clients.filter(isEligible)
    if (eligible.length === 0) return undefined
    const descriptions: string[] = []
    for (const client of pickClients(eligible, sim, random)) {
      const what = act(client, sim, random, number)
      if (what !== undefined) descriptions.push(`${client.name} ${what}`)
    }
    if (descriptions.length === 0) return undefined
    return descriptions.length === 1
      ? descriptions[0]
      : `${descriptions[0]}, and ${descriptions.length - 1} others do likewise`
  }
}
