// Nonces, signatures and tokens differ on every server, but what surrounds them is compared.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'

import { MASKED_BODY } from '../../../src/http/exchange.ts'
import { JSON_TYPE, line } from '../http/support.ts'
import { gate, json, send } from './support.ts'

const NOW = 1_800_000_000
const digest = (value: unknown) =>
  createHash('sha256').update(JSON.stringify(value)).digest('base64url')
const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
const jwt = (claims: object, key = '') =>
  `${encoded({ alg: 'HS256' })}.${encoded(claims)}.${digest([claims, key])}`
const signed = (time: number, key = '') =>
  `https://files.test/a?Expires=${time}&Signature=${digest([time, key])}`

function withHeader(
  name: string,
  recorded: string,
  valueOf: (server: number) => string,
  ...flags: string[]
) {
  const response = { headers: [...JSON_TYPE, [name, recorded]], body: '1', masked: [name] }
  return gate(
    [line('GET /', 0, { response })],
    (server) => (_, reply) => send(reply.setHeader(name, valueOf(server)), 1),
    ...flags,
  )
}

test('a policy is compared without its nonce and its order', async () => {
  const policy = "img-src a.test; script-src 'self' 'nonce-***'"
  for (const [own, code] of [
    [policy, 0],
    ["script-src 'nonce-***' 'self'; img-src a.test;", 0],
    [`${policy} *`, 1],
    [`${policy} 'unsafe-eval'`, 1],
    [policy.replace(' a.test', ''), 1],
    [policy.replace('***', 'undefined'), 1],
    ["img-src 'self'; script-src a.test 'nonce-***'", 1],
  ] as const) {
    const result = await withHeader('content-security-policy', policy, (server) =>
      (server === 0 ? own : policy).replace('***', digest(server)),
    )
    assert.equal(result.code, code, result.all)
    assert.ok(!result.all.includes(digest(0)))
  }
})

test('a header is compared beside its masked token, which is not shown', async () => {
  for (const page of [2, 3]) {
    const { code, all } = await withHeader(
      'link',
      '</a?page=2&token=***>',
      (server) => `</a?page=${server === 0 ? page : 2}&token=hidden${server}>`,
    )
    assert.equal(code, page - 2, all)
    assert.doesNotMatch(all, /hidden\d/)
  }
})

test('a target may sign a second after both baselines, but nothing else', async () => {
  const token = jwt({ role: 'user', exp: NOW })
  for (const [base, own, code] of [
    [token, jwt({ role: 'user', exp: NOW + 1 }), 0],
    [token, jwt({ role: 'admin', exp: NOW + 1 }), 1],
    [token, jwt({ role: 'user', exp: NOW + 3_600 }), 1],
    [token, jwt({ role: 'user', exp: NOW }, 'another key'), 1],
    [signed(NOW), signed(NOW + 1), 0],
    [signed(NOW), signed(NOW + 3_600), 1],
    [signed(NOW), signed(NOW, 'another key'), 1],
    [digest(1), digest(2), 1],
  ] as const) {
    for (const masked of [[], [MASKED_BODY]]) {
      const response = { ...json({ token: '***' }).response, masked }
      const result = await gate(
        [line('GET /', 0, { response })],
        (server) => (_, reply) =>
          send(reply, { [base.startsWith('http') ? 'url' : 'token']: server === 0 ? own : base }),
      )
      assert.equal(result.code, code, `${own}\n${result.all}`)
    }
  }
})

test('the claims of a token in a cookie or a header are compared', async () => {
  for (const [name, prefix, place] of [
    ['set-cookie', 'jwt=', 'header set-cookie.jwt.value'],
    ['authorization', 'Bearer ', 'header authorization'],
  ] as const) {
    const run = (change: object, ...flags: string[]) =>
      withHeader(
        name,
        '***',
        (server) =>
          prefix +
          jwt({ role: 'user', exp: NOW, jti: digest(server), ...(server === 0 && change) }),
        ...flags,
      )
    const same = await run({ exp: NOW + 1, jti: '-12' })
    assert.equal(same.code, 0, same.all)
    for (const change of [{ role: 'admin' }, { exp: NOW + 3_600 }, { jti: null }]) {
      const claim = `${place}.${Object.keys(change)[0]}`
      const { code, all } = await run(change)
      assert.ok(code === 1 && all.includes(claim), all)
      for (const rule of [claim, `header.${name}`])
        assert.equal((await run(change, `--ignore=${rule}`)).code, 0, rule)
    }
  }
})
