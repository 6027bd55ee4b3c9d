// A masked recording can be replayed, or the report names masking as the cause and gives advice that works.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { runVerb } from '../../support/verbs.ts'
import { line, replay, serve } from '../http/support.ts'
import { gate, json, send } from './support.ts'

const XML = ['Content-Type', 'application/xml']
const xml = (body: string) => ({ headers: [XML], body })
const sync = (token: string) =>
  `<d:sync xmlns:d="DAV:"><d:sync-token>${token}</d:sync-token></d:sync>`

async function masked(...lines: object[]): Promise<object[]> {
  using folder = new TempFolder('masked')
  writeFileSync(folder.at('lines'), lines.map((one) => JSON.stringify(one)).join('\n'))
  const { stdout } = await runVerb(['recording', 'cat', '--redact-secrets', folder.at('lines')])
  assert.doesNotMatch(stdout, /SECRET/)
  return stdout
    .trim()
    .split('\n')
    .map((text) => JSON.parse(text) as object)
}

/** @param answer returns undefined to refuse a request, which it gets as `POST /path body` */
async function gateByBody(
  lines: readonly object[],
  answer: (request: string, server: number) => string | undefined,
  ...flags: string[]
) {
  const start = async (server: number) => {
    const own = await serve((_, response): void => {
      const body = answer(own.seen.at(-1)!, server)
      response.writeHead(body === undefined ? 400 : 200, XML).end(body)
    })
    return own
  }
  using target = await start(0)
  using first = await start(1)
  using second = await start(2)
  const baselines = [
    `--baseline=http://${first.address}`,
    `--second-baseline=http://${second.address}`,
  ]
  return await replay(lines, target.to, ...baselines, '--correlate', '--strict', ...flags)
}

test('a masked token in XML is followed from the response that gave it', async () => {
  for (const start of ['', 'http://sync.test/ns/', 'a&amp;']) {
    const lines = await masked(
      line('REPORT /a', 0, { request: xml(sync('')), response: xml(sync(`${start}SECRET`)) }),
      line('REPORT /a', 1, { request: xml(sync(`${start}SECRET`)), response: xml(sync('2')) }),
    )
    const { code, all } = await gateByBody(lines, (request, server) => {
      const own = sync(`${start}1${server}`)
      return request.endsWith(sync('')) || request.endsWith(own) ? own : undefined
    })
    assert.equal(code, 0, all)
  }
})

test('the flag that the report suggests repairs the replay', async () => {
  for (const request of [
    xml(sync('SECRET')),
    xml('<login password="SECRET"/>'),
    xml('<member><name>password</name><value>SECRET</value></member>'),
    { headers: [], body: 'password: SECRET' },
    json({ users: [{ password: 'SECRET' }] }).response,
    { headers: [['Content-Type', 'application/x-www-form-urlencoded']], body: 'a[pin]=SECRET' },
  ]) {
    const lines = await masked(line('GET /a'), line('POST /b', 1, { request }))
    const run = (...flags: string[]) =>
      gateByBody(lines, (sent) => (sent.includes('***') ? undefined : '<a/>'), ...flags)
    const { code, all } = await run()
    assert.equal(code, 1, all)
    const [, flag, value] =
      /try (\S+?)='(.*?)' .*since masking replaced/.exec(all) ?? assert.fail(all)
    const repaired = await run(`${flag}=${value}`)
    assert.equal(repaired.code, 0, repaired.all)
  }
})

test('--credentials chooses the account by a name in XML', async () => {
  using folder = new TempFolder('accounts')
  using target = await serve()
  writeFileSync(
    folder.at('users'),
    '[{"user":"anna","password":"a"},{"user":"ben","password":"<b"}]',
  )
  const body = '<login><user>ben</user><password>SECRET</password></login>'
  const lines = await masked(line('POST /a', 0, { request: xml(body) }))
  await replay(lines, target.to, `--credentials=${folder.at('users')}`)
  assert.deepEqual(target.seen, [`POST /a ${body.replace('SECRET', '&lt;b')}`])
})

test('a value is masked before the field that shows it to be a secret, and is still followed', async () => {
  const key = 'SECRET1234567890'
  const lines = await masked(
    line('GET /rows', 0, json([['anna', 'SECRET lamp 31']])),
    line('POST /login', 1, json({ key })),
    line('GET /me', 2, {
      request: { headers: [['Authorization', `Token ${key}`]] },
      ...json({ password: 'SECRET lamp 31' }),
    }),
  )
  const { code, all } = await gate(lines, (server) => (url, response) => {
    const own = `abcdef123456789${server}`
    const isRefused = url === '/me' && response.req.headers.authorization !== `Token ${own}`
    const data = url === '/rows' ? [['anna', 'test']] : { password: 'test' }
    send(response, url === '/login' ? { key: own } : data, isRefused ? 401 : 200)
  })
  assert.equal(code, 0, all)
})

test('masking is not blamed for a token that the server failed to give, or for an earlier session', async () => {
  const lines = await masked(
    line('GET /a', 0, { response: xml(sync('SECRET1')) }),
    line('POST /a', 1, { request: xml(sync('SECRET1')) }),
    line('POST /b', 2, { request: { headers: [XML, ['Cookie', 'sid=1']], body: sync('SECRET2') } }),
  )
  const { all } = await gateByBody(lines, (sent) => (sent.includes('***') ? undefined : '<a/>'))
  assert.match(all, /1 different, 1 not replayable/)
  assert.doesNotMatch(all, /masking replaced/)
})
