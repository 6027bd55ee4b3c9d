import assert from 'node:assert/strict'
import { test } from 'node:test'

import { judge, type Containment } from '../../../src/partitions/shards/stranded/verdict.ts'
import type { History } from '../../../src/replication/record/history.ts'

const BEFORE: History = [
  ['', 0],
  ['a', 10],
  ['b', 20],
]
const COPY = { term: 3, writer: 'c', history: BEFORE, record: 30 }

/** The stream ends with this owner record, and does not show who wrote record 30. */
function verdictAt(
  number: number,
  term: number,
  writer: string,
  history: History = [],
): Containment {
  return judge(COPY, {
    last: number,
    writerAt: undefined,
    owner: { number, term, writer, history },
  })
}

test('a server that lags is not taken for a rollback', () => {
  assert.equal(verdictAt(25, 3, 'c'), 'undecided')
  assert.equal(verdictAt(11, 2, 'b'), 'undecided')
  assert.equal(verdictAt(1, 1, 'a'), 'undecided')
})

test('the history decides to the record', () => {
  assert.equal(verdictAt(99, 4, 'd', [...BEFORE, ['c', 30]]), 'contained')
  assert.equal(verdictAt(99, 4, 'd', [...BEFORE, ['c', 29]]), 'lost')
})

test('another term in the place of the own or an earlier one proves a rollback', () => {
  assert.equal(verdictAt(5, 2, 'x'), 'lost')
  assert.equal(verdictAt(99, 3, 'x'), 'lost')
  assert.equal(verdictAt(99, 4, 'y', [['x', 50]]), 'lost')
})

test('a successor without a history proves a rollback only if it began too early', () => {
  assert.equal(verdictAt(30, 4, 'd'), 'lost')
  assert.equal(verdictAt(99, 4, 'd'), 'unknown')
  assert.equal(verdictAt(99, 5, 'e', [['d', 50]]), 'unknown')
})
