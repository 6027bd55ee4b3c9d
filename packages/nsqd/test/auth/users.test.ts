import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import { silentLogger } from '@tsq/daemon'

import { loadUsers } from '../../src/auth/access.ts'
import type { Authenticator } from '../../src/auth/authenticator.ts'
import { Grant } from '../../src/auth/grant.ts'
import { SessionAuth } from '../../src/auth/session-auth.ts'
import { parseUsers } from '../../src/auth/user-table.ts'
import { Users } from '../../src/auth/users.ts'

/** A hash whose "salt" is the password, for the fake below. */
const hashOf = (password: string) =>
  `scrypt$1024$8$1$${Buffer.from(password.padEnd(16)).toString('base64url')}$${'A'.repeat(43)}`
const table = (passwords: Record<string, string>) =>
  parseUsers(Object.entries(passwords).map(([name, one]) => ({ name, password_hash: hashOf(one) })))

function setUp(passwords: Record<string, string>, fallback?: Authenticator) {
  const hashing = { count: 0, running: 0, peak: 0 }
  const clock = new ManualClock()
  const users = new Users(table(passwords), {
    clock,
    logger: silentLogger(),
    fallback,
    async verify(password, { salt }) {
      hashing.count++
      hashing.peak = Math.max(hashing.peak, ++hashing.running)
      await turn()
      hashing.running--
      return password === salt.toString().trim()
    },
  })
  const logIn = async (secret: string, remoteIp = '10.0.0.1', basicUser = '') => {
    const client = { remoteIp, isTls: false, commonName: '', basicUser }
    return (await users.authenticate(Buffer.from(secret), client, new AbortController().signal))
      ?.identity
  }
  return { users, logIn, hashing, clock }
}

test('a thousand logins cost one hash, and later guesses none', async () => {
  const { logIn, hashing } = setUp({ ann: 'a:b' })
  const names = await Promise.all(
    Array.from({ length: 1_000 }, (_, i) => logIn('ann:a:b', `10.0.0.${i % 9}`)),
  )
  assert.deepEqual(new Set(names), new Set(['ann']))
  for (const wrong of ['ann:a', 'ann:', 'ann', 'a:b', 'bob:a:b', ''])
    assert.equal(await logIn(wrong), undefined)
  assert.equal(await logIn('a:b', '10.0.1.1', 'ann'), 'ann')
  assert.equal(hashing.count, 1)
})

test('a login may be UTF-8, or Latin-1 as from Python', async () => {
  const { users } = setUp({ zoë: 'pä' })
  const client = { remoteIp: '10.0.0.1', isTls: false, commonName: '' }
  const { signal } = new AbortController()
  for (const encoding of ['utf8', 'latin1'] as const) {
    const logIn = (secret: string) =>
      users.authenticate(Buffer.from(secret, encoding), client, signal)
    assert.equal((await logIn('zoë:pä'))?.identity, 'zoë')
    assert.equal(await logIn('zoë:pö'), undefined)
  }
})

test('guesses are hashed one at a time, in a bounded queue, and do not hold up known users', async () => {
  const { logIn, hashing } = setUp({ ann: 'a', bob: 'b' })
  await logIn('ann:a')
  const guesses = Promise.all(
    Array.from({ length: 500 }, (_, i) => logIn(`bob:${i}`, `10.1.0.${i % 50}`)),
  )
  assert.equal(await logIn('ann:a', '10.0.0.2'), 'ann')
  assert.ok(hashing.count <= 2)
  assert.deepEqual(new Set(await guesses), new Set([undefined]))
  assert.deepEqual([hashing.count, hashing.peak], [101, 1])
  assert.equal(await logIn('bob:b'), 'bob')
})

test('an address that keeps guessing is limited, except for logins that it has made', async () => {
  const { logIn, clock } = setUp({ ann: 'a', bob: 'b' })
  await logIn('ann:a')
  await logIn('bob:b', '10.0.0.2')
  for (let i = 0; i < 50; i++) await logIn(`bob:${i}`)
  assert.deepEqual([await logIn('ann:a'), await logIn('bob:b')], ['ann', undefined])
  clock.advance(1_000)
  assert.equal(await logIn('bob:b'), 'bob')
})

test('an old password and a removed user do not lock out their address', async () => {
  const { users, logIn, hashing } = setUp({ ann: 'new', bob: 'b' })
  for (let i = 0; i < 200; i++)
    assert.deepEqual([await logIn('ann:old'), await logIn('gone:g')], [undefined, undefined])
  assert.equal(hashing.count, 1)
  assert.deepEqual([await logIn('ann:new'), await logIn('bob:b')], ['ann', 'bob'])
  users.replace(table({ ann: 'old' }))
  assert.equal(await logIn('ann:old'), 'ann')
})

test('a replaced password stops working, also while it is being hashed', async () => {
  const { users, logIn } = setUp({ ann: 'a', bob: 'b' })
  await logIn('ann:a')
  const during = logIn('bob:b')
  users.replace(table({ ann: 'new' }))
  assert.deepEqual(
    [await during, await logIn('ann:a'), await logIn('ann:new')],
    [undefined, undefined, 'ann'],
  )
})

test('an auth server still decides on every other secret', async () => {
  const grant = new Grant('{"ttl": 1, "identity": "server"}')
  const { users, logIn } = setUp(
    { ann: 'a' },
    { clock: new ManualClock(), authenticate: async () => grant },
  )
  assert.deepEqual(
    [
      await logIn('ann:a'),
      await logIn('token'),
      await logIn('ann:token'),
      await logIn('token', '::1', 'ann'),
    ],
    ['ann', 'server', 'server', 'server'],
  )
  assert.equal(users.current(grant), grant)
})

test('a mistaken entry is an error that names the cause and quotes no password', () => {
  const ann = { name: 'ann', password_hash: hashOf('a') }
  const allowed = (entry: object) => [{ ...ann, authorizations: [{ topic: 't', ...entry }] }]
  for (const [users, expected] of [
    [[{ ...ann, name: 'ann:hunter2' }], /user 1 needs a name/],
    [[{ ...ann, name: 'jürgen'.normalize('NFD') }], /user 1 needs a name.*combining accent/],
    [[ann, ann], /defined twice/],
    [[{ name: 'ann', password: 'hunter2' }], /write password_hash instead/],
    [[{ name: 'ann', password_hash: 'hunter2' }], /tsq hash-password/],
    [[{ ...ann, authorisations: [] }], /did you mean authorizations/],
    [[{ ...ann, http_auth: true }], /above the first \[\[users/],
    [[{ ...ann, operate: 'false' }], /true or false/],
    [allowed({}), /needs permissions/],
    [allowed({ permissions: ['write'], channels: ['c'] }), /unknown permission "write"/],
    [allowed({ permissions: ['operate'] }), /operate = true/],
    [allowed({ permissions: ['subscribe'] }), /needs channels/],
    [allowed({ permissions: ['publish'], topic: '*' }), /".\*" matches all/],
    [allowed({ permissions: ['publish'], topic: '(' }), /expression "\("/],
    [allowed({ permissions: ['publish', 'subscribe'], channels: ['c'] }), /rules out publish/],
  ] as const) {
    assert.throws(
      () => parseUsers(users),
      ({ message }: Error) => expected.test(message) && !message.includes('hunter2'),
    )
  }
})

test('a user that is removed between AUTH and SUB cannot subscribe', async () => {
  const { users } = setUp({})
  const authorizations = [{ topic: 't', channels: ['c'], permissions: ['subscribe'] }]
  users.replace(parseUsers([{ name: 'ann', password_hash: hashOf('a'), authorizations }]))
  let resume: () => void
  const auth = new SessionAuth(users, { remoteHost: '10.0.0.1', tls: undefined }, () => resume())
  const run = async (command: () => unknown) => {
    while (!command()) await new Promise<void>((resolve) => (resume = resolve))
  }
  await run(() => auth.authenticate(Buffer.from('ann:a')))
  users.replace(table({ bob: 'b' }))
  await assert.rejects(
    run(() => auth.maySubscribe('t', 'c')),
    /AUTH failed/,
  )
})

test('the configuration file is not watched for users that the environment overrides', () => {
  const options = { users: [{ name: 'ann', password_hash: hashOf('a') }], usersFile: '' }
  assert.equal(loadUsers(options, 'nsqd.cfg', {}).file?.path, 'nsqd.cfg')
  assert.equal(loadUsers(options, 'nsqd.cfg', { TSQ_NSQD_USERS: '[…]' }).file, undefined)
})

test('any number of right logins from one address succeed together, and wrong ones stay limited', async () => {
  const names = Array.from({ length: 300 }, (_, i) => `u${i}`)
  const passwords = Object.fromEntries(names.map((name) => [name, `p${name}`]))
  const right = setUp(passwords)
  assert.deepEqual(await Promise.all(names.map((name) => right.logIn(`${name}:p${name}`))), names)
  const wrong = setUp(passwords)
  await Promise.all(names.map((name) => wrong.logIn(`${name}:guess`)))
  assert.equal(wrong.hashing.count, 50)
})
