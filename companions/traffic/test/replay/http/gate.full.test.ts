// A replay as a release gate: what it compares with the baseline, what it leaves out, and how it says so.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { SEED, TempFolder } from '@tsq/testing'

import { Masking } from '../../../src/http/masking.ts'
import { exchangeLine } from '../../../src/record/http/exchange-json.ts'
import { exchange, JSON_TYPE, line, replay, serve } from './support.ts'

interface Page {
  readonly status?: number
  readonly headers?: string[][]
  readonly body?: string | Buffer
}
type Version = (url: string) => Page

const json = (value: unknown, ...headers: string[][]): Page => ({
  headers: [...JSON_TYPE, ...headers],
  body: JSON.stringify(value),
})
const html = (body: string): Page => ({ headers: [['Content-Type', 'text/html']], body })
const serving = (version: Version) =>
  serve(({ url }, response) => {
    const { status = 200, headers = [], body } = version(url!)
    response.writeHead(status, headers.flat()).end(body)
  })

/** `--second` in the flags stands for a second baseline. */
async function gate(
  urls: string[],
  [recorded, current, next]: readonly [Version, Version, Version],
  ...flags: string[]
) {
  using old = await serving(current)
  using second = await serving(current)
  using target = await serving(next)
  return await replay(
    urls.map((url, ms) => line(`GET ${url}`, ms, { response: recorded(url) })),
    target.to,
    `--baseline=http://${old.address}`,
    '--speed=max',
    '--correlate',
    ...flags.map((flag) => flag.replace(/^--second$/, `$&-baseline=http://${second.address}`)),
  )
}

const placesIn = (report: string) =>
  Array.from(report.matchAll(/^ {2}(\S.*?): \d+ responses?, such/gm), ([, place]) => place!)

test('changed data is undecided with one baseline, and decided with two', async () => {
  const versions = [() => json({ n: 5 }), () => json({ n: 6 }), () => json({ n: 7 })] as const
  const one = await gate(['/a'], versions)
  assert.equal(one.code, 0)
  assert.match(one.stdout, /not compared, .*--second-baseline.*: GET \/a \$\.n: 1/)
  assert.equal((await gate(['/a'], versions, '--strict')).code, 1)
  assert.deepEqual(placesIn((await gate(['/a'], versions, '--second')).stdout), ['$.n'])
  const [recorded, current] = versions
  assert.equal((await gate(['/a'], [recorded, current, current], '--strict')).code, 0)
})

let tokens = 0
const token = () => createHash('sha1').update(`${SEED} ${tokens++}`).digest('hex')
const random: Version = () =>
  json(
    { at: new Date(), request: token() },
    ['X-Trace', token()],
    ['Set-Cookie', `sid=${token()}; HttpOnly; Expires=${new Date(Date.now() + 9e8).toUTCString()}`],
  )

test('clocks and generated values pass a strict gate', async () => {
  for (const flags of [[], ['--second']]) {
    const all = ['--strict', '--compare-header=all', ...flags]
    const { code, stdout } = await gate(['/a', '/b'], [random, random, random], ...all)
    assert.equal(code, 0, stdout)
  }
})

const table = (...columns: string[]) => {
  const rows = [1, 2, 3, 4].map((n) => columns.map((name) => `<td>${name} ${n}</td>`).join(''))
  return html(`<table><tr>${rows.join('</tr><tr>')}</tr></table>`)
}
const rows = (...ids: number[]) => json(ids.map((id) => ({ id, name: `n${id}`, size: 2 * id })))
const csv = (body: string) => ({ headers: [['Content-Type', 'text/csv']], body })
const CHANGES: Record<string, readonly [Page, Page]> = {
  'table > tr > td': [table('a', 'b', 'c'), table('a', 'c')],
  'the order of $': [rows(1, 2, 3), rows(3, 2, 1)],
  '$[]': [rows(1, 2, 3), rows(2, 3)],
  'body (text/csv)': [csv('a,b\n'.repeat(99)), csv('a\n'.repeat(99))],
  'header x-frame-options': [json(1, ['X-Frame-Options', 'DENY']), json(1)],
  'header set-cookie.a.sid.secure': [
    json(1, ['Set-Cookie', 'a.sid=1; Secure']),
    json(1, ['Set-Cookie', 'a.sid=2']),
  ],
  'status 200 → 500': [json(1), { status: 500 }],
  'div.md:flex > a[href]': [1, 2].map((n) =>
    html(`<div class="md:flex"><a href="/?page=${n}"></a></div>`),
  ) as [Page, Page],
}

test('one cause is one entry, and --ignore accepts its place', async () => {
  for (const [place, [before, after]] of Object.entries(CHANGES)) {
    const versions = [() => before, () => before, () => after] as const
    const run = (...flags: string[]) =>
      gate(['/a', '/b'], versions, '--compare-header=all', ...flags)
    const { code, stdout } = await run()
    assert.deepEqual([code, placesIn(stdout)], [1, [place]])
    assert.match(stdout, /also in GET \/b/)
    assert.equal((await run(`--ignore=${place}`, '--strict')).code, 0, place)
  }
})

const failing =
  (page: Page): Version =>
  (url) =>
    url === '/rows/1' ? json(1) : page

const failBoth = (page: Page, ...flags: string[]) =>
  gate(['/rows/1', '/rows/7'], [() => json(1), failing(page), failing(page)], ...flags)

test('a request that fails on both servers is never equal', async () => {
  for (const page of [{ status: 403 }, { status: 500 }, json({ errors: ['no'] })])
    assert.match(placesIn((await failBoth(page)).stdout).join(), /^[^,]*\(baseline too\)$/)
  const { code, stdout } = await failBoth({ status: 404 })
  const [, place] = /not tested, because the snapshot lacks it: (.*): 1/.exec(stdout)!
  assert.equal(code, 0)
  assert.equal((await failBoth({ status: 404 }, '--strict')).code, 1)
  assert.equal((await failBoth({ status: 404 }, '--strict', `--ignore=${place}`)).code, 0)
})

const withRows: Version = (url) => (url.endsWith('/0') ? { status: 404 } : json(1))
const withoutRows: Version = (url) => (url === '/health' ? json(1) : { status: 404 })
const runWithoutRows = (urls: string, ...flags: string[]) =>
  gate(urls.split(' '), [withRows, withoutRows, withoutRows], ...flags)

test('a run does not pass if the servers lack a whole route, or most of the data', async () => {
  const rule = '--ignore=status 200 -> 404 (baseline too)'
  const route = await runWithoutRows('/health /health /rows/0 /rows/1')
  assert.equal(route.code, 1)
  assert.match(route.stderr, /no request was tested of GET \/rows\/:id/)
  assert.equal((await runWithoutRows('/health /health /rows/0 /rows/1', rule, '--strict')).code, 0)
  const most = await runWithoutRows('/health /rows/0 /rows/1 /rows/2', rule, '--strict')
  assert.equal(most.code, 1)
  assert.match(most.stderr, /both servers lack what 2 of 3 requests ask for/)
})

const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
const issuing =
  (claims: object): Version =>
  () => {
    const all = { jti: token(), exp: Math.floor(Date.now() / 1_000) + 900, role: 'user', ...claims }
    return json({ access: `${encoded({ alg: 'HS256' })}.${encoded(all)}.${token()}` })
  }
const generating: Version = () => json({ ref: token(), token: token() })

test('a generated value must stay one, and a token must keep its claims', async () => {
  const fixed = token()
  const cases: [Version, Version, string[]][] = [
    [issuing({}), issuing({}), []],
    [issuing({}), issuing({ role: 'admin' }), ['$.access.role']],
    [issuing({}), issuing({ exp: Math.floor(Date.now() / 1_000) + 60 }), ['$.access.exp']],
    [generating, generating, []],
    [generating, () => json({ ref: fixed, token: token() }), ['$.ref']],
    [generating, () => json({ ref: token(), token: `b'${token()}'` }), ['$.token']],
  ]
  for (const [current, next, places] of cases) {
    const run = (...flags: string[]) =>
      gate(['/a', '/a', '/a'], [current, current, next], '--second', '--strict', ...flags)
    const { code, stdout } = await run()
    assert.deepEqual([code, placesIn(stdout)], [places.length, places], stdout)
    for (const place of places) assert.equal((await run(`--ignore=${place}`)).code, 0, place)
  }
})

test('compression is compared in a response that has a correlated value', async () => {
  const compressing: Version = (url) => ({
    headers: [...JSON_TYPE, ['Content-Encoding', 'gzip']],
    body: gzipSync(generating(url).body!),
  })
  const run = (next: Version) =>
    gate(['/a'], [generating, compressing, next], '--compare-header=all', '--strict')
  const { code, stdout } = await run(compressing)
  assert.equal(code, 0, stdout)
  assert.deepEqual(placesIn((await run(generating)).stdout), ['header content-encoding'])
})

test('without a baseline, what is masked is named and fails a strict replay', async () => {
  using target = await serving(() => json({ iban: 'x' }, ['Set-Cookie', 'a=1']))
  const response = {
    ...json({ iban: '***' }, ['Set-Cookie', '***']),
    masked: ['set-cookie', ':body'],
  }
  const flags = [target.to, '--compare', '--compare-header=Set-Cookie']
  const { code, stdout } = await replay([line('GET /', 0, { response })], ...flags)
  assert.equal(code, 0)
  assert.match(stdout, /header set-cookie not compared[^]*not compared.*\$\.iban/)
  assert.equal((await replay([line('GET /', 0, { response })], ...flags, '--strict')).code, 1)
})

test('a field that is masked for equalling the password passes a strict replay while it equals it', async () => {
  const options = {
    keepsCredentials: false,
    redactedHeaders: [],
    redacted: [],
    redactsSecrets: true,
  }
  const masking = new Masking(options, { isStored: true })
  const lines = [
    exchange('POST /login', 0, {
      request: json({ password: 'admin' }),
      response: json({ role: 'admin' }),
    }),
    exchange('GET /me', 1, { response: json({ role: 'admin' }) }),
  ].map((one) => JSON.parse(exchangeLine(masking.apply(one))) as object)
  for (const [role, expected] of [
    ['admin', 0],
    ['guest', 1],
  ] as const) {
    using target = await serving(() => json({ role }))
    const flags = [target.to, '--compare', '--strict', '--set-field=password=admin']
    const { code, stdout, stderr } = await replay(lines, ...flags)
    assert.equal(code, expected, stdout + stderr)
  }
})

const basic = (login: string) => `Basic ${Buffer.from(login).toString('base64')}`

test('a masked Basic login or token gets that of its own user', async () => {
  const options = { keepsCredentials: false, redactedHeaders: [], redacted: [] }
  const masking = new Masking(options, { isStored: true })
  const visits: [string, string, Page][] = [
    ['/a', basic('ben:live-b'), json(1)],
    ['/a', basic('anna:wrong'), { status: 401 }],
    ['/a', 'token live0001live', json(1)],
    ['/user', 'token live0001live', json({ login: 'anna' })],
    ['/a', 'Bearer live0002live', json(1)],
  ]
  const lines = visits.map(([url, value, response], ms) => {
    const request = { headers: [['Authorization', value]] }
    const masked = masking.apply(exchange(`GET ${url}`, ms, { request, response }))
    return JSON.parse(exchangeLine(masked)) as object
  })
  using folder = new TempFolder('accounts')
  const run = async (fingerprint?: string) => {
    using target = await serve()
    const accounts = [
      { username: 'anna', password: 'test-a', token: 'token-a' },
      { username: 'ben', password: 'test-b', token: 'token-b', fingerprint },
    ]
    writeFileSync(folder.at('users'), JSON.stringify(accounts))
    const { stdout } = await replay(lines, target.to, `--credentials=${folder.at('users')}`)
    return { stdout, sent: target.heads.map((head) => head.find((one) => one.includes(' '))) }
  }
  const { stdout, sent } = await run()
  const known = [basic('ben:test-b'), undefined, 'token token-a', 'token token-a']
  assert.deepEqual(sent, [...known, undefined])
  const [, fingerprint] = /"fingerprint": "(.*?)"/.exec(stdout)!
  assert.deepEqual((await run(fingerprint)).sent, [...known, 'Bearer token-b'])
})
