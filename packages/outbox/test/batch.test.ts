import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { ServerError } from '@tsq/client'
import * as fc from '@tsq/testing/fast-check'

import { publishBatch } from '../src/relay/batch.ts'

const plan = fc.record({
  topic: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('x', 'y', null),
  body: fc.constantFrom('OK', 'OK', 'OK', 'E_BAD_MESSAGE', 'E_PUB_FAILED', 'E_UNAUTHORIZED'),
  turns: fc.nat(3),
})

test('a row is sent only after the earlier rows of its key are stored or set aside', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(plan, { maxLength: 20 }), async (plans) => {
      const rows = plans.map((one, i) => ({
        ...one,
        seq: `${i}`,
        id: `${i}`,
        size: 1,
        bytes: null,
        headers: null,
        delayMs: null,
      }))
      const settled = new Set<object>()
      const overtaking: object[] = []
      const publish = async (
        _topic: string,
        _body: unknown,
        options?: { id?: string | undefined },
      ) => {
        const row = rows[Number(options!.id)]!
        const earlier = rows
          .slice(0, Number(row.id))
          .filter(({ topic, key }) => topic === row.topic && key === row.key && key !== null)
        if (!earlier.every((one) => settled.has(one))) overtaking.push(row)
        for (let i = 0; i < row.turns; i++) await turn()
        if (row.body === 'OK' || row.body === 'E_BAD_MESSAGE') settled.add(row)
        if (row.body !== 'OK') throw new ServerError(row.body)
      }
      const stopping = new AbortController().signal
      const result = await publishBatch({ publish }, rows, { maxMessageBytes: 9, stopping })
      assert.deepEqual(overtaking, [])
      assert.ok(result.published.every(({ body }) => body === 'OK'))
      assert.ok(result.invalid.every(({ row }) => row.body === 'E_BAD_MESSAGE'))
      assert.equal(result.published.length + result.invalid.length, settled.size)
      // One topic's refusal holds back no other.
      assert.ok(rows.every((row) => settled.has(row) || result.refused.has(row.topic)))
    }),
  )
})
