import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { KEY_SOURCE, keyFinder } from '../../src/nsq-to-nsq/key.ts'

function keyOf(source: string, body: string, headers = {}): string | undefined {
  return keyFinder(source)({ headers, text: () => body })
}

test('the key header takes precedence over the body, and the body over the id', () => {
  const both = { '##key': 'k', '##id': 'i' }
  assert.equal(keyOf('json:/a', '{"a":"b"}', both), 'k')
  assert.equal(keyOf('json:/a/0', '{"a":[9007199254740993]}', { '##id': 'i' }), '9007199254740993')
  assert.equal(keyOf('', '{"a":"b"}', { ...both, '##key': '' }), 'i')
  for (const body of ['no JSON', '{}', '{"a":""}', '{"a":null}', '7'])
    assert.equal(keyOf('json:/a', body), undefined)
})

test('a pointer finds a field of any name', async () => {
  const names = fc.string().filter((name) => name !== '__proto__')
  await fc.assert(
    fc.property(names, (name) => {
      const source = `json:/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
      assert.match(source, KEY_SOURCE)
      assert.equal(keyOf(source, JSON.stringify({ [name]: 'found' })), 'found')
    }),
  )
})
