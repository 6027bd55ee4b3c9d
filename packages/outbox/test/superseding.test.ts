import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { cancels, planLanes, supersedes } from '../src/relay/superseding.ts'
import type { Row } from '../src/sql/table.ts'

const plan = fc.record({
  id: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('x', 'y', null),
  headers: fc.constantFrom<Row['headers']>(null, { '##cancel': '"t"' }, { '##replace': '"t"' }),
})
const REST = { topic: 't', size: 1, body: 'x', bytes: null, delayMs: null }

test('no row can overtake or follow a cancellation or replacement of its id out of order', async () => {
  await fc.assert(
    fc.property(fc.array(plan, { minLength: 1, maxLength: 12 }), (plans) => {
      const all: Row[] = plans.map((one, i) => ({ ...REST, ...one, seq: `${i}` }))
      const { rows, laneOf } = planLanes(all)
      assert.notEqual(rows.length, 0)
      for (const successor of rows.filter(supersedes)) {
        const same = rows.filter(({ id }) => id === successor.id)
        // Only the record of a cancelled job precedes it, and that is a cancellation too.
        const hasRecord = cancels(successor) && cancels(same[0]!) && !supersedes(same[0]!)
        assert.equal(same[hasRecord ? 1 : 0], successor)
        assert.equal(new Set(same.map(laneOf)).size, 1)
      }
      // Whatever is left out before the last row is deleted with its successor.
      for (const row of all.slice(0, Number(rows.at(-1)!.seq))) {
        const isSuperseded = rows.some(
          (later) =>
            supersedes(later) && later.id === row.id && Number(later.seq) > Number(row.seq),
        )
        assert.equal(rows.includes(row), !isSuperseded)
      }
    }),
  )
})

test('the record of a job keeps its key if the cancellation has none', () => {
  const { rows } = planLanes([
    { ...REST, seq: '1', id: 'a', key: 'x', headers: { '##once': '"t"' } },
    { ...REST, seq: '2', id: 'a', key: null, headers: { '##cancel': '"u"' } },
  ])
  assert.deepEqual(
    rows.map(({ key }) => key),
    ['x', null],
  )
})
