import assert from 'node:assert/strict'
import { test } from 'node:test'

import { line } from '../http/support.ts'
import { START } from '../support/recorded.ts'
import { gate, json, send } from './support.ts'

const HTML = [['Content-Type', 'text/html']]
const iso = (ms: number) => new Date(ms).toISOString().replace(/\.\d+/, '')
const seconds = (ms: number) => Math.floor(ms / 1_000)
const SPELLINGS: readonly ((ms: number) => string)[] = [
  (ms) => `<a href="/t?from=${encodeURIComponent(iso(ms))}&amp;p=1">a</a>`,
  (ms) =>
    `<a href="/in?next=${encodeURIComponent(`/t?from=${encodeURIComponent(iso(ms))}`)}">a</a>`,
  (ms) =>
    `<a href="/t?${new URLSearchParams({ at: new Date(ms).toUTCString() }).toString()}">a</a>`,
  (ms) => `<a href="/export-${iso(ms).replaceAll(':', '-')}.csv">a</a>`,
  (ms) => `<a href="/export_${iso(ms).replaceAll(/\D/g, '')}.csv">a</a>`,
  (ms) => `<a href="/export_${iso(ms).replace('T', '_').replaceAll(/[-:Z]/g, '')}.csv">a</a>`,
  (ms) => `<a href="/t?c=${Buffer.from(`{"after":${seconds(ms)}}`).toString('base64url')}">a</a>`,
  (ms) => `<img src="/a.png?v=${seconds(ms).toString(16)}">`,
  (ms) => `<script>state={"at":${seconds(ms)}}</script>`,
  (ms) => `<p>${iso(ms).replace(/T(..):(..):(..)Z/, ' $1時$2分$3秒')}</p>`,
  (ms) => `<p>${iso(ms).replace(/T(..):(..):(..)Z/, ' $1.$2.$3')}</p>`,
]

/** Both baselines show the same time. */
function pages(targetLateMs: number) {
  const nowMs = Date.now()
  // A date that changes between two answers is a difference.
  const shownMs = nowMs % 86_400_000 < 2_000 ? nowMs + 2_000 : nowMs
  const lines = SPELLINGS.map((spell, i) =>
    line(`GET /page${'abcdefghijk'[i]}`, i, {
      response: { headers: HTML, body: spell(START / 1_000) },
    }),
  )
  return gate(lines, (server) => (url, response) => {
    const spell = SPELLINGS['abcdefghijk'.indexOf(url.at(-1)!)]!
    response.writeHead(200, HTML.flat()).end(spell(shownMs + (server === 0 ? targetLateMs : 0)))
  })
}

test('the current time is noise in any spelling, although the baselines agree on it', async () => {
  const { code, stdout, stderr } = await pages(-1_000)
  assert.equal(code, 0, stdout + stderr)
})

test('a time in another zone is a difference in each of them', async () => {
  const { code, stdout, stderr } = await pages(3_600_000)
  assert.equal(code, 1)
  assert.match(stdout + stderr, new RegExp(`${SPELLINGS.length} differ`))
})

/** Three rows are written, and a client asks for those after the second. */
function sync(spell: (ms: number) => number | string, isBroken: boolean, name = 'last_modified') {
  const recorded = [1, 2, 3].map((id) => ({ id, [name]: spell(START / 1_000 + id * 1_001) }))
  const lines = [
    ...recorded.map((row, i) => line('POST /notes', (i + 1) * 1_001, json(row))),
    line(
      `GET /notes?since=${encodeURIComponent(recorded[1]![name]!)}`,
      5_000,
      json({ rows: recorded.slice(2) }),
    ),
  ]
  const nowMs = Date.now()
  return gate(lines, (server) => {
    const rows: Record<string, number | string>[] = []
    return (url, response) => {
      const since = new URL(url, 'http://host').searchParams.get('since')
      if (since === null) {
        rows.push({ id: rows.length + 1, [name]: spell(nowMs + rows.length * 1_001 + server) })
        return send(response, rows.at(-1))
      }
      const isNew = (at: string) => at > since || (isBroken && server === 0 && at === since)
      return send(response, { rows: rows.filter((row) => isNew(String(row[name]))) })
    }
  })
}

test('an incremental sync follows the time that each server has given', async () => {
  for (const spell of [(ms: number) => ms, (ms: number) => new Date(ms).toISOString()]) {
    const { code, stdout, stderr } = await sync(spell, false)
    assert.equal(code, 0, stdout + stderr)
    assert.doesNotMatch(stdout + stderr, /not correlated/)
    assert.equal((await sync(spell, true)).code, 1)
  }
})

test('the report names a time that was not followed, and the rule that follows it', async () => {
  for (const [spell, name] of [
    [seconds, 'last_modified'],
    [(ms: number) => ms, 'stamp'],
  ] as const) {
    const { stdout, stderr } = await sync(spell, true, name)
    assert.match(
      stdout + stderr,
      /not tested: parameter since of GET \/notes in 1 request; --link='POST \/notes \$\.\w+=since'/,
    )
  }
})
