import { shorten } from './shorten.ts'
import { simulate } from './simulate.ts'
import type { Story } from './story.ts'

/** The command that reproduces a seed, from the root of the repository. */
const COMMAND = 'node packages/nsqd/dist/test/simulation/main.js'

/** Runs a scenario. If it violates an invariant, returns a description of the shortest scenario that does too. */
export async function problemOf(story: Story): Promise<string | undefined> {
  if ((await simulate(story)).broken === undefined) return undefined
  const { broken, told } = await shorten(story)
  const lines = told.map(
    ({ atMs, text }) => `  ${(atMs / 1_000).toFixed(3).padStart(9)} s  ${text}`,
  )
  const { seed, settings } = story
  const { nodes, options } = settings
  return [
    `seed ${seed}: this does not hold: ${broken!.rule}`,
    `  ${broken!.how}`,
    `the shortest story, on ${nodes === 1 ? 'one node' : `${nodes} nodes`} with --ack-after=${options.ackAfter}:`,
    ...lines,
    `again: ${COMMAND} ${seed}`,
  ].join('\n')
}
