import assert from 'node:assert/strict'
import { test } from 'node:test'

import { keyReaderFor, KeySampler } from '../../src/replay/sampling.ts'
import { publish } from './support/recorded.ts'

const { publish: PUBLISH } = publish(1, 0)
const USERS = Array.from({ length: 2_000 }, (_, user) => user)

function sampled(share: number, bodyOf: (user: number) => string): number[] {
  const sampler = new KeySampler('body.json.user', share)
  return USERS.filter(
    (user) => sampler.select(PUBLISH, [{ body: Buffer.from(bodyOf(user)) }]).length,
  )
}

test('sampling depends only on the key, and a larger sample contains a smaller one', () => {
  const tenth = sampled(0.1, (user) => `{"user":${user}}`)
  assert.ok(tenth.length > 160 && tenth.length < 240, `${tenth.length}`)
  assert.deepEqual(
    sampled(0.1, (user) => `{"n":1,"user":"${user}"}`),
    tenth,
  )
  const half = new Set(sampled(0.5, (user) => `{"user":${user}}`))
  assert.ok(tenth.every((user) => half.has(user)))
})

test('64-bit keys that a double would merge are sampled apart', () => {
  const { length } = sampled(0.5, (user) => `{"user":${2n ** 63n + BigInt(user % 500)}}`)
  assert.ok(length > 800 && length < 1_200, `${length}`)
})

test('a batch is sampled by message, and messages without the key are counted', () => {
  const sampler = new KeySampler('header.##key', 0.5)
  const body = Buffer.from('x')
  const batch = [...USERS.map((user) => ({ body, headers: { '##key': `${user}` } })), { body }]
  const kept = sampler.select(PUBLISH, batch).map(({ headers }) => Number(headers?.['##key']))
  assert.deepEqual(
    kept,
    sampled(0.5, (user) => `{"user":${user}}`),
  )
  assert.equal(sampler.withoutKey, 1)
})

test('unknown keys are refused', () => {
  for (const name of ['user', 'body.json.', 'constructor'])
    assert.equal(keyReaderFor(name), undefined)
})
