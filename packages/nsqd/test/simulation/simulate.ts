import { Random } from '@tsq/testing'

import { end } from './ending.ts'
import { OF_CALM_WORLDS } from './invariants/worlds.ts'
import { OPERATIONS, type Step, type Story } from './story.ts'
import type { Broken } from './truth/truth.ts'
import { World } from './world/world.ts'

/** The result of a scenario. */
export interface Outcome {
  /** The first violated invariant, if any. */
  readonly broken: Broken | undefined
  /** The steps that had an effect, with their descriptions. */
  readonly told: readonly { readonly step: Step; readonly atMs: number; readonly text: string }[]
  /** For comparing two runs of one scenario. */
  readonly deliveries: number
}

/** Runs a scenario, and checks the invariants after each step. */
export async function simulate({ settings, steps }: Omit<Story, 'seed'>): Promise<Outcome> {
  const world = await World.make(settings)
  const { truth } = world
  const told: { step: Step; atMs: number; text: string }[] = []
  for (const step of steps) {
    if (truth.broken !== undefined) break
    const random = new Random(step.seed)
    world.begin(random)
    const atMs = world.nowMs
    const text = await run(step, world, random)
    if (text !== undefined) told.push({ step, atMs, text })
    // Sometimes the next step starts before nsqd is idle.
    if (random.chance(0.2)) {
      world.stir(random.below(4))
    } else {
      await world.settle()
      checkCalm(world)
    }
  }
  if (truth.broken === undefined) await end(world)
  return { broken: truth.broken, told, deliveries: truth.deliveries }
}

/** Reports an exception from an operation as a violation. */
async function run(
  { operation, number }: Step,
  world: World,
  random: Random,
): Promise<string | undefined> {
  try {
    return await OPERATIONS[operation]!.run(world, random, number)
  } catch (error) {
    world.truth.break('nothing in nsqd is broken', (error as Error).stack!)
    return `${operation}, which fails`
  }
}

function checkCalm(world: World): void {
  const { truth } = world
  for (const { conversation, isHeld } of world.connections) {
    if (!isHeld) truth.settled(conversation)
  }
  for (const [rule, check] of Object.entries(OF_CALM_WORLDS)) {
    const problem = check(world)
    if (problem !== undefined) truth.break(rule, problem)
  }
}
