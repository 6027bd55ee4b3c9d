// Adds changes of `filter` to the scripts of a range of seeds, so that other seeds keep their scripts.

import { Random } from '@tsq/testing'

import { MAIN_CHANNEL, type Script, type Step } from './script.ts'

export const FIRST_FILTER_SEED = 5_000_000
const FILTER_SEEDS = 1_000_000
/** The steps that create the topic and its first channel. */
const OPENING = 2
const FILTERS = [
  'json:/key in ann,b*',
  'json:/key not in ann',
  'json:/does not in reject and json:/n not in 1*',
  'header:##id in a,b,c,only-*',
  'off',
]

export function withFilters(script: Script): Script {
  const { seed } = script
  if (seed < FIRST_FILTER_SEED || seed >= FIRST_FILTER_SEED + FILTER_SEEDS) return script
  const random = new Random(seed + FILTER_SEEDS)
  const steps = script.steps.flatMap((step, at): Step[] => {
    if (at < OPENING || !random.chance(at === OPENING ? 0.7 : 0.1)) return [step]
    const channel = ('channel' in step ? step.channel : undefined) ?? MAIN_CHANNEL
    const filter = random.pick(FILTERS)
    return [
      { call: 'previewFilter', channel, filter },
      { call: 'set', channel, settings: { filter } },
      step,
    ]
  })
  return { ...script, steps }
}
