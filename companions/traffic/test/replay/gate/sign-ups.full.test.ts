import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { MASKED_BODY } from '../../../src/http/exchange.ts'
import { JSON_TYPE, line, replay, serve } from '../http/support.ts'

const ANNA = { identity: 'anna', password: 'of-anna' }
const BEN = { identity: 'ben', password: 'of-ben' }

const post = (path: string, body: object, status = 200) =>
  line(`POST ${path}`, 0, {
    request: { headers: JSON_TYPE, body: JSON.stringify(body), masked: [MASKED_BODY] },
    response: { status },
  })

async function sent(lines: readonly object[], accounts: readonly object[], ...flags: string[]) {
  using folder = new TempFolder('sign-ups')
  using target = await serve()
  writeFileSync(folder.at('users'), JSON.stringify(accounts))
  const { all } = await replay(lines, target.to, `--credentials=${folder.at('users')}`, ...flags)
  const bodies = target.seen.map(
    (one) => JSON.parse(one.slice(one.indexOf('{'))) as Record<string, string>,
  )
  return { all, bodies }
}

test('a sign-up, its confirmation and the later login have one password', async () => {
  for (const names of [
    ['password'],
    ['password', 'passwordConfirm'],
    ['password1', 'password2'],
    ['password', 'retype'],
    ['confirm_password', 'password'],
  ]) {
    const lines = [
      post('/users', {
        email: 'New@a.test',
        ...Object.fromEntries(names.map((name) => [name, '***'])),
      }),
      post('/login', { identity: 'new@a.test', password: '***' }),
      post('/login', { identity: 'anna', password: '***' }),
    ]
    for (const [accounts, ...flags] of [
      [[ANNA]],
      [[ANNA], '--set-field=password=default'],
      [[ANNA, BEN]],
      [[ANNA, { identity: 'new@a.test', password: 'listed' }]],
    ] as const) {
      const { bodies, all } = await sent(lines, accounts, ...flags)
      const { password } = bodies[1]!
      assert.notEqual(password, '***')
      for (const name of names) assert.equal(bodies[0]![name], password, name)
      assert.deepEqual(bodies[2], ANNA)
      assert.doesNotMatch(all, /left as/)
    }
  }
})

test('a rejected form and an unknown user get no password, and their fields are named', async () => {
  const { bodies, all } = await sent(
    [
      post('/register', { email: 'new', password: '***', pin: '***' }),
      post('/register', { email: 'other', password: '***', confirm: '***' }, 400),
      post('/login', { identity: 'new', password: '***' }, 403),
      post('/login', { identity: 'stranger', password: '***' }),
    ],
    [ANNA, BEN],
  )
  assert.deepEqual(
    bodies.map(({ password }) => password === '***'),
    [false, true, true, true],
  )
  assert.match(all, /fields left as \*\*\*: pin, password, confirm\n/)
})
