import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'

import type { Broker } from '@tsq/broker'
import type { JobAnswer } from '@tsq/protocol'

import { call } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'
import { checkOutcomes, Client, SETTINGS, type Setup } from './outcomes.ts'

async function start(t: TestContext): Promise<Setup & { address: string; broker: Broker }> {
  const { httpAddress: address, broker } = await runNsqd(t)
  const send = async (line: string, body?: string): Promise<string> => {
    const [method, target] = line.split(' ') as [string, string]
    const response = await call(address, method, target, body)
    assert.equal(response.status, 200, `${line}: ${response.body}`)
    return response.body
  }
  const declaration = JSON.stringify({ settings: SETTINGS })
  await send('PUT /channel/declare?topic=q&channel=c&queue=true', declaration)
  return { topic: 'q', address, broker, send, pause: () => setTimeout(10) }
}

test('one node gives each outcome of each call', async (t) => {
  await checkOutcomes(await start(t))
})

test('an invalid call is refused by itself, and changes nothing', async (t) => {
  const setup = await start(t)
  const client = new Client(setup)
  await client.add('a')
  const cancel = { op: 'cancel', topic: 'q', channel: 'c', id: 'a' }
  const invalid = [
    null,
    { ...cancel, op: 'constructor' },
    { ...cancel, dryrun: true },
    { ...cancel, dry_run: 'true' },
    { ...cancel, id: null },
    { ...cancel, id: undefined },
    { ...cancel, message_id: '0'.repeat(16) },
    { ...cancel, topic: 'no spaces' },
    { ...cancel, token: 'x'.repeat(65) },
    { ...cancel, op: 'retry', dry_run: true },
    { ...cancel, op: 'locate' },
    { op: 'list', topic: 'q', channel: 'c', limit: 1_001 },
    { op: 'list', topic: 'q', channel: 'c', after: 'elsewhere' },
  ]
  const calls = [...invalid, { ...cancel, op: 'find' }]
  const text = await setup.send('POST /calls', JSON.stringify({ calls }))
  const { replies } = JSON.parse(text) as { replies: { code?: string; result?: string }[] }
  assert.deepEqual(
    replies.map(({ code, result }) => code ?? result),
    [...invalid.map(() => 'INVALID_CALL'), 'waiting'],
  )
  const tooMany = JSON.stringify({ calls: Array.from({ length: 257 }, () => cancel) })
  for (const body of ['', '[]', '{"calls":{}}', '{"calls":[],"dry_run":true}', tooMany])
    assert.equal((await call(setup.address, 'POST', '/calls', body)).status, 400)
  const one = JSON.stringify({ calls: [cancel] })
  assert.equal((await call(setup.address, 'POST', '/calls?dry_run=true', one)).status, 400)
  await client.expect('find', { id: 'a' }, 'unchanged waiting')
})

test('a topic without publish ids is searched by message id, and remembers tokens', async (t) => {
  const setup = { ...(await start(t)), topic: 'plain' }
  const client = new Client(setup)
  await setup.send('POST /topic/create?topic=plain')
  await setup.send('POST /channel/create?topic=plain&channel=c')
  const id = await setup.send('POST /pub?topic=plain&answer=id', '\u{1F600}')
  await client.expect('find', { id: 'a' }, 'refused IDS_NOT_TRACKED')
  assert.equal((await client.answer('find', { id, max_bytes: 9 })).job?.body, '\u{1F600}')
  for (let attempt = 0; attempt < 2; attempt++)
    await client.expect('cancel', { id, token: 'once' }, 'done cancelled')
  await client.expect('cancel', { id, token: 'other' }, 'unchanged finished_or_removed')
  await client.expect('find', { id }, 'unchanged finished_or_removed')
})

test('a binary body and the text of headers arrive unchanged', async (t) => {
  const client = new Client(await start(t))
  await client.add('a', { body: undefined, body_base64: '/wA=', headers_json: '{"n":1.10}' })
  const { job } = await client.answer('find', { id: 'a', max_bytes: 9, headers: true })
  assert.deepEqual([job!.body, job!.body_base64], [undefined, '/wA='])
  assert.ok(job!.headers_json!.includes('"n":1.10'), job!.headers_json)
})

test('a caller that asks each node gets this node as the scope', async (t) => {
  const client = new Client(await start(t))
  const scopeOf = async (op: string, fields: object): Promise<JobAnswer['scope']> =>
    (await client.answer(op, fields)).scope
  assert.equal(await scopeOf('find', { id: 'a' }), 'cluster')
  assert.equal(await scopeOf('find', { id: 'a', each_node: true }), 'node')
  assert.equal(await scopeOf('list', { each_node: true }), 'node')
})

test('a promotion is to be repeated while a new topic learns its channels, and refused in a pause', async (t) => {
  const setup = await start(t)
  const client = new Client(setup)
  const topic = setup.broker.find('q')!
  topic.suspendFanout()
  await client.add('a', { delay_ms: 3_600_000 })
  await client.expect('promote', { id: 'a' }, 'unknown INCOMPLETE')
  topic.setPaused(true)
  topic.resumeFanout()
  await client.expect('promote', { id: 'a' }, 'refused MESSAGE_WITHHELD')
  topic.setPaused(false)
  await client.expect('promote', { id: 'a' }, 'done promoted')
  await client.expect('find', { id: 'a' }, 'unchanged waiting')
})
