// A login that failed in the recording does not get the supplied password.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SuppliedFields } from '../../../src/replay/http/supplied-fields.ts'
import { exchange } from './support.ts'

const FORM = '<form><input name=user><input name=password type="password"></form>'
const page = (body: string) => ({ headers: [['Content-Type', 'text/html']], body })
const redirect = (to: string) => ({ status: 302, headers: [['Location', to]] })

function sent(path: string, response: object): string {
  const request = {
    headers: [['Content-Type', 'application/x-www-form-urlencoded']],
    body: 'password=***&client_secret=***',
  }
  const supplied = new SuppliedFields(['password=right', 'client_secret=key'], '')
  const start = `POST ${path}`
  return supplied.apply(exchange(start, 0, { request, response }), start).body.toString()
}

test('a login that failed gets another password, and its other secrets', () => {
  for (const [path, response] of [
    ['/wp-login.php', page(FORM)],
    ['/oauth/token', { status: 400 }],
    ['/users/sign_in', { status: 422 }],
    ['/login', redirect('https://shop.example/login')],
    ['/login', redirect('/login?error')],
  ] as const)
    assert.match(sent(path, response), /^password=Refused[^&]*&client_secret=key$/, path)
})

test('any other request gets the supplied password', () => {
  for (const [path, response] of [
    ['/login', redirect('/')],
    ['/login', redirect('/login?step=code')],
    ['/login', page(`Welcome<!-- ${FORM} -->`)],
    ['/login', { status: 403 }],
    ['/profile', page(FORM)],
    ['/auth/signup', { status: 422 }],
  ] as const)
    assert.equal(sent(path, response), 'password=right&client_secret=key', path)
})
