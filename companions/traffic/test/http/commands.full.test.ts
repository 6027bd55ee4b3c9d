// The commands with --protocol=http, as processes.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { findFreePort, makeCertificates, TempFolder, until } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { Command } from '../support/command.ts'
import { tsharkMissing } from '../support/tshark.ts'
import { runVerb } from '../support/verbs.ts'
import {
  captureOf,
  get,
  lineOf,
  plans,
  post,
  readExchanges,
  reply,
  segmentsOf,
  conversationOf,
} from './support.ts'

const HTTP = '--protocol=http'
const SHOP = captureOf(
  conversationOf([
    get('/orders/1', 'Authorization: Bearer secret\r\n'),
    reply('{"id":1}'),
    get('/orders/2'),
    reply('', 503),
    post('/<script>\x1b[2J', '\x1b]0;x'),
    reply('', 404, 'Set-Cookie: secret\r\n'),
  ]).close().segments,
)

process.env['TZ'] = 'UTC'

test('sniff shows a line for each exchange, without control characters or credentials', async () => {
  assert.deepEqual((await runVerb(['sniff', HTTP, '-'], SHOP)).stdout.split('\n'), [
    '08:48:20.000  #1 10.0.0.7:40001  GET shop/orders/1  200  100 µs  8 B  < {"id":1}',
    '08:48:20.000  #1 10.0.0.7:40001  GET shop/orders/2  503  100 µs  0 B',
    '08:48:20.000  #1 10.0.0.7:40001  POST shop/<script>\\u001b[2J  404  100 µs  0 B  > \\u001b]0;x',
    '',
  ])
  const { stdout } = await runVerb(
    ['sniff', HTTP, '--json', '-', 'header.authorization != ""'],
    SHOP,
  )
  const { route, status, request_headers: headers } = JSON.parse(stdout)
  assert.deepEqual([route, status, headers[1]], ['GET /orders/:id', 200, ['Authorization', '***']])
})

const summary = async (...words: string[]) =>
  (await runVerb(['sniff', 'summary', HTTP, '-', ...words], SHOP)).stdout

test('the summary groups by route, and captured text stays text in HTML', async () => {
  assert.match(await summary(), /^GET \/orders\/:id +2 +1 +0 +0 +1 +0 +100 µs/m)
  const { total, routes, account } = JSON.parse(await summary('--json'))
  assert.deepEqual(
    [total.requests, routes[0].statuses, account.complete],
    [3, { 200: 1, 503: 1 }, true],
  )
  const html = await summary('--html')
  assert.ok(html.includes('POST /&#60;script&#62;') && !html.includes('<script'))
})

test('without the flag, the requests are counted and the flag is named', async () => {
  using folder = new TempFolder('http')
  const { stderr, status } = await runVerb(
    ['record', '--port=8080', '--strict', `--output=${folder.at('a')}`, '-'],
    SHOP,
  )
  assert.match(stderr, /complete for NSQ only.*\n.*3 HTTP requests .* left out; --protocol=http/)
  assert.deepEqual([status, stderr.includes('--port')], [0, false])
})

test('a recording is masked unless asked, and converts through every format', async () => {
  using folder = new TempFolder('http')
  const [masked, kept, gor, back] = ['m.tsqrec', 'k.tsqrec', 'k.gor.gz', 'b.tsqrec'].map((name) =>
    folder.at(name),
  )
  const { stderr } = await runVerb(['record', HTTP, '--strict', `--output=${masked}`, '-'], SHOP)
  assert.match(stderr, /3 exchanges.*\n.*masked Authorization.*: 2\n.*capture complete/)
  assert.ok(!readFileSync(masked!).includes('secret'))
  const KEEP = '--keep-credentials'
  await runVerb(['record', HTTP, KEEP, `--output=${kept}`, '-'], SHOP)
  await runVerb(['recording', 'convert', KEEP, kept!, `--output=${gor}`])
  const lines = (await runVerb(['recording', 'cat', KEEP, gor!])).stdout
  assert.match(lines, /Bearer secret/)
  await runVerb(['recording', 'cut', HTTP, '--filter=status < 500', `--output=${back}`, '-'], lines)
  assert.match(
    (await runVerb(['recording', 'info', back!])).stdout,
    /\n2 exchanges on 1 connection: 2026/,
  )
  await runVerb(['recording', 'convert', kept!, `--output=${folder.at('a.har')}`])
  const har = readFileSync(folder.at('a.har'), 'utf8')
  assert.deepEqual([JSON.parse(har).log.entries.length, har.includes('secret')], [3, false])
})

const secretsIn = (text: string): number => new Set(text.match(/Otter-\d/g)).size

test('every command masks the secrets that it recognises, unless it is told to keep them', async () => {
  using folder = new TempFolder('http')
  const input = folder.at('login.pcap')
  const turns = [post('/login', '{"password":"Otter-77-river"}'), reply('{"token":"Otter-9f8e7d"}')]
  writeFileSync(input, captureOf(conversationOf(turns).close().segments))
  const cases = [
    [[], 0],
    [['--keep-credentials', '--redact-secrets'], 0],
    [['--keep-credentials'], 2],
    [['--redact-secrets=false'], 2],
  ] as const
  for (const [at, [flags, kept]] of cases.entries()) {
    for (const command of [['sniff'], ['sniff', '--json'], ['recording', 'cat']]) {
      const { stdout } = await runVerb([...command, HTTP, ...flags, input])
      assert.equal(secretsIn(stdout), kept, `${command.join(' ')} ${flags.join(' ')}`)
    }
    for (const [command, name] of [
      [['record'], 'a.tsqrec'],
      [['record'], 'a.gor'],
      [['recording', 'convert'], 'a.har'],
    ] as const) {
      const output = folder.at(`${at}-${name}`)
      await runVerb([...command, HTTP, ...flags, `--output=${output}`, input])
      assert.equal(secretsIn(readFileSync(output, 'latin1')), kept, `${name} ${flags.join(' ')}`)
    }
  }
})

test('a truncated body is a loss, which the recording keeps', async () => {
  using folder = new TempFolder('http')
  const file = folder.at('a.tsqrec')
  assert.equal(
    (await runVerb(['record', HTTP, '--strict', '--max-body=6', `--output=${file}`, '-'], SHOP))
      .status,
    1,
  )
  assert.match(
    (await runVerb(['recording', 'info', file])).stdout,
    /note: .*truncated at --max-body: 1/,
  )
})

for (const ending of ['tsqrec', 'gor']) {
  test(`.${ending} files are rotated and stay within --max-total-size`, async () => {
    using folder = new TempFolder('http')
    const turns = Array.from({ length: 100 }, (_, n) => [
      post(`/${n}`, 'x'.repeat(50_000)),
      reply(''),
    ])
    const flags = [
      '--max-size=500kB',
      '--max-total-size=3MB',
      `--output=${folder.at(`a.${ending}`)}`,
    ]
    const { stderr } = await runVerb(
      ['record', HTTP, ...flags, '-'],
      captureOf(conversationOf(turns.flat()).segments),
    )
    const files = readdirSync(folder.path).map((name) => folder.at(name))
    const total = files.reduce((sum, file) => sum + statSync(file).size, 0)
    assert.ok(
      files.length >= 3 && total <= 3 << 20 && total > 2.9e6,
      `${files.length} files, ${total} bytes`,
    )
    const { exchanges, report } = await readExchanges(...files.map((file) => readFileSync(file)))
    assert.doesNotMatch(report, /empty/)
    const targets = exchanges.map(({ request: { target } }) => target)
    assert.deepEqual(
      targets,
      targets.map((_, n) => `/${n}`),
    )
    assert.match(stderr, new RegExp(`: ${targets.length} exchanges`))
  })
}

test('flags that cannot work are refused with the reason', async () => {
  const refusals = [
    [['record', '--output=a.har', '-'], /tsq recording convert/],
    [['sniff', '--proxy=127.0.0.1:1'], /--proxy-to/],
    [['sniff', '-', 'topic == "a"'], /unknown name topic/],
  ] as const
  for (const [words, message] of refusals) {
    const { stderr, status } = await runVerb([...words, HTTP], '')
    assert.match(stderr, message)
    assert.equal(status, 2)
  }
})

test('the proxy records TLS 1.2 and 1.3 with a key log that grows', async (t) => {
  using folder = new TempFolder('http')
  const [keys, output] = [folder.at('keys'), folder.at('a.tsqrec')]
  const { cert, key } = makeCertificates()
  const server = createServer(
    { cert: readFileSync(cert), key: readFileSync(key) },
    (asked, response) => asked.pipe(response),
  )
  server.on('keylog', (line) => writeFileSync(keys, line, { flag: 'a' }))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const to = `--proxy-to=127.0.0.1:${(server.address() as AddressInfo).port}`
  const proxy = `127.0.0.1:${await findFreePort()}`
  using command = new Command(
    'record',
    HTTP,
    '--strict',
    `--proxy=${proxy}`,
    to,
    `--tls-keylog=${keys}`,
    `--output=${output}`,
  )
  await command.waitForStderr('Ctrl-C')
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const options = { method: 'POST', maxVersion, rejectUnauthorized: false, agent: false }
    await once(
      request(`https://${proxy}/`, options, (response) => response.resume()).end(maxVersion),
      'close',
    )
  }
  await until('it is flushed while it runs', () => readFileSync(output).includes('TLSv1.3'))
  command.signal('SIGINT')
  assert.equal(await command.end(), 0, command.stderr)
  const { exchanges } = await readExchanges(readFileSync(output))
  assert.deepEqual(exchanges.map(lineOf), [
    'POST / TLSv1.2 > 200 TLSv1.2',
    'POST / TLSv1.3 > 200 TLSv1.3',
  ])
  assert.ok(exchanges.every(({ connection }) => connection.isTls))
})

test('requests and statuses are those that tshark finds', { skip: tsharkMissing() }, async () => {
  using folder = new TempFolder('http')
  // tshark does not know that a response to HEAD has no body, and misses a message whose trailers are split.
  const samples = (await fc.sample(plans({ isTricky: false }), { numRuns: 40 })).map((planned, n) =>
    segmentsOf(
      planned.filter(({ method }) => method !== 'HEAD'),
      1,
      [1_400],
    ).map((segment) => ({
      ...segment,
      at: segment.at + n * 1_000_000,
    })),
  )
  const capture = captureOf(...samples)
  writeFileSync(folder.at('a.pcap'), capture)
  const field = (name: string): string[] => {
    const words = ['-r', folder.at('a.pcap'), '-Y', name, '-T', 'fields', '-e', name]
    return spawnSync('tshark', words, { encoding: 'utf8' }).stdout.trim().split(/[\n,]/)
  }
  const { exchanges } = await readExchanges(capture)
  assert.ok(exchanges.length > 50)
  assert.deepEqual(
    exchanges.map((one) => one.request.target),
    field('http.request.uri'),
  )
  assert.deepEqual(
    exchanges.map(({ response }) => response?.status),
    field('http.response.code')
      .map(Number)
      .filter((status) => status >= 200),
  )
})
