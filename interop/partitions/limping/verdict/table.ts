import type { PlayedRow } from '../sandbox.ts'
import { seconds } from './judge.ts'

/** The goal for a pause, beyond that of the plain stream. Missing it is no failure. */
const GOAL_MS = 10_000
const NAME_WIDTH = 30
const COLUMNS = ['plain', 'publish', 'deliver', 'discovery', 'repair'] as const

export const TABLE_HEAD = [
  'row'.padEnd(NAME_WIDTH),
  ...COLUMNS,
  'result  streams/meta/connections/library; findings; conditions',
].join(' ')

/** The longest pauses in seconds, and below them any failures. */
export function tableRow(row: PlayedRow): string {
  const { name, pauses, placement, failures, codes = [], conditions = '' } = row
  const times = pauses && [
    pauses.plainMs,
    pauses.publishMs,
    pauses.flowMs,
    pauses.discoveryMs,
    pauses.repairMs,
  ]
  const cells = COLUMNS.map(({ length }, i) => (times ? seconds(times[i]!) : '-').padStart(length))
  const meetsGoal = pauses !== undefined && pauses.flowMs <= pauses.plainMs + GOAL_MS
  const result = failures.length > 0 ? 'FAILED' : meetsGoal ? 'goal' : 'passed'
  const notes = [Object.values(placement).join('/'), codes.join(' ') || '-', conditions].join('; ')
  const line = [name.padEnd(NAME_WIDTH), ...cells, result.padEnd(7), notes].join(' ')
  return [line, ...failures.map((failure) => `    ${failure}`)].join('\n')
}
