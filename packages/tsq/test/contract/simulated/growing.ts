import { CONVERSION_STEPS } from '@tsq/nsqd/testing'
import { Random } from '@tsq/testing'

import { type Growing, isOfQueue, type Script } from '../script.ts'

/** Lets the setup grow at a random point of a script. The seeds take the steps of the conversion in turn. */
export function withGrowing(script: Script): Script {
  const { seed, steps, partitions = 1 } = script
  const random = new Random(seed ^ 0x67726f77)
  const at = CONVERSION_STEPS[seed % (CONVERSION_STEPS.length + 1)]
  const kill = at && { node: random.pick([0, 0, 1, 2]), at }
  // With a limit, the script is played on one partition, as the table of differences says.
  const count = isOfQueue(script) || 'max_depth' in script.settings ? 1 : partitions
  const growing: Growing = { call: 'nodesAdded', partitions: count, kill }
  const first = steps.findIndex(({ call }) => call === 'declare' || call === 'createChannel') + 1
  return { ...script, steps: steps.toSpliced(random.between(first, steps.length - 1), 0, growing) }
}
