import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { parsePostgresUrl } from '../src/config.ts'

test('every target has one of the hosts, and the login and database of the URL', async () => {
  const host = fc.constantFrom('db', 'db.example.com', '10.0.0.1', '[::1]')
  const password = fc.string({ unit: 'grapheme', minLength: 1 })
  await fc.assert(
    fc.property(fc.array(host, { minLength: 1 }), password, (hosts, secret) => {
      const authority = hosts.map((one, i) => `${one}:${5_000 + i}`).join(',')
      const url = `postgres://ann:${encodeURIComponent(secret)}@${authority}/feeds?sslmode=require`
      const { targets, client, database } = parsePostgresUrl(url, {})
      assert.deepEqual(
        targets.map((one) => [one.host, one.port, client.user, client.password, database]),
        hosts.map((one, i) => [one.replace(/[[\]]/g, ''), 5_000 + i, 'ann', secret, 'feeds']),
      )
    }),
  )
})

function warnings(query: string, env = {}): string {
  return parsePostgresUrl(`postgres://db/feeds${query}`, env).warnings.join()
}

test('a mode that does not verify the server is a warning, also from the environment', () => {
  assert.match(warnings('?sslmode=require'), /use sslmode=verify-full/)
  assert.match(warnings('', { PGSSLMODE: 'prefer' }), /use sslmode=verify-full/)
  assert.match(warnings('?sslmode=allow'), /use sslmode=verify-full/)
  assert.match(warnings('?sslmode=required'), /is not one of/)
  assert.equal(warnings('?sslmode=verify-full', { PGSSLMODE: 'prefer' }), '')
  assert.equal(warnings(''), '')
})

function read(url: string, env = {}): string {
  const { targets, client, database } = parsePostgresUrl(`postgres://${url}`, {
    USER: 'me',
    ...env,
  })
  const hosts = new Set(targets.map(({ host, port }) => `${host}:${port}`))
  return [client.user, client.password, [...hosts], database].join(' ')
}

test('URLs and variables name the same login, servers and database as for psql', () => {
  for (const [url, expected, env] of [
    ['', 'me  localhost:5432 me'],
    ['db?dbname=shop', 'me  db:5432 shop'],
    ['ann@db/a?dbname=b&user=bob&password=p&port=1', 'bob p db:1 b'],
    ['app:pa#ss@db/shop', 'app pa#ss db:5432 shop'],
    ['app:pa?ss@db/shop', 'app pa?ss db:5432 shop'],
    ['app:p@:100%@db/shop', 'app p@:100% db:5432 shop'],
    ['db?user=ann@server', 'ann@server  db:5432 ann@server'],
    ['%2Frun%2Fpg:6/a%2Fb', 'me  /run/pg:6 a/b'],
    ['a,b:2/d', 'me  a:5432,b:2 d'],
    ['a:7/d?host=/run', 'me  /run:7 d'],
    ['/', 'u  a:1,b:2 d', { PGHOST: 'a,b', PGPORT: '1,2', PGUSER: 'u', PGDATABASE: 'd' }],
    ['a,b/d', 'me  a:9,b:9 d', { PGHOST: 'c', PGPORT: '9', PGDATABASE: 'e' }],
  ] as const) {
    assert.equal(read(url, env), expected, url)
  }
})

test('what is not honoured is reported', () => {
  for (const [query, expected, env] of [
    ['?service=a', /service=a has no effect/],
    ['', /PGHOSTADDR=::1 has no effect/, { PGHOSTADDR: '::1' }],
    ['?db_name=a', /"db_name" has no effect; did you mean dbname/],
    ['?schema=app', /search_path/],
    ['?sslMode=verify-full', /sslMode is read as sslmode/],
    ['?password=a+b', /^a "\+" in password is read as a space; write %2B for a plus sign$/],
    ['', /PGSSLCERT has no effect/, { PGSSLCERT: '/absent' }],
    ['?gssencmode=require&sslmode=verify-full', /gssencmode=require has no effect/],
    ['?sslcertmode=require', /sslcertmode=require has no effect/],
    ['', /PGSSLCRLDIR has no effect/, { PGSSLCRLDIR: import.meta.dirname }],
    ['?options=-c+a%3Db&sslmode=require&channel_binding=require&connect_timeout=9', /^$/],
  ] as const) {
    assert.match(warnings(query, env), expected)
  }
})

test('a "/" in a password that still gives a valid URL is reported', () => {
  for (const rest of ['app:/secret@db/shop', 'app:12/secret@db/shop'])
    assert.throws(() => read(rest), { message: /^a "\/" ends the host; [a-z ,]+%2F for it$/ })
  assert.match(parsePostgresUrl('postgres://db:5432/shop@eu', {}).warnings.join(), /write %2F/)
  assert.deepEqual(parsePostgresUrl('postgres://app:a%2Fb@db:5432/shop@eu', {}).warnings, [])
})

test('protection that cannot be given is refused, and no error has the password', () => {
  for (const [url, expected, env] of [
    ['db?gssencmode=require', /gssencmode=require is not supported/],
    ['db?sslmode=require', /gssencmode=require is not supported/, { PGGSSENCMODE: 'require' }],
    ['db?sslmode=require&sslcrldir=/x', /sslcrldir needs/],
    ['db?sslmode=require&sslcrl=/x', /sslcrl needs/],
    ['db?channel_binding=required', /not valid/],
    ['db?require_auth=md5,!none', /not valid/],
    ['db?channel_binding=require&sslmode=disable', /need TLS/],
    ['db?host=/run&requirepeer=postgres', /requirepeer/],
    ['app:sec/ret@db/shop', /^(?!.*sec).*%2F/],
  ] as const) {
    assert.throws(() => read(url, env), expected)
  }
})

/** Two empty lists of a throwaway authority. OpenSSL parses them, so they must be real. */
const REVOCATION_LISTS = [
  `-----BEGIN X509 CRL-----
MIGVMD0wCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEdGVzdBcNMjYxMjI3MDkxNTEw
WhgPMjEyNjEyMDMwOTE1MTBaMAoGCCqGSM49BAMCA0gAMEUCIQD9/+lfSYaVx3q0
9Q1JgILOQFJI88uPp0s98c+xE3xZgAIgMRTyoeClAoDYYRplBhkjbaRiDUPGPu1b
KxEkYTDHz2U=
-----END X509 CRL-----`,
  `-----BEGIN X509 CRL-----
MIGVMD0wCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEdGVzdBcNMjYxMjI3MDkxNTI5
WhgPMjEyNTA3MjEwOTE1MjlaMAoGCCqGSM49BAMCA0gAMEUCID9/q9iLcIsIAyUu
6FCiOqdMhmKY0WdEpeAvvLwWKaTQAiEAufkYVR4hi6OQw9JiCAuiJsYxmZF+wUL/
5FOpR0lV3/o=
-----END X509 CRL-----`,
]

test('sslcrldir gives every revocation list of its folder, and fails without any', () => {
  using folder = new TempFolder('crl')
  const { tls } = parsePostgresUrl(`postgres://db?sslmode=verify-full&sslcrldir=${folder.path}`, {})
  writeFileSync(folder.at('0123abcd.0'), 'a certificate')
  assert.throws(tls, /no revocation list/)
  REVOCATION_LISTS.forEach((list, i) => writeFileSync(folder.at(`0123abcd.r${i}`), list))
  assert.deepEqual(tls().crl, REVOCATION_LISTS)
})

test('whatever asks for TLS leaves no attempt without it', () => {
  for (const [query, env] of [
    ['ssl_mode=require'],
    ['requiressl=1'],
    ['channel_binding=require'],
    ['sslmode=prefer', { PGCHANNELBINDING: 'require' }],
    ['sslnegotiation=direct'],
    ['', { PGREQUIRESSL: '1' }],
    ['', { PGSSLROOTCERT: 'system' }],
  ] as const) {
    const { targets } = parsePostgresUrl(`postgres://db?${query}`, env ?? {})
    assert.deepEqual(
      targets.map(({ usesTls }) => usesTls),
      [true],
      query,
    )
  }
})
