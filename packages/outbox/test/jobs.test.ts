import assert from 'node:assert/strict'
import { test } from 'node:test'

import { OutboxJobs } from '../src/jobs.ts'

/** The ids in each statement that inserts these jobs. */
async function statementsFor(count: number, body: string): Promise<unknown[][]> {
  const statements: unknown[][] = []
  const query = async (_text: string, values: unknown[]) => {
    statements.push(values.filter((value) => typeof value === 'string' && value.startsWith('job-')))
    return { rows: [] }
  }
  const ids = Array.from({ length: count }, (_, i) => `job-${i}`)
  const jobs = ids.map((id) => ({ id, action: 'add', body }) as const)
  await new OutboxJobs('t', { query }).write(undefined, jobs)
  assert.deepEqual(statements.flat(), ids)
  return statements
}

test('a statement that inserts jobs is bounded in rows and in bytes', async () => {
  const small = await statementsFor(2_001, 'x')
  assert.deepEqual(
    small.map(({ length }) => length),
    [1_000, 1_000, 1],
  )
  const large = await statementsFor(20, 'x'.repeat(2 ** 20))
  assert.deepEqual(
    large.map(({ length }) => length),
    [16, 4],
  )
})
