import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import type { TopicName } from '@tsq/protocol'
import { Client, until } from '@tsq/testing'

import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'
import { adminOf, withAdmin } from './support.ts'

const settings = { dedupe_by: 'id', track_ids: true, max_attempts: 1 }
const publishId = 'trial "é"/17'
const job = { publishId }

test('a job is found, replaced and cancelled on the node that has it', async (t) => {
  const nodes = [await runNsqd(t), await runNsqd(t)]
  const admin = adminOf(t, nodes)
  await admin.declare('t', 'c', { settings })
  for (const nsqd of nodes) {
    await post(nsqd, `/pub?topic=t&id=${encodeURIComponent(publishId)}`, 'old')
    const replace = () =>
      admin.replace('t', publishId, 'new', { delayMs: 60_000, token: nsqd.httpAddress })
    const { result, id } = await replace()
    assert.deepEqual([result, (await replace()).result], ['replaced', 'duplicate'])
    const found = await admin.findMessage('t', job, { maxBytes: 2 })
    assert.deepEqual(
      [found.id, found.channels[0]?.state, String(found.body), found.bodyBytes],
      [id, 'deferred', 'ne', 3],
    )
    assert.deepEqual((await admin.cancel('t', job)).cancelled, ['c'])
    await assert.rejects(admin.findMessage('t', job), { code: 'MESSAGE_NOT_FOUND' })
  }
  await nodes[1]!.close()
  await assert.rejects(admin.findMessage('t', job), { code: 'INCOMPLETE' })
  await assert.rejects(admin.replace('t', publishId, 'x'), { code: 'UNREACHABLE' })
})

test('a new job is not given to a node that drains', async (t) => {
  const nodes = [await runNsqd(t), await runNsqd(t)]
  const admin = adminOf(t, nodes)
  await admin.declare('t', 'c', { settings })
  await post(nodes[0]!, '/pub?topic=t', 'keeps the drain going')
  nodes[0]!.drain()
  for (let i = 0; i < 12; i++) assert.equal((await admin.replace('t', `${i}`, 'x')).result, 'added')
})

test('a job keeps its id while it runs, is dead and is returned', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  await admin.declare('t', 'c', { settings })
  const state = async () => (await admin.findMessage('t', job)).channels[0]?.state
  const { id, result } = await admin.replace('t', publishId, 'first')
  const client = await Client.open(nsqd.tcpAddress)
  client.command('SUB t c')
  client.command('RDY 1')
  await until('it runs', async () => (await state()) === 'in_flight')
  assert.deepEqual(
    [result, (await admin.replace('t', publishId, 'x', { ifId: id })).result],
    ['added', 'changed'],
  )
  assert.deepEqual((await admin.cancel('t', job)).late, ['c'])
  client.close()
  await until('it is dead', async () => (await admin.listDeadLetters('t', 'c')).count === 1)
  const [letter] = (await admin.listDeadLetters('t', 'c')).letters
  assert.equal((await admin.findMessage('t', letter!.id)).channels[0]?.state, 'dead')
  // Empties the window, as the end of dedupe_for would.
  await admin.setTopicSettings('t', { dedupe_count: 1_000 })
  assert.deepEqual([await state(), (await admin.findMessage('t', job)).id], ['dead', id])
  await admin.returnDeadLetters('t', 'c')
  assert.equal(await state(), 'waiting')
})

test('the pages of nodes with the same ids are merged, and say if a node is missing', async (t) => {
  const nodes = [await runNsqd(t, { nodeId: 1 }), await runNsqd(t, { nodeId: 1 })]
  const addresses = nodes.map(({ httpAddress }) => httpAddress)
  using admin = new Admin({ nsqd: addresses, allowPartial: true })
  await admin.declare('t', 'c', { settings })
  const ids = ['a', 'b', 'c', 'd', 'e']
  for (const [i, id] of ids.entries())
    await post(nodes[i < 3 ? 0 : 1]!, `/pub?topic=t&id=${id}`, 'x')
  const pages: unknown[] = []
  let after: string | undefined
  do {
    const { messages, next, complete } = await admin.listMessages('t', 'c', { limit: 2, after })
    pages.push([messages.map(({ publishId: id }) => id).join(''), complete])
    after = next
  } while (after !== undefined)
  assert.deepEqual(pages, [
    ['ab', true],
    ['cd', true],
    ['e', true],
  ])
  await assert.rejects(admin.listMessages('t', 'c', { after: '2' }), /"next" of an earlier page/)
  await assert.rejects(admin.listMessages('t', 'c', { where: 'a=1' }), { code: 'INVALID_ARGUMENT' })
  await assert.rejects(admin.listMessages('t', 'other'), { code: 'CHANNEL_NOT_FOUND' })
  await nodes[0]!.close()
  const { messages, complete } = await admin.listMessages('t', 'c')
  assert.deepEqual([messages.length, complete], [2, false])
})

test('a publish id in the body selects dead letters, and a position', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  await admin.declare('t', 'c', {
    settings: { ...settings, dedupe_by: 'json:/n', retain_for: '1h' },
  })
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('t', 'c', 3)
  for (const n of [1, 2, 3]) {
    await post(nsqd, '/pub?topic=t', `{"n":${n}}`)
    client.command(`REQ ${(await client.next()).id} 0`)
  }
  await until('all are dead', async () => (await admin.listDeadLetters('t', 'c')).count === 3)
  assert.equal((await admin.dropDeadLetters('t', 'c', { ids: ['1', '3', '4'] })).count, 2)
  // The log also has a record for each id that the drop has freed, which is not counted.
  assert.equal((await admin.createChannel('t', 'audit', { from: 'id:2' })).messages, 2)
  await assert.rejects(admin.seek('t', 'audit', 'id:4'), { code: 'MESSAGE_NOT_FOUND' })
})

test("a publish id is a position in nsqd's routes and in SUB", async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  await admin.declare('t', 'c', { settings: { ...settings, retain_for: '1h' } })
  for (const id of ['a', 'b', 'c']) await post(nsqd, `/pub?topic=t&id=${id}`, id)
  const bodiesIn = async (channel: string): Promise<string> =>
    (await admin.listMessages('t', channel)).messages.map(({ body }) => String(body)).join('')

  await post(nsqd, '/channel/create?topic=t&channel=created&from=id:b')
  await post(nsqd, '/channel/seek?topic=t&channel=c&to=id:c&keep_unread=false')
  await post(nsqd, '/receive?topic=t&channel=received&from=id:b&max=1')
  using client = await Client.open(nsqd.tcpAddress)
  client.command('SUB t subscribed from=id:c')
  client.command('RDY 1')
  await until('it has subscribed', () => nsqd.broker.find('t')!.channels.size === 4)
  assert.deepEqual(await Promise.all(['created', 'c', 'received', 'subscribed'].map(bodiesIn)), [
    'bc',
    'c',
    'bc',
    'c',
  ])

  const statusOf = async (path: string) => (await call(nsqd.httpAddress, 'POST', path)).status
  assert.equal(await statusOf('/channel/seek?topic=t&channel=c&to=id:unknown'), 404)
  assert.equal(await statusOf('/channel/seek?topic=t&channel=c&to=id:'), 400)
  assert.equal(await statusOf('/receive?topic=t&channel=new&from=id:unknown'), 404)
  // A consumer that restarts must not fail because nsqd has forgotten the id.
  assert.equal(await statusOf('/receive?topic=t&channel=received&from=id:unknown'), 200)
})

test('a request that cannot work names the cause', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  await admin.createTopic('t')
  await assert.rejects(admin.findMessage('t', job), /set dedupe_by=id and track_ids=yes/)
  await assert.rejects(admin.replace('t', 'a', 'x'), /needs dedupe_by=id and track_ids=yes/)
  await admin.declare('t', 'c', { settings })
  await assert.rejects(admin.replace('t', 'a', 'x', { delayMs: 1e10 }), /max_delay/)
  await assert.rejects(
    admin.replace('t', 'a', 'x', { headers: { '##cancel': '1' } }),
    /not allowed/,
  )
  const raw = await call(
    nsqd.httpAddress,
    'POST',
    '/message/replace?topic=t&publish_id=a',
    '{"to":1}',
  )
  assert.match(raw.body, /INVALID_BODY/)
})

test('a publisher may find and cancel tracked jobs, but not read them', async (t) => {
  const server = await FakeAuthServer.start()
  t.after(() => server[Symbol.asyncDispose]())
  const authorizations = [{ topic: '^(t|plain)$', channels: ['.*'], permissions: ['publish_only'] }]
  server.onQuery = (response) => response.end(allowAll({ authorizations }))
  const topics = [
    { match: '*', ...settings },
    { match: 'plain', track_ids: false },
  ]
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], httpAuth: true, topics })
  for (const name of ['t', 'plain', 'other']) nsqd.broker.topic(name as TopicName)
  const admin = adminOf(t, [nsqd], 'secret')
  const { id } = await admin.replace('t', publishId, 'x')
  assert.equal((await admin.findMessage('t', job)).id, id)
  await assert.rejects(admin.findMessage('t', job, { maxBytes: 9 }), /UNAUTHORIZED|permission/)
  for (const topic of ['plain', 'other'])
    await assert.rejects(admin.cancel(topic, job), /UNAUTHORIZED|permission/)
  await assert.rejects(admin.declare('t', 'c'), /UNAUTHORIZED|permission/)
  for (const method of ['listDeadLetters', 'returnDeadLetters', 'dropDeadLetters'] as const)
    await assert.rejects(admin[method]('t', 'c', job), /UNAUTHORIZED|permission/)
  await assert.rejects(admin.listMessages('t', 'c'), /UNAUTHORIZED|permission/)
  await assert.rejects(admin.promote('t', job), /no channel has the message yet/)
  assert.ok((await admin.cancel('t', job)).ok)
})
