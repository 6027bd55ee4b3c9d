// Rows with the header `##replace` or `##cancel` act on the earlier message with their id, so an id's rows must arrive in order.

import { BATCH_BYTES, BATCH_ROWS, type Row } from '../sql/table.ts'

export function supersedes({ headers }: Row): boolean {
  return headers !== null && ('##replace' in headers || '##cancel' in headers)
}

/** Whether a batch has jobs, and is so full that the rows that cancel or replace them may be missing from it. */
export function mayHaveLaterSuccessor(rows: readonly Row[]): boolean {
  const isFull =
    rows.length === BATCH_ROWS || rows.reduce((sum, { size }) => sum + size, 0) >= BATCH_BYTES
  return isFull && rows.some((row) => supersedes(row) || row.headers?.['##once'] !== undefined)
}

/**
 * The rows of a batch to publish now, and the lane of each. A lane is published in order. Superseded rows are left out, and deleted
 * once their successor is published.
 */
export function planLanes(rows: readonly Row[]): { rows: Row[]; laneOf: (row: Row) => unknown } {
  const successors = new Map<string, Row>()
  let end = 0
  for (const row of rows) {
    const successor = successors.size > 0 ? successors.get(nameOf(row)) : undefined
    if (supersedes(row)) successors.set(nameOf(row), row)
    // It would be in another lane than the row that must precede it, so the next batch starts here.
    else if (successor !== undefined && successor.key !== row.key) break
    end++
  }
  const successorOf = (row: Row): Row | undefined =>
    successors.size > 0 ? successors.get(nameOf(row)) : undefined
  const isCurrent = (row: Row): boolean => {
    const successor = successorOf(row)
    return successor === undefined || BigInt(row.seq) >= BigInt(successor.seq)
  }
  return {
    rows: rows.slice(0, end).filter(isCurrent),
    // Other rows without a key wait for none.
    laneOf: (row) => row.key ?? successorOf(row) ?? row,
  }
}

function nameOf({ topic, id }: Row): string {
  return `${topic} ${id}`
}
