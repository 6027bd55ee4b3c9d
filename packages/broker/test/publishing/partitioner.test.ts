import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batchIdOf, numberedIdOf } from '@tsq/protocol'

import { Partitioner } from '../../src/publishing/partitioner.ts'

function partitionOf(body: string, headers = '', joinsNumbers = true) {
  const bytes = Buffer.from(headers + body)
  const partitioner = new Partitioner(12, 'json:/key', 'json:/id', joinsNumbers)
  return partitioner.partitionOf(bytes, 0, Buffer.byteLength(headers), bytes.length)
}

// The expected values come from the reference implementation of MurmurHash3.
test('the partition is the documented hash of the key, however it is spelled', () => {
  assert.equal(partitionOf('{"key":"c7","id":7}'), 9)
  assert.equal(partitionOf('{"key":"other"}', '{"##key":"c7"}'), 9)
  assert.equal(partitionOf('{"key":"José"}'), 7)
  assert.equal(partitionOf('{"key":"Jos\\u00e9"}'), 7)
  assert.equal(partitionOf('{"key":"a-rather-long-customer-key"}'), 10)
})

test('the ids of a numbered batch share a partition, and different batches do not', () => {
  const all = Array.from({ length: 20 }, (_, batch) => {
    const first = batchIdOf(String(batch).padStart(18, '0'))
    const own = [0, 1, 9_999].map((i) => partitionOf('{}', `{"##id":"${numberedIdOf(first, i)}"}`))
    assert.equal(new Set(own).size, 1)
    return own[0]
  })
  assert.ok(new Set(all).size > 6)
})

test('a fallback id selects the partition only if the body has no id', () => {
  const id = '0a1b2c3d-0a1b-8c3d-8a1b-2c3d74737100'
  assert.equal(partitionOf('{"id":7}', `{"##id":"${id}"}`), partitionOf('{"id":7}'))
  assert.equal(partitionOf('{"id":""}', `{"##id":"${id}"}`), partitionOf(`{"id":"${id}"}`))
  // A key is always the application's choice.
  assert.equal(partitionOf('{"key":"c7"}', `{"##key":"${id}"}`), partitionOf(`{"key":"${id}"}`))
})

test('without a key the id selects the partition, and without either none is selected', () => {
  assert.equal(partitionOf('{"key":"","id":7.0}'), 1)
  assert.equal(partitionOf('not JSON'), -1)
})

test('a string that spells a number selects the partition of that number', () => {
  for (const text of ['0', '7', '-12', '0.25', '-7.5', '100', '9007199254740993']) {
    const partition = partitionOf(`{"key":${text}}`, '', false)
    assert.equal(partitionOf(`{"key":${text}}`), partition)
    assert.equal(partitionOf(`{"key":"${text}"}`), partition)
    assert.equal(partitionOf('{}', `{"##key":"${text}"}`), partition)
    assert.equal(partitionOf('{}', `{"##id":"${text}"}`), partition)
  }
})

test('no other key moves, and none at all in a topic that does not join numbers', () => {
  for (const text of ['007', '7.0', '7.', '.5', '-0', '-', '1e3', '+7', '7 ', '1.2.3', '٧']) {
    const body = `{"key":"${text}"}`
    assert.equal(partitionOf(body), partitionOf(body, '', false), text)
  }
  const bytes = Buffer.from('{"##key":"7"}{}')
  const byHeader = new Partitioner(12, 'key', 'off', true).partitionOf(bytes, 0, 13, bytes.length)
  assert.equal(byHeader, partitionOf('{"key":"7"}', '', false))
  assert.notEqual(byHeader, partitionOf('{"key":7}', '', false))
})
