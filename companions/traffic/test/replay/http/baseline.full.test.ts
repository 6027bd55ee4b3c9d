// `--baseline`, `--link` and refused credentials, through the command.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { JSON_TYPE, line, replay, serve } from './support.ts'

const json = (value: unknown) => ({ headers: JSON_TYPE, body: JSON.stringify(value) })
const answering = (answer: (url: string) => object | number) =>
  serve(({ url }, response) => {
    const value = answer(url!)
    response.statusCode = typeof value === 'number' ? value : 200
    response.setHeader('Content-Type', 'application/json').end(JSON.stringify(value))
  })

test('the baseline gets each request once, and only what it does not explain is a difference', async () => {
  using old = await answering(() => ({ at: 2, sum: 5 }))
  using target = await answering((url) => ({ at: 3, sum: url === '/b' ? 6 : 5 }))
  const lines = ['POST /a', 'POST /b'].map((start, conn) =>
    line(start, 0, { conn, response: json({ at: 1, sum: 5 }) }),
  )
  const { code, stdout } = await replay(lines, target.to, `--baseline=http://${old.address}`)
  assert.deepEqual([code, old.seen, target.seen], [1, ['POST /a', 'POST /b'], old.seen])
  assert.match(
    stdout,
    /\$\.sum: 1 response[^]*not compared, .*: POST \/a \$\.at[^]*2 responses compared, 1 different/,
  )
})

test('a baseline must be neither the target nor the recorded server, and must answer', async () => {
  using old = await serve(({ socket }) => socket.destroy())
  using target = await serve()
  const flag = `--baseline=http://${old.address}`
  assert.equal((await replay([line('POST /')], old.to, flag)).code, 2)
  const { stderr } = await replay([line('POST /', 0, { server: old.address })], target.to, flag)
  assert.deepEqual([stderr.includes('--same-cluster'), old.seen], [true, []])
  const { code, stdout } = await replay([line('POST /')], target.to, flag)
  assert.deepEqual([code, stdout.includes('no response from --baseline')], [1, true])
})

test('the suggested rule makes the replay equal', async () => {
  using target = await answering(
    (url) => ({ '/checkout': { ticket: 9 }, '/orders/9': {} })[url] ?? 404,
  )
  const lines = [
    line('POST /checkout', 0, { response: json({ ticket: 7 }) }),
    line('GET /orders/7', 1, { response: json({}) }),
  ]
  const { stdout } = await replay(lines, target.to, '--correlate', '--compare')
  const rule = /try --link='(.*?)'/.exec(stdout)?.[1]
  assert.equal(rule, 'POST /checkout $.ticket=orders')
  const { code, all } = await replay(lines, target.to, '--compare', `--link=${rule}`, '--link=typo')
  assert.equal(code, 0, all)
  assert.match(all, /--link matched no field with its left side: typo/)
})

const visit = (value: string, ...masked: string[]) => [
  line('GET /', 0, { response: json({}) }),
  line('GET /me', 1, { request: { headers: [['Authorization', value]], masked } }),
]

test('a session from before the recording is not replayable, and passes only if that is certain', async () => {
  using old = await answering((url) => (url === '/' ? {} : 401))
  using target = await answering((url) => (url === '/' ? {} : 401))
  const run = async (lines: object[], ...flags: string[]) => {
    const { code, stdout } = await replay(lines, target.to, '--correlate', '--compare', ...flags)
    return `${code}: ${/\d+ different.*(?=\n$)/.exec(stdout)?.[0]}`
  }
  const [masked, clear] = [visit('***', 'authorization'), visit('Bearer abcd1234')]
  assert.equal(await run(masked), '0: 0 different, 1 not replayable')
  assert.equal(await run(masked, '--strict'), '1: 0 different, 1 not replayable')
  assert.equal(await run(masked, '--set-header=Authorization: Bearer a'), '1: 1 different')
  assert.equal(await run(clear), '1: 0 different, 1 not replayable')
  assert.equal(
    await run(clear, `--baseline=http://${old.address}`),
    '0: 0 different, 1 not replayable',
  )
})

test('a write that was refused does not get the supplied credentials', async () => {
  using target = await serve()
  const lines = [401, 200].map((status, ms) =>
    line('POST /', ms, { request: json({ password: '***' }), response: { status } }),
  )
  await replay(
    lines,
    target.to,
    '--set-header=Authorization: Bearer GOOD',
    '--set-field=password=GOOD',
  )
  const sent = [...target.seen, ...target.heads.map(String)]
  assert.deepEqual(
    sent.map((text) => text.includes('GOOD')),
    [false, true, false, true],
  )
})

const issuing = (isRevoking: boolean) =>
  serve(({ url, headers }, response) => {
    const n = url === '/in' ? 3 : 4
    const isValid = url !== '/me' || (!isRevoking && headers.authorization === 'Bearer access0003')
    response
      .writeHead(isValid ? 200 : 401, { 'Content-Type': 'application/json' })
      .end(JSON.stringify({ access_token: `access000${n}`, refresh_token: `refresh000${n}` }))
  })
const pair = (n: number) => json({ access_token: `access000${n}`, refresh_token: `refresh000${n}` })

test('an access token that the baseline revokes with its refresh token must be revoked', async () => {
  const stale = {
    request: { headers: [['Authorization', 'Bearer access0001']] },
    response: { status: 401 },
  }
  const lines = [
    line('POST /in', 0, { response: pair(1) }),
    line('GET /me', 10, stale),
    line('POST /renew', 20, { request: json({ refresh_token: 'refresh0001' }), response: pair(2) }),
    line('GET /me', 30, stale),
    line('POST /me', 40, stale),
  ]
  for (const isRevoking of [true, false]) {
    using old = await issuing(isRevoking)
    using target = await issuing(false)
    const flags = ['--correlate', `--baseline=http://${old.address}`, '--compare-bodies=none']
    const { code, all } = await replay(lines, target.to, ...flags)
    assert.equal(code, Number(isRevoking), all)
    assert.deepEqual(
      target.heads.map((head) => String(head).includes('access0003')),
      [false, false, false, true, false],
    )
  }
})

test('with a baseline, overlapping reads are sent one at a time', async () => {
  using target = await serve()
  using old = await serve(async ({ url }, response) => {
    if (url === '/a') target.seen.push(await sleep(50, 'answered'))
    response.end()
  })
  await replay(
    [line('GET /a'), line('GET /b', 0, { conn: 2 })],
    target.to,
    `--baseline=http://${old.address}`,
  )
  assert.deepEqual([target.seen.length, target.seen.at(-1)], [3, 'GET /b'])
})

test('--set-field with one name replaces that field at any depth', async () => {
  const request = json({ password: 'a', user: { password: 'b' }, all: [{ password: 'c' }] })
  for (const [flags, expected] of [
    [['password=x'], 'xxx'],
    [['$.password=x'], 'xbc'],
    [['user.password=y', 'password=x'], 'xyx'],
  ] as const) {
    using target = await serve()
    const lines = [line('POST /', 0, { request })]
    await replay(lines, target.to, ...flags.map((flag) => `--set-field=${flag}`))
    assert.equal(target.seen[0]!.match(/(?<="password":")\w/g)!.join(''), expected)
  }
})
