import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { editMessage, fieldsOf } from '../../src/fields/editor.ts'
import { isDistinctive, isSecretName } from '../../src/fields/names.ts'
import { covers, parseRules, pathText } from '../../src/fields/paths.ts'
import { RecentMap } from '../../src/fields/recent-map.ts'

const RUNS = { numRuns: 50 }
const FORM = 'application/x-www-form-urlencoded'
const MULTIPART = 'multipart/form-data; boundary="--b"'

const message = (type: string, body: string | Buffer) => ({
  headers: [['Content-Type', type] as const],
  body: Buffer.from(body),
})
const valuesIn = (given: ReturnType<typeof message>) =>
  fieldsOf(given).flatMap(({ kind, name, value }) => (kind === 'header' ? [] : [[name, value]]))

const text = fc.string({ unit: 'grapheme', maxLength: 8 }).map((rest) => `v${rest}`)
const pairs = fc.uniqueArray(fc.tuple(fc.stringMatching(/^[a-z]{1,2}(\[[a-z]\])?$/), text), {
  selector: ([name]) => name,
  minLength: 1,
  maxLength: 4,
})
const quoted = (value: string) => value.replaceAll('&', '&amp;').replaceAll("'", '&#x27;')
const ENCODINGS: Record<string, (list: [string, string][]) => string> = {
  [FORM]: (list) => String(new URLSearchParams(list)),
  [MULTIPART]: (list) =>
    `${list.map(([name, value]) => `----b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`).join('')}----b--\r\n`,
  'application/json': (list) => JSON.stringify(Object.fromEntries(list)),
  'text/html': (list) =>
    list
      .map(([name, value]) => `<INPUT value='${quoted(value)}' type=hidden name=${name}>`)
      .join('\n'),
}

for (const [type, encode] of Object.entries(ENCODINGS)) {
  test(`${type}: fields are read, and replacing one changes no other`, async () => {
    await fc.assert(
      fc.property(pairs, text, (list, changed) => {
        const given = message(type, encode(list))
        assert.deepEqual(valuesIn(given), list)
        const [name] = list[0]!
        const edited = editMessage(given, (field) => (field.name === name ? changed : undefined))
        assert.deepEqual(valuesIn(edited), list.with(0, [name, changed]))
      }),
      RUNS,
    )
  })
}

test('any message stays byte for byte if no field is replaced', async () => {
  const piece = fc.constantFrom(
    ...'% %4 & = ? # / " \' <a <input > { } [ \r\n ----b -- é'.split(' '),
    ' href=',
  )
  const junk = fc.array(piece).map((pieces) => pieces.join(''))
  await fc.assert(
    fc.property(fc.constantFrom(...Object.keys(ENCODINGS)), junk, (type, body) => {
      const headers = ['Cookie', 'Referer', 'Link'].map((name) => [name, body] as const)
      const given = {
        target: body,
        headers: [...headers, ['Content-Type', type] as const],
        body: Buffer.from(body),
      }
      assert.deepEqual(
        editMessage(given, () => undefined),
        given,
      )
    }),
  )
})

test('a printed path names its field and what is inside it, and no sibling', async () => {
  const path = fc.array(fc.oneof(fc.string(), fc.nat(9)), { minLength: 1, maxLength: 4 })
  await fc.assert(
    fc.property(path, (steps) => {
      const { pattern } = parseRules(pathText(steps, true))![0]!
      assert.ok(covers(pattern, steps) && covers(pattern, [...steps, 'inner']))
      assert.ok(!covers(pattern, steps.slice(0, -1)))
      assert.ok(!covers(pattern, [...steps.slice(0, -1), `${steps.at(-1)}x`]))
    }),
  )
})

test('secrets are known by name, and tokens by their look', () => {
  const secrets =
    'password new_password2 passwordConfirmation X-Api-Key accessToken client_secret _csrf csrfmiddlewaretoken pwd'
  for (const name of secrets.split(' ')) assert.ok(isSecretName(name), name)
  for (const name of 'token_type passenger author keyword shipping bypass'.split(' '))
    assert.ok(!isSecretName(name), name)
  for (const value of ['3f2a9c1b', '1790000000000000001', '/9j4AAQSkZJRgABAQEASABIAAD='])
    assert.ok(isDistinctive(value), value)
  for (const value of [
    '17',
    'pending_payment',
    '2026-12-27T10:00:00Z',
    '1790000000000',
    '/orders/17',
  ])
    assert.ok(!isDistinctive(value), value)
})

test('a RecentMap keeps what is used, and forgets the rest', () => {
  const map = new RecentMap<number>(10_000)
  map.set('session', -1)
  for (let n = 0; n < 1_000; n++) {
    map.set(`${n}`, n)
    assert.equal(map.get('session'), -1)
  }
  assert.deepEqual([map.get('900'), map.get('999')], [undefined, 999])
})

test('a nonce is a secret with any prefix, unless that makes another word', () => {
  const names = ['_wpnonce', 'screenoptionnonce', 'pageNonce', 'annonce', 'quiz_enonce']
  assert.deepEqual(names.filter(isSecretName), names.slice(0, 3))
})
