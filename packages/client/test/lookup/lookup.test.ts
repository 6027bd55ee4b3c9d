import assert from 'node:assert/strict'
import { test } from 'node:test'

import { lookUpTopic, parseLookupdAddress } from '../../src/lookup/lookup.ts'

void test('a lookup error does not reveal the credentials in the URL', async () => {
  const url = parseLookupdAddress('http://user:hunter2@127.0.0.1:1?token=hunter3')
  const asking = lookUpTopic({ url }, 't', { timeoutMs: 20_000, authSecret: '' })
  await assert.rejects(
    asking,
    /^LookupError: request to http:\/\/127\.0\.0\.1:1\/lookup\?topic=t failed/,
  )
})
