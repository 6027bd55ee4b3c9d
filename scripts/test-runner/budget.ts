// Keeps the quick suite short: the runner names each quick file whose recorded CPU time is over its budget.
// The budget applies to the record and fails no run, because the time of a run depends on the machine and its load.

import type { TestFile } from './suites.ts'
import type { Times } from './times.ts'

const BUDGET_SECONDS = 1.5
/** For the files that must stay in the quick suite although they are slower. */
const LARGER_BUDGET_SECONDS = 6
const MUST_STAY: readonly RegExp[] = [
  // Models and simulations that have only one form.
  /\b(model|simulation|chaos)\.test\.ts$/,
  // The walks over every public function and command.
  /\bwalk\.test\.ts$|\/guesses\//,
  // Whoever edits only the manual runs these.
  /^scripts\/manual\//,
]

export interface Excess {
  readonly source: string
  readonly cpuSeconds: number
  readonly budgetSeconds: number
}

/** @param all the files of every suite, because a quick file is a short form if it has a full form beside it. */
export function findOverBudget(
  all: readonly Pick<TestFile, 'source' | 'suite'>[],
  times: Times,
): Excess[] {
  const sources = new Set(all.map(({ source }) => source))
  return all
    .filter(({ suite }) => suite === 'quick')
    .map(({ source }) => {
      const isShortForm = sources.has(source.replace(/\.test\.ts$/, '.full.test.ts'))
      const mustStay = isShortForm || MUST_STAY.some((pattern) => pattern.test(source))
      const budgetSeconds = mustStay ? LARGER_BUDGET_SECONDS : BUDGET_SECONDS
      return { source, cpuSeconds: times.get(source)?.cpuSeconds ?? 0, budgetSeconds }
    })
    .filter(({ cpuSeconds, budgetSeconds }) => cpuSeconds > budgetSeconds)
}

export function describeExcess({ source, cpuSeconds, budgetSeconds }: Excess): string {
  const advice =
    budgetSeconds === BUDGET_SECONDS
      ? 'Make it faster, or rename it to *.full.test.ts.'
      : 'Move a part of its work to the full suite.'
  return `${source} is recorded with ${cpuSeconds} s of CPU, over its budget of ${budgetSeconds} s. ${advice}`
}
