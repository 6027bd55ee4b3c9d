// Servers that agree with each other, but have not taken the recording's path, have tested nothing there.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { line } from '../http/support.ts'
import { gate, json, send, type Service } from './support.ts'

/** Every server gives these responses in turn. */
function run(request: string, recorded: unknown[], replayed: unknown[], ...flags: string[]) {
  const lines = recorded.map((value, ms) => line(request, ms, json(value)))
  const service = () => {
    const left = [...replayed]
    return (_: string, response: Parameters<typeof send>[0]) => send(response, left.shift())
  }
  return gate(lines, service, '--accept-unreplayable', ...flags)
}

const batch = (...statuses: number[]) => ({ responses: statuses.map((status) => ({ status })) })
const stillRunning: Service = () => (_, response) =>
  response.writeHead(202, { 'Content-Type': 'text/html' }).end('<p>Running</p>')

const RUNNING = { state: 'running' }
const DONE = { state: 'done', total: 42 }

test('a poll that never sees the recorded result is named, and fails --strict', async () => {
  for (const [running, place] of [
    [RUNNING, '$.total'],
    [{ ...RUNNING, total: null }, '$.total'],
    [{ ...RUNNING, total: 0 }, '$.state (a later state)'],
  ] as const) {
    const { code, all } = await run('GET /exports/1', [running, DONE], [running, running])
    assert.equal(code, 1, all)
    assert.ok(all.includes(`lacks what the recording had: GET /exports/:id ${place}`), all)
    assert.match(all, /try --speed=1/)
    assert.match(all, /2 responses compared, 0 different, 1 with parts not compared/)
  }
})

test('a poll that sees the result at another time lacks nothing', async () => {
  const { code, all } = await run('GET /e/1', [RUNNING, DONE, DONE], [RUNNING, RUNNING, DONE])
  assert.equal(code, 0, all)
})

test('a batch whose part the baseline refuses is named, even if another batch succeeds', async () => {
  const recorded = [batch(200, 201), batch(200, 201)]
  const { code, all } = await run('POST /batch', recorded, [batch(200, 201), batch(200, 412)])
  assert.equal(code, 1, all)
  assert.match(all, /POST \/batch \$\.responses\[\]\.status 201 \(it has 412\): 1/)
})

test('other values, other generated keys and masked fields are not gaps', async () => {
  const recorded = {
    name: 'anna',
    byId: { a17: { n: 1 } },
    token: '***',
    rows: [{ n: 1 }, { n: 2 }],
  }
  const replayed = { name: 'ben', byId: { f93: { n: 2 } }, token: null, rows: [{ n: 3 }] }
  const { code, all } = await run('GET /me', [recorded], [replayed])
  assert.equal(code, 0, all)
})

test('--ignore accepts a gap', async () => {
  const flag = '--ignore=GET /exports/:id total,state'
  const { code, all } = await run('GET /exports/1', [RUNNING, DONE], [RUNNING, RUNNING], flag)
  assert.equal(code, 0, all)
})

test('a file or a part of a page that the baseline never sends is named', async () => {
  for (const [type, body, place] of [
    ['text/csv', 'a,b', 'body (text/csv)'],
    ['text/html', '<p>Done</p><table class="totals"></table>', 'html table.totals'],
  ] as const) {
    const lines = [
      line('GET /export', 0, { response: { headers: [['Content-Type', type]], body } }),
    ]
    const { code, all } = await gate(lines, stillRunning)
    assert.equal(code, 1, all)
    assert.ok(all.includes(`GET /export ${place}: 1`), all)
    assert.equal((await gate(lines, stillRunning, `--ignore=${place}`)).code, 0)
  }
})
