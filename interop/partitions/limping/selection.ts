import { INTERMITTENT_ROWS } from './intermittent-rows.ts'
import { type Row, ROWS } from './rows.ts'

export const ALL_ROWS: readonly Row[] = [...ROWS, ...INTERMITTENT_ROWS]

/** The rows whose name starts with, or equals, one of the patterns. `*` stands for any word. */
export function selectRows(patterns: readonly string[]): Row[] {
  const unknown = patterns.find((pattern) => !ALL_ROWS.some((row) => matches(row, pattern)))
  if (unknown !== undefined) throw new Error(`no row matches "${unknown}"`)
  return ALL_ROWS.filter((row) => patterns.some((pattern) => matches(row, pattern)))
}

function matches({ name }: Row, pattern: string): boolean {
  if (ALL_ROWS.some((row) => row.name === pattern)) return name === pattern
  return pattern.split(':').every((word, i) => word === '*' || word === name.split(':')[i])
}
