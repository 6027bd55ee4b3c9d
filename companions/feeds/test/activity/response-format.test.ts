import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { parseActivity } from '../../src/activity/activity.ts'
import { responseJson } from '../../src/activity/response-format.ts'
import { Params } from '../../src/http/params.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'

const text = fc.oneof(
  fc.string({ minLength: 1 }),
  fc.constantFrom('"target":', '\\', '","time":"', '\n'),
)

test('completing the stored text gives each standard field once, whatever the activity contains', async () => {
  const given = fc.record(
    {
      actor: text,
      verb: text,
      object: text,
      target: text,
      foreign_id: text,
      7: text,
      nested: fc.dictionary(
        fc.constantFrom('target', 'foreign_id', 'to'),
        fc.constantFrom<unknown>([], 'x'),
      ),
    },
    { requiredKeys: ['actor', 'verb', 'object'] },
  )
  await fc.assert(
    fc.property(given, fc.boolean(), (fields, hasEmptyTo) => {
      const activity = parseActivity(fields, DEFAULT_LIMITS, 0)
      const found = responseJson(JSON.stringify({ ...activity, ...(hasEmptyTo && { to: [] }) }))
      const expected = JSON.stringify({ target: '', foreign_id: '', ...activity })
      assert.deepEqual([JSON.parse(found), found.length], [JSON.parse(expected), expected.length])
    }),
  )
})

test('a parameter survives being repeated in the address of the next page', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme', minLength: 1 }), (value) => {
      const first = new Params(`/?${new URLSearchParams({ a: value }).toString()}`, ['a'])
      assert.equal(new Params(`/?${first.repeat(['a'])}`, ['a']).text('a'), value)
    }),
  )
})
