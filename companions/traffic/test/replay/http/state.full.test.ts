// `tsq replay` against targets that have state, and what it refuses in advance.

import assert from 'node:assert/strict'
import { statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder, until } from '@tsq/testing'

import { RecordingFile } from '../../../src/record/recording-file.ts'
import { JSON_TYPE, line, replay, serve } from './support.ts'

const MAX = '--speed=max'

const visit = (user: string, atMs: number, conn: number) => [
  line(`POST /${user}`, atMs, { conn, response: { headers: [['Set-Cookie', `sid=old-${user}`]] } }),
  line('GET /me', atMs + 1, {
    conn: conn + 1,
    request: { headers: [['Cookie', `sid=old-${user}`]] },
  }),
]

const start = async (name: string) => {
  const cookies: unknown[] = []
  const target = await serve(async ({ url, headers }, response) => {
    if (url === '/me') cookies.push(headers.cookie)
    if (url === '/anna') await until('ben is served', () => cookies.length % 2 === 1)
    if (url !== '/me') response.setHeader('Set-Cookie', `sid=${name}${url}${cookies.length}`)
    response.end()
  })
  return { ...target, cookies }
}

test("a slow login delays only its own user, and each target's cookie goes to that target", async () => {
  using one = await start('one')
  using other = await start('other')
  const lines = [...visit('anna', 0, 1), ...visit('ben', 2, 3)]
  const { code, all } = await replay(
    lines,
    one.to,
    other.to,
    MAX,
    '--correlate',
    '--loop=2',
    '--connections=2',
  )
  assert.equal(code, 0, all)
  assert.deepEqual(one.cookies, ['sid=one/ben0', 'sid=one/anna1', 'sid=one/ben2', 'sid=one/anna3'])
  assert.equal(other.cookies[3], 'sid=other/anna3')
})

test('a value that differs is a difference unless a later request carries it', async () => {
  using target = await serve((_, response) =>
    response.setHeader('Content-Type', 'application/json').end('{"upload":"bbbb2222"}'),
  )
  const first = line('GET /new', 0, {
    response: { headers: JSON_TYPE, body: '{"upload":"aaaa1111"}' },
  })
  const flags = [target.to, '--correlate', '--compare']
  assert.match((await replay([first], ...flags)).stdout, /\$\.upload: 1 response[^]*1 different/)
  const { code, all } = await replay(
    [first, line('PUT /aaaa1111', 100, { response: null })],
    ...flags,
  )
  assert.deepEqual([code, target.seen.at(-1)], [0, 'PUT /bbbb2222'], all)
})

test('an event stream ends when it has delivered what the recorded one did', async () => {
  const headers = [['Content-Type', 'text/event-stream']]
  using target = await serve(({ url }, response) =>
    url === '/events'
      ? response.writeHead(200, headers.flat()).write('data: 1\n\n')
      : response.end(),
  )
  const response = { headers, body: 'data: 1\n\n', incomplete: 'aborted', duration_ns: 3_600e9 }
  const { code, all } = await replay(
    [line('GET /events', 0, { response })],
    target.to,
    MAX,
    '--compare',
    '--timeout=2h',
  )
  assert.equal(code, 0, all)
})

test('a response is compared although the recording had a larger --max-body', async () => {
  const body = JSON.stringify(['x'.repeat(2_000)])
  using target = await serve((_, response) => response.end(body))
  const { code, all } = await replay(
    [line('GET /', 0, { response: { body } })],
    target.to,
    '--compare',
    '--max-body=1KB',
  )
  assert.equal(code, 0, all)
})

test('nothing is sent if there is no response to compare or to follow', async () => {
  using target = await serve()
  const lines = [line('POST /a', 0, { response: null }), line('GET /b', 1)]
  for (const flags of [['--compare'], ['--correlate'], ['--compare', '--middleware=cat']]) {
    const { code, stderr } = await replay(
      lines,
      target.to,
      '--filter=method == "POST"',
      ...flags.slice(0, 1),
    )
    assert.deepEqual([code, /no recorded response/.test(stderr)], [1, true])
    assert.equal((await replay(lines.slice(0, 1), target.to, ...flags)).code, 1)
  }
  assert.deepEqual(target.seen, [])
})

test("middleware can wait for the target's response to each line", async () => {
  using folder = new TempFolder('middleware')
  using target = await serve(({ url }, response) => response.end(`${url}x`))
  writeFileSync(
    folder.at('chain.sh'),
    `path=/start
    while read -r line; do
      echo "$line" | sed "s,/old,$path,"
      read -r reply <&3
      path=$(echo "$reply" | sed 's/.*"body":"\\(.*\\)".*/\\1/')
    done`,
  )
  const flags = [`--middleware=sh ${folder.at('chain.sh')}`, '--middleware-responses']
  const { code, all } = await replay(
    [0, 1, 2].map((ms) => line('GET /old', ms)),
    target.to,
    ...flags,
  )
  assert.deepEqual([code, target.seen], [0, ['GET /start', 'GET /startx', 'GET /startxx']], all)
  const failing = await replay([line('GET /')], target.to, '--middleware=cat; exit 3', flags[1]!)
  assert.deepEqual([failing.code, /exited with 3/.test(failing.stderr)], [1, true])
})

test('under sudo, a recording belongs to the user', { skip: process.geteuid?.() !== 0 }, (t) => {
  using folder = new TempFolder('sudo')
  t.after(() => delete process.env['SUDO_UID'])
  process.env['SUDO_UID'] = '1234'
  new RecordingFile({ path: folder.at('a'), source: '', maxBytes: 0, maxAgeMs: 0 }).close()
  const { uid, mode } = statSync(folder.at('a'))
  assert.deepEqual([uid, mode & 0o777], [1234, 0o600])
})
