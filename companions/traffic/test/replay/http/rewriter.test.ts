import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { Planner } from '../../../src/replay/http/planner.ts'
import { headersAt } from '../../../src/replay/http/rewriter.ts'
import { parseHttpTarget } from '../../../src/replay/http/targets.ts'
import { replayOptions, type ReplayValues } from '../../../src/replay/options.ts'
import { exchange } from './support.ts'

function sent(flags: Partial<ReplayValues>, target: string, headers: string[][] = [], body = '') {
  const planner = new Planner(withDefaults(replayOptions, flags), [])
  const given = exchange(`POST ${target}`, 0, {
    request: { headers: [['Host', 'shop'], ...headers], body },
  })
  const { request } = planner.plan(given)!
  const values = headersAt(request, parseHttpTarget('http://test:81/v2'))
  return [request.path, ...values, request.body, ...planner.unused].join(' ').trim()
}

test('Origin and Referer follow Host, unless they name another site', () => {
  const own = [
    ['Origin', 'https://SHOP'],
    ['Referer', 'https://shop:443/a?b'],
  ]
  assert.equal(sent({}, '/', own), '/ Origin http://test:81 Referer http://test:81/v2/a?b')
  assert.equal(sent({ host: 'x' }, '/', [own[0]!]), '/ host x Origin http://x')
  assert.equal(sent({ host: 'recorded' }, '/', [own[0]!]), '/ host shop Origin https://SHOP')
  assert.match(
    sent({}, '/', [['X-Forwarded-Proto', 'https'], own[0]!]),
    /Origin https:\/\/test:81$/,
  )
  for (const other of ['null', 'https://shop.example', 'https://shop:8443'])
    assert.equal(sent({}, '/', [['Origin', other]]), `/ Origin ${other}`)
})

test("goreplay's rules change URLs, parameters and headers", () => {
  for (const rule of ['/v1/(?:user)/([^\\/]+):/v2/${1}', 's#^/v1/user#/v2#', '/v1/user(.*):/v2$1'])
    assert.equal(sent({ urlRules: [rule] }, '/v1/user/7'), '/v2/7', rule)
  assert.equal(sent({ urlRules: ['/b:/c'] }, '/a'), '/a  --rewrite-url matched nothing: /b:/c')
  assert.equal(sent({ setParameters: ['k=a b', 'n=%2F'] }, '/?k=1&x=+&k=2'), '/?k=a%20b&x=+&n=%2F')
  const headerRules = ['x-a: (.*),$1-test', 'Host: (s.{1,3}),$1.beta']
  assert.equal(sent({ headerRules }, '/', [['X-A', 'b']]), '/ host shop.beta X-A b-test')
  assert.equal(
    sent({ clientHeader: 'X-Real-IP' }, '/', [['x-real-ip', '1']]),
    '/ X-Real-IP 192.0.2.7',
  )
})

test('a login gets the password of its own user', () => {
  using folder = new TempFolder('accounts')
  const credentialsFile = folder.at('users.json')
  writeFileSync(
    credentialsFile,
    '{"name":"anna","password":"a"}\r\n{"name":"ben","password":"b"}\r\n',
  )
  const login = (name: string, flags = {}) =>
    sent(
      { credentialsFile, ...flags },
      '/',
      [],
      JSON.stringify({ user: { name, password: '***' } }),
    )
  assert.match(login('ben'), /"password":"b"/)
  assert.match(login('cleo'), /"password":"\*\*\*".*--credentials filled no masked field/)
  assert.match(login('cleo', { setFields: ['**.password=c=d'] }), /"password":"c=d"/)
  writeFileSync(credentialsFile, 'anna:SECRET')
  assert.throws(() => login('anna'), /users\.json: must be JSON such as [^S]*$/)
})
