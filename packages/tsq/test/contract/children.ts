// Gives jobs children in the scripts of a range of seeds, so that other seeds keep their scripts.

import { Random } from '@tsq/testing'

import { addResults } from './results.ts'
import type { Child, NewMessage, Script, Step } from './script.ts'

export const FIRST_CHILDREN_SEED = 7_000_000
const CHILDREN_SEEDS = 1_000_000
/** Above the numbers of the generator's own messages. */
const FIRST_NUMBER = 1_000

export function withChildren(script: Script): Script {
  const { seed } = script
  if (seed < FIRST_CHILDREN_SEED || seed >= FIRST_CHILDREN_SEED + CHILDREN_SEEDS) return script
  if (!script.steps.some(({ call }) => call === 'declare')) return script
  const random = new Random(seed + CHILDREN_SEEDS)
  let n = FIRST_NUMBER
  const childOf = (key: string): Child => ({
    data: {
      does: random.pick([undefined, undefined, undefined, 'reject', 'throw'] as const),
      key,
      n: n++,
    },
    isDelayed: random.chance(0.1),
  })
  const asParent = (message: NewMessage): NewMessage => {
    if (random.chance(0.4)) return message
    const children = Array.from({ length: random.below(4) }, () => childOf(message.data.key))
    return { ...message, isDelayed: undefined, children }
  }
  const steps = script.steps.map((step): Step => {
    if ('message' in step) return { ...step, message: asParent(step.message) }
    return 'messages' in step ? { ...step, messages: step.messages.map(asParent) } : step
  })
  return addResults({ ...script, orderBy: undefined, steps })
}
