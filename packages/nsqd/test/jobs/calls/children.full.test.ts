// The calls `add` and `children` over HTTP.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { call } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'
import { Client } from './outcomes.ts'

const DECLARE = 'PUT /channel/declare?topic=q&channel=c&queue=true'
const FAMILY = {
  id: 'doc',
  body: 'merge',
  children: [{ body: 'one', headers_json: '{"n":12345678901234567890}' }, { body_base64: '/w==' }],
}

async function clientOf(
  request: (method: string, target: string, body?: string) => Promise<string>,
): Promise<Client> {
  const send = (line: string, body?: string): Promise<string> =>
    request(...(line.split(' ') as [string, string]), body)
  await send(DECLARE, JSON.stringify({ settings: { keep_results: true } }))
  return new Client({ topic: 'q', pause: () => Promise.resolve(), send })
}

test('a family is added once, and its children are read in pages', async (t) => {
  const { httpAddress } = await runNsqd(t)
  const client = await clientOf(async (...request) => (await call(httpAddress, ...request)).body)
  const added = await client.answer('add', { ...FAMILY, token: 'first' })
  assert.deepEqual(await client.answer('add', { ...FAMILY, token: 'first' }), added)
  await client.expect('add', { ...FAMILY, token: 'second' }, 'unchanged duplicate')

  const { job, page } = await client.answer('children', { id: 'doc', limit: 1, headers: true })
  assert.deepEqual([job!.message_id, job!.children], [added.message_id, { total: 2, ended: 0 }])
  assert.match(page!.jobs[0]!.headers_json!, /"n":12345678901234567890/)
  const rest = (await client.answer('children', { id: 'doc', after: page!.next })).page!
  assert.deepEqual([rest.jobs.map((one) => one.body_base64), rest.next], [['/w=='], undefined])
  await client.expect('children', { id: 'other' }, 'absent not_found')
})

test('a parent dies of its cancelled child, unless it has allow_failed_children', async (t) => {
  const { httpAddress } = await runNsqd(t)
  const client = await clientOf(async (...request) => (await call(httpAddress, ...request)).body)
  const cases = [
    [{ allow_failed_children: false }, 'dead'],
    [{ allow_failed_children: true }, 'waiting'],
    [{ allow_failed_children: true, headers_json: ' { "name":"merge"}' }, 'waiting'],
  ] as const
  for (const [at, [fields, state]] of cases.entries()) {
    const id = `doc-${at}`
    await client.answer('add', { id, body: 'merge', children: [{ body: 'one' }], ...fields })
    const [child] = (await client.answer('children', { id })).page!.jobs
    await client.expect('cancel', { message_id: child!.message_id }, 'done cancelled')
    await client.expect('find', { id }, `unchanged ${state}`)
  }
  const alone = { id: 'alone', body: 'x', allow_failed_children: true }
  await client.expect('add', alone, 'refused INVALID_CALL')
})

test('an invalid family is refused whole', async (t) => {
  const { httpAddress } = await runNsqd(t)
  const client = await clientOf(async (...request) => (await call(httpAddress, ...request)).body)
  const invalid = [
    null,
    {},
    { body: '' },
    { body_base64: '=' },
    { body: 'x', id: 'own' },
    { body: 'x', delay_ms: -1 },
    { body: 'x', headers_json: '[' },
    { body: 'x', headers_json: '{"##child":"0"}' },
  ]
  for (const child of invalid)
    await client.expect(
      'add',
      { ...FAMILY, children: [{ body: 'x' }, child] },
      'refused INVALID_CALL',
    )
  const tooMany = Array.from({ length: 10_001 }, () => ({ body: 'x' }))
  await client.expect('add', { ...FAMILY, children: tooMany }, 'refused INVALID_CALL')
  await client.expect('add', { ...FAMILY, delay_ms: 1 }, 'refused INVALID_CALL')
  const late = [{ body: 'x', delay_ms: 2 ** 50 }]
  await client.expect('add', { ...FAMILY, children: late }, 'refused INVALID_DEFER')
  assert.deepEqual((await client.answer('list')).page!.jobs, [])
})
