// Adds results, watches and stops to the scripts of a range of seeds, so that other seeds keep their scripts.

import { Random } from '@tsq/testing'

import { messagesOf, type Script, type Step } from './script.ts'

export const FIRST_RESULT_SEED = 6_000_000
const RESULT_SEEDS = 1_000_000

export function withResults(script: Script): Script {
  const { seed } = script
  if (seed < FIRST_RESULT_SEED || seed >= FIRST_RESULT_SEED + RESULT_SEEDS) return script
  return addResults(script)
}

export function addResults(script: Script): Script {
  const declared = script.steps.findIndex(({ call }) => call === 'declare')
  if (declared === -1) return script
  const random = new Random(script.seed + RESULT_SEEDS)
  const ids: string[] = []
  const steps = script.steps.flatMap((given, at): Step[] => {
    // Only a job that stays running has a progress, and can be stopped.
    const step: Step = given.call === 'work' && random.chance(0.5) ? { call: 'startJobs' } : given
    ids.push(...messagesOf(step).map(({ id }) => id))
    if (at < declared || ids.length === 0) return [step]
    const id = random.pick(ids.slice(-3))
    if (step.call === 'startJobs') return [step, { call: 'stop', id }, { call: 'watch', id }]
    if (!random.chance(0.3)) return [step]
    return [step, { call: random.pick(['result', 'result', 'watch', 'stop'] as const), id }]
  })
  const results = [...new Set(ids)].map((id): Step => ({ call: 'result', id }))
  return {
    ...script,
    settings: { ...script.settings, keep_results: true },
    steps: [...steps, { call: 'endJobs' }, ...results],
  }
}
