// Rows with the header `##replace` or `##cancel` act on the earlier message with their id, so an id's rows must arrive in order.

import { BATCH_BYTES, BATCH_ROWS, type Row } from '../sql/table.ts'

export function supersedes({ headers }: Row): boolean {
  if (headers === null || '##unsent' in headers) return false
  return '##replace' in headers || '##cancel' in headers
}

export function cancels({ headers }: Row): boolean {
  return headers !== null && '##cancel' in headers
}

/**
 * Turns a job that was cancelled in the outbox into a message that nsqd records and does not deliver.
 * It keeps the job's token, so it has no effect if the job was published after all.
 */
function unsent(job: Row, cancellation: Row): Row {
  const { '##once': once, '##replace': replace, ...own } = job.headers!
  // A replacement is never a duplicate.
  const reuse = replace !== undefined && { '##reuse': '"true"' }
  const headers = { ...own, ...reuse, '##cancel': (replace ?? once)!, '##unsent': '"true"' }
  return { ...job, key: cancellation.key ?? job.key, delayMs: null, headers }
}

/** Whether a batch has jobs, and is so full that the rows that cancel or replace them may be missing from it. */
export function mayHaveLaterSuccessor(rows: readonly Row[]): boolean {
  const isFull =
    rows.length === BATCH_ROWS || rows.reduce((sum, { size }) => sum + size, 0) >= BATCH_BYTES
  return isFull && rows.some((row) => supersedes(row) || row.headers?.['##once'] !== undefined)
}

/**
 * The rows of a batch to publish now, and the lane of each. A lane is published in order. Superseded rows are left out, and deleted
 * once their successor is published. Only a cancelled job is still sent, for its record.
 *
 * @param keyOf a row's ordering key, which may be in its body.
 */
export function planLanes(
  rows: readonly Row[],
  keyOf = (row: Row): string | null => row.key,
): { rows: Row[]; laneOf: (row: Row) => unknown } {
  const successors = new Map<string, Row>()
  let end = 0
  for (const row of rows) {
    const successor = successors.size > 0 ? successors.get(nameOf(row)) : undefined
    if (supersedes(row)) successors.set(nameOf(row), row)
    // It would be in another lane than the row that must precede it, so the next batch starts here.
    else if (successor !== undefined && keyOf(successor) !== keyOf(row)) break
    end++
  }
  const successorOf = (row: Row): Row | undefined =>
    successors.size > 0 ? successors.get(nameOf(row)) : undefined
  const isCurrent = (row: Row): boolean => {
    const successor = successorOf(row)
    return successor === undefined || BigInt(row.seq) >= BigInt(successor.seq)
  }
  /** For each id, the superseded row that has its job. A second add is only a duplicate. */
  const jobs = new Map<string, Row>()
  const planned: Row[] = []
  for (const row of rows.slice(0, end)) {
    if (isCurrent(row)) {
      const job = cancels(row) ? jobs.get(nameOf(row)) : undefined
      if (job !== undefined) planned.push(unsent(job, row))
      planned.push(row)
    } else if (row.headers !== null) {
      const isFirstAdd = '##once' in row.headers && !jobs.has(nameOf(row))
      if (isFirstAdd || '##replace' in row.headers) jobs.set(nameOf(row), row)
    }
  }
  return {
    rows: planned,
    // Other rows without a key wait for none.
    laneOf: (row) => keyOf(successorOf(row) ?? row) ?? successorOf(row) ?? row,
  }
}

function nameOf({ topic, id }: Row): string {
  return `${topic} ${id}`
}
