// `tsq replay` with HTTP traffic, as a process.

import assert from 'node:assert/strict'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { findFreePort, makeCertificates, TempFolder, until } from '@tsq/testing'

import { Command } from '../../support/command.ts'
import { JSON_TYPE, line, replay, serve } from './support.ts'

const MAX = '--speed=max'
/** For a wait that includes the start of the command. */
const STARTUP = { timeoutMs: 60_000 }

test('requests arrive with their bodies and rewritten headers, and changes and omissions are reported', async () => {
  using target = await serve()
  const headers = [
    ['Host', 'shop'],
    ['X-Twice', 'a'],
    ['X-Twice', 'é'],
    ['Transfer-Encoding', 'chunked'],
    ['Expect', '100-continue'],
    ['Cookie', '***'],
    ['Authorization', '***'],
    ['X-Trace', '1'],
  ]
  const request = { headers, body: 'hello', masked: ['cookie', 'authorization'] }
  const lines = [
    line('POST http://shop/a/../b?c=%20', 0, { request }),
    line('HEAD /b', 1),
    line('DELETE /b', 2, { request: { body: 'why', trailers: [['Sum', '1']] } }),
    line('PUT /cut', 3, { request: { body: 'ha', incomplete: 'missing' } }),
    line('GET /socket', 4, { response: { status: 101 } }),
    line('OPTIONS *', 5),
  ]
  const flags = ['--set-header=Authorization: Bearer test', '--remove-header=x-trace']
  const { code, stdout, stderr } = await replay(lines, `${target.to}/v2/`, ...flags)
  assert.equal(code, 0, stderr)
  assert.deepEqual(target.seen, ['POST /v2/a/../b?c=%20 hello', 'HEAD /v2/b', 'DELETE /v2/b why'])
  assert.equal(
    target.heads[0]!.join(' '),
    `host ${target.address} connection keep-alive X-Twice a X-Twice é Authorization Bearer test content-length 5`,
  )
  assert.match(
    stderr,
    /3 requests, 2 of them writing \(1 POST, 1 DELETE\)\n.*masked headers.*: 1\n/,
  )
  assert.match(stdout, /incomplete: 1\n.*another protocol: 1\n.*invalid: 1\n.*\n.*trailers: 1\n/)
  const strict = await replay(lines, target.to, '--strict', '--host=recorded')
  assert.deepEqual([strict.code, target.heads[3]![1]], [1, 'shop'])
})

test('a slow request delays its own connection only, unless the order is causal', async () => {
  const lines = [line('POST /slow', 0), line('GET /same', 1), line('GET /other', 2, { conn: 2 })]
  using free = await serve(async ({ url }, response) => {
    if (url === '/slow') await until('the other one', () => free.seen.includes('GET /other'))
    response.end()
  })
  assert.equal((await replay(lines, free.to, MAX)).code, 0)
  assert.equal(free.seen.at(-1), 'GET /same')
  using causal = await serve(async ({ url }, response) => {
    if (url === '/slow') causal.seen.push(await sleep(50, 'answered'))
    response.end()
  })
  assert.equal((await replay(lines, causal.to, MAX, '--compare')).code, 0)
  assert.deepEqual(causal.seen.slice(0, 2), ['POST /slow', 'answered'])
})

const byConnection = (one: string, other: string) => one[5]!.localeCompare(other[5]!)

test('many connections share few sockets, and each keeps its order', async () => {
  const sockets = new Set<unknown>()
  using target = await serve(({ socket }, response) => sockets.add(socket) && response.end())
  const lines = Array.from({ length: 600 }, (_, n) =>
    line(`PUT /${n % 7}/${n}`, n, { conn: n % 7 }),
  )
  assert.equal((await replay(lines, target.to, MAX, '--connections=3')).code, 0)
  const expected = lines.map(({ request }) => `PUT ${request.target}`)
  assert.deepEqual(target.seen.toSorted(byConnection), expected.toSorted(byConnection))
  assert.equal(sockets.size, 3)
})

test('a request that may have arrived is never sent again', async () => {
  using target = await serve(({ url, socket }, response) => {
    if (url === '/reset') socket.resetAndDestroy()
    else if (url === '/close') socket.end()
    else if (url === '/stream') response.write('data: 1\n\n')
    else if (url !== '/silent') response.writeHead(503).end()
  })
  const starts = ['POST /reset', 'GET /close', 'PUT /silent', 'GET /stream', 'POST /busy']
  const lines = starts.map((start, n) =>
    line(start, n, { response: n === 3 ? { incomplete: 'aborted' } : {} }),
  )
  const { code, stdout } = await replay(lines, target.to, '--timeout=3s')
  assert.deepEqual([code, target.seen], [1, starts])
  assert.match(stdout, /^all +5 +1 +3 /m)
  assert.match(stdout, /not retried \(no whole response in --timeout\): 1/)
})

test('a request waits for a target that is down, up to --give-up-after', async () => {
  const port = await findFreePort()
  const once = () => {
    const served = serve(
      (_, response) => {
        response.setHeader('Connection', 'close').end()
        void served.then((target) => target[Symbol.dispose]())
      },
      { port },
    )
    return served
  }
  const lines = [line('POST /1', 0), line('POST /2', 200)]
  using first = await once()
  const replayed = replay(lines, first.to)
  await until('the first request', () => first.seen.length === 1, STARTUP)
  await sleep(400)
  using second = await serve(undefined, { port })
  assert.deepEqual([(await replayed).code, second.seen], [0, ['POST /2']])
  second[Symbol.dispose]()
  using third = await once()
  const { code, all } = await replay(lines, third.to, '--give-up-after=1ms')
  assert.equal(code, 1)
  assert.match(all, /not sent \(connect ECONNREFUSED[^]*see --give-up-after/)
})

test('nothing is sent if any request was recorded at the target, and a dry run says so too', async () => {
  using target = await serve()
  const lines = [line('POST /1'), line('POST /2', 100_000, { conn: 2, server: target.address })]
  for (const flag of [MAX, '--dry-run']) {
    const { code, stderr } = await replay(lines, target.to, flag)
    assert.deepEqual([code, target.seen], [1, []])
    assert.match(stderr, /was recorded from http:.*add --same-cluster/)
  }
  assert.equal((await replay(lines, target.to, MAX, '--same-cluster')).code, 0)
  assert.equal(target.seen.length, 2)
})

test('a dry run counts what the real run sends, with middleware, sampling, rounds and two targets', async () => {
  using one = await serve()
  using other = await serve()
  const lines = Array.from({ length: 200 }, (_, n) => line(`POST /old?user=${n % 20}`, n))
  const flags = [
    one.to,
    other.to,
    '--middleware=sed s,/old,/new,',
    '--filter=path == "/new"',
    '--sample=50%',
    '--sample-key=query.user',
    '--skip=100ms',
    '--loop=2',
  ]
  const { stdout } = await replay(lines, ...flags, '--dry-run')
  assert.equal(one.seen.length, 0)
  assert.equal((await replay(lines, ...flags, MAX)).code, 0)
  const users = new Set(one.seen).size
  assert.ok(users > 0 && users < 20)
  assert.deepEqual([one.seen.length, other.seen], [users * 10, one.seen])
  assert.match(stdout, new RegExp(`^${users * 20} requests, ${users * 20} of them writing`, 'm'))
})

test('--compare groups differences by route, and captured text stays text', async () => {
  using folder = new TempFolder('compare')
  using target = await serve(({ url }, response) => {
    const body = { price: url === '/items/3' ? 5 : '<script>\u009b2J', time: 2 }
    response.setHeader('Content-Type', 'application/json').end(JSON.stringify(body))
  })
  const response = { headers: JSON_TYPE, body: '{"time":1,"price":5}' }
  const lines = [1, 2, 3].map((n) => line(`GET /items/${n}`, n, { response }))
  const html = folder.at('report.html')
  const flags = [target.to, '--compare', '--ignore=time,tiem']
  const { code, stdout } = await replay(lines, ...flags, `--html=${html}`)
  assert.equal(code, 1)
  assert.match(
    stdout,
    /^GET \/items\/:id: 2 of 3 different\n {2}\$\.price: 2 responses, such as GET \/items\/1 at .*\n +recorded {2}5\n +replayed {2}"<script>\\u009b2J"\n\n/m,
  )
  assert.match(stdout, /hid no difference: tiem\n3 responses compared, 2 different\n$/)
  assert.match(readFileSync(html, 'utf8'), /&#60;script&#62;\\u009b/)
  assert.doesNotMatch(readFileSync(html, 'utf8'), /<script/)
  assert.equal(statSync(html).mode & 0o777, 0o600)
  assert.equal((await replay(lines, ...flags, '--ignore=price')).code, 0)
  const blind = await replay([line('GET /', 0, { response: null })], ...flags)
  assert.deepEqual([blind.code, /no recorded response/.test(blind.stderr)], [1, true])
})

test('a 304 may have the Content-Length of the body that it omits', async () => {
  using target = await serve((_, response) =>
    response.writeHead(304, { 'Content-Length': 12 }).end(),
  )
  const lines = [0, 1].map((ms) => line('GET /cached', ms, { response: { status: 304 } }))
  const { code, all } = await replay(lines, target.to, '--compare')
  assert.equal(code, 0, all)
  assert.equal(target.seen.length, 2)
})

test('an https target needs a trusted certificate', async () => {
  const files = makeCertificates()
  const [cert, key] = [files.cert, files.key].map((file) => readFileSync(file))
  using target = await serve(undefined, { server: createServer({ cert, key }) })
  const to = `--to=https://${target.address}`
  const { code, stderr } = await replay([line('POST /a')], to)
  assert.deepEqual([code, target.seen], [1, []])
  assert.match(stderr, /add --tls-root-ca-file/)
  assert.equal((await replay([line('POST /a')], to, `--tls-root-ca-file=${files.ca}`)).code, 0)
  assert.deepEqual(target.seen, ['POST /a'])
})

test('a live replay mirrors what passes the proxy, except replayed requests', async () => {
  using production = await serve()
  using target = await serve()
  const proxy = `127.0.0.1:${await findFreePort()}`
  const flags = [`--proxy=${proxy}`, `--proxy-to=${production.address}`, '--compare']
  using command = new Command('replay', '--live', target.to, ...flags)
  const post = (path: string, headers = {}) =>
    fetch(`http://${proxy}${path}`, { method: 'POST', headers }).then(Boolean, () => false)
  await until('the proxy listens', () => post('/again', { 'X-Tsq-Replay': '1' }), STARTUP)
  await post('/new')
  await until('the mirrored request', () => target.seen.length > 0)
  command.signal('SIGINT')
  assert.deepEqual([await command.end(), target.seen], [0, ['POST /new']], command.stderr)
  assert.ok(target.heads[0]!.includes('X-Tsq-Replay'))
})

test('a second SIGINT abandons outstanding responses, and the report counts them', async () => {
  using target = await serve(() => {})
  using command = new Command('replay', '-', target.to)
  command.stdin.end([0, 0].map((at) => JSON.stringify(line('POST /a', at))).join('\n'))
  await until('the request', () => target.seen.length > 0, STARTUP)
  command.signal('SIGINT')
  await command.waitForStderr('Ctrl-C again')
  command.signal('SIGINT')
  assert.deepEqual([await command.end(), target.seen.length], [1, 1])
  assert.match(command.stdout, /not retried \(interrupted\): 1\nnot sent \(the replay stopped\): 1/)
})

test('flags that would send or destroy something unintended are refused', async () => {
  using folder = new TempFolder('flags')
  writeFileSync(folder.at('monday'), 'a recording')
  for (const [flag, text] of [
    ['--state=a', /--state cannot be used with HTTP/],
    ['--filter=topic == "a"', /topic/],
    [`--html=${folder.at('monday')}`, /would overwrite/],
  ] as const) {
    const { code, stderr } = await replay([line('GET /')], '--dry-run', flag)
    assert.equal(code, 2, stderr)
    assert.match(stderr, text)
  }
})
