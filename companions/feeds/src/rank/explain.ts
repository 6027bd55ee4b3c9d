import { alignColumns } from '@tsq/daemon/command'
import type { Explained } from '@tsq/expression'

const MAX_TEXT = 60
const DIGITS = 6
const MISSING = 'missing'
const MISSING_NOTE = `${MISSING}: a field is absent, or is not a number, such as "12" in quotes`

/** A table with a row for each subexpression of the score, and a column for each activity. */
export function explainScores(trees: ReadonlyMap<string, Explained>): string[] {
  const rows = [['', ...trees.keys()], ...rowsOf([...trees.values()], 0)]
  const lines = alignColumns(rows, (column) => column > 0)
  const hasMissing = rows.slice(1).some((row) => row.includes(MISSING, 1))
  return hasMissing ? [...lines, '', MISSING_NOTE] : lines
}

/** All trees have the same structure. */
function rowsOf(trees: readonly Explained[], depth: number): string[][] {
  const [{ text, parts }] = trees as [Explained]
  const shown = text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}…` : text
  const part = `${'  '.repeat(depth)}${shown.replace(/\s+/g, ' ')}`
  return [
    [part, ...trees.map(({ value }) => textOfValue(value))],
    ...parts.flatMap((_, index) =>
      rowsOf(
        trees.map((tree) => tree.parts[index]!),
        depth + 1,
      ),
    ),
  ]
}

function textOfValue(value: number | string): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (Number.isNaN(value)) return MISSING
  return Number.isInteger(value) ? String(value) : String(Number(value.toPrecision(DIGITS)))
}
