import type { Explained } from '@tsq/expression'
import { formatDate } from '@tsq/ui/format'

import styles from './breakdown.module.css'

interface BreakdownProps {
  /** The selected post, and the top post if that is a different one. */
  readonly columns: readonly { readonly title: string; readonly parts: Explained }[]
}

/** A table with the value of each subexpression of the score. */
export function Breakdown({ columns }: BreakdownProps) {
  return (
    <div className={styles['scroll']}>
      <table className={styles['breakdown']}>
        <thead>
          <tr>
            <th scope="col">Part</th>
            {columns.map(({ title }) => (
              <th key={title} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rowsOf(
            columns.map(({ parts }) => parts),
            0,
          ).map(({ key, depth, text, values }) => (
            <tr key={key}>
              <th scope="row">
                <code style={{ paddingLeft: `${depth}rem` }}>{text}</code>
              </th>
              {values.map((value, at) => (
                <td key={columns[at]!.title}>{formatValue(text, value)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

interface Row {
  readonly key: string
  readonly depth: number
  readonly text: string
  readonly values: readonly (number | string)[]
}

/** All trees have the same structure. */
function rowsOf(trees: readonly Explained[], depth: number, key = '0'): Row[] {
  const [first] = trees
  if (first === undefined) return []
  const row = { key, depth, text: first.text, values: trees.map(({ value }) => value) }
  const below = first.parts.flatMap((_, at) =>
    rowsOf(
      trees.map(({ parts }) => parts[at]!),
      depth + 1,
      `${key}.${at}`,
    ),
  )
  return [row, ...below]
}

const DIGITS = 4

function formatValue(part: string, value: number | string): string {
  if (typeof value === 'string') return value
  if (Number.isNaN(value)) return 'missing'
  if (!Number.isFinite(value)) return value > 0 ? '∞' : '-∞'
  if (part === 'time' || part === 'now') return formatDate(value * 1_000)
  if (Number.isInteger(value)) return String(value)
  if (Math.abs(value) >= 10_000) return String(Math.round(value))
  return String(Number(value.toPrecision(DIGITS)))
}
