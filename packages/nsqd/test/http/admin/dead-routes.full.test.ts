import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PublishFailure } from '@tsq/broker'
import { Client, until } from '@tsq/testing'

import type { Nsqd } from '../../../src/index.ts'
import { NodeFiles } from '../../../src/system/node-files.ts'
import { call, getJson, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const BILLING = 'topic=orders&channel=billing'

async function postJson(nsqd: Nsqd, target: string): Promise<unknown> {
  const { status, body } = await call(nsqd.httpAddress, 'POST', target)
  assert.equal(status, 200, `${target} ${body}`)
  return JSON.parse(body)
}

async function refusal(nsqd: Nsqd, method: string, target: string): Promise<string> {
  const { status, body } = await call(nsqd.httpAddress, method, target)
  return `${status} ${(JSON.parse(body) as { message: string }).message}`
}

/** `billing` requeues each of these once, which dead-letters them. `mail` has them too. */
async function deadLetterAll(nsqd: Nsqd, bodies: readonly string[]): Promise<void> {
  await post(nsqd, '/topic/create?topic=orders')
  for (const name of ['billing', 'mail']) {
    await post(nsqd, `/channel/create?topic=orders&channel=${name}`)
  }
  nsqd.broker.find('orders')!.changeSettings({ max_attempts: 1 })
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request('SUB orders billing'), 'OK')
  client.command('RDY 100')
  for (const body of bodies) {
    await post(nsqd, '/pub?topic=orders', body)
    const { id } = await client.next()
    client.command(`REQ ${id} 0`)
  }
  await until('the messages are dead-lettered', () => deadLetterCount(nsqd) === bodies.length)
}

function deadLetterCount(nsqd: Nsqd): number {
  return nsqd.broker.find('orders.billing.dead')?.stats().messageCount ?? 0
}

interface Listed {
  readonly messages: readonly {
    readonly id: string
    readonly headers: Readonly<Record<string, string>>
    readonly body_base64: string
  }[]
  readonly left: number
}

void test('dead letters are listed, returned to their channel and dropped', async (t) => {
  const nsqd = await runNsqd(t)
  await deadLetterAll(nsqd, ['{"id":1}', '{"id":2}', '{"id":3}', '{"id":4}'])
  const list = `/dead/list?${BILLING}`
  const { messages, left } = (await getJson(nsqd, `${list}&limit=1`)) as Listed
  assert.equal(left, 3)
  assert.equal(Buffer.from(messages[0]!.body_base64, 'base64').toString(), '{"id":1}')
  assert.equal(messages[0]!.headers['##dead_why'], 'requeued')
  const one = (await getJson(nsqd, `${list}&where=json:/id=3`)) as Listed
  assert.equal(one.messages.length, 1)
  assert.deepEqual(await postJson(nsqd, `/dead/return?${BILLING}&where=json:/id=3`), {
    returned: 1,
    left: 0,
  })
  assert.deepEqual(await postJson(nsqd, `/dead/drop?${BILLING}&id=${messages[0]!.id}`), {
    dropped: 1,
    left: 0,
  })
  const requeued = `/dead/return?${BILLING}&why=requeued&limit=1`
  const { last, ...first } = (await postJson(nsqd, requeued)) as { last: string }
  assert.deepEqual(first, { returned: 1, left: 1 })
  assert.deepEqual(await postJson(nsqd, `${requeued}&after=${last}`), { returned: 1, left: 0 })
  const depths = [...nsqd.broker.find('orders')!.channels.values()].map(
    (channel) => `${channel.name} ${channel.stats().depth}`,
  )
  assert.deepEqual(depths, ['billing 3', 'mail 4'])
})

void test('a return that the topic refuses says why, and keeps the dead letters', async (t) => {
  const nsqd = await runNsqd(t)
  await deadLetterAll(nsqd, ['{"id":1}'])
  t.mock.method(nsqd.broker.find('orders')!, 'openPublisher', () => {
    throw new PublishFailure('maintenance', 'topic orders is being restored')
  })
  const { status, body } = await call(nsqd.httpAddress, 'POST', `/dead/return?${BILLING}`)
  assert.equal(status, 503)
  assert.deepEqual(JSON.parse(body), {
    message: 'EXITING',
    detail: 'topic orders is being restored',
  })
  assert.equal(((await getJson(nsqd, `/dead/list?${BILLING}`)) as Listed).messages.length, 1)
})

void test('invalid dead-letter requests get specific errors', async (t) => {
  const nsqd = await runNsqd(t)
  assert.equal(await refusal(nsqd, 'POST', `/dead/return?${BILLING}`), '404 TOPIC_NOT_FOUND')
  await post(nsqd, '/topic/create?topic=orders')
  assert.equal(await refusal(nsqd, 'POST', `/dead/return?${BILLING}`), '404 CHANNEL_NOT_FOUND')
  await post(nsqd, `/channel/create?${BILLING}`)
  assert.deepEqual(await postJson(nsqd, `/dead/return?${BILLING}`), { returned: 0, left: 0 })
  assert.deepEqual(await postJson(nsqd, `/dead/drop?${BILLING}`), { dropped: 0, left: 0 })
  assert.deepEqual(await getJson(nsqd, `/dead/list?${BILLING}`), { messages: [], left: 0 })
  const wrong = {
    'where=json:id=7': 'WHERE',
    'where=body': 'WHERE',
    'why=bored': 'WHY',
    'limit=0': 'LIMIT',
    'limit=100001': 'LIMIT',
  }
  for (const [query, name] of Object.entries(wrong)) {
    const target = `/dead/return?${BILLING}&${query}`
    assert.equal(await refusal(nsqd, 'POST', target), `400 INVALID_ARG_${name}`)
  }
})

void test('a message is cancelled by the id that its publish returned', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=orders')
  await post(nsqd, `/channel/create?${BILLING}`)
  const target = '/pub?topic=orders&defer=60000&answer=id'
  const { body: id } = await call(nsqd.httpAddress, 'POST', target, 'remind me')
  const cancel = `/message/cancel?topic=orders&id=${id}`
  assert.deepEqual(await postJson(nsqd, cancel), { cancelled: ['billing'], late: [] })
  const unknown = '/message/cancel?topic=orders&id=0123456789abcdef'
  assert.equal(await refusal(nsqd, 'POST', unknown), '404 MESSAGE_NOT_FOUND')
  assert.equal(await refusal(nsqd, 'POST', '/message/cancel?topic=orders'), '400 MISSING_ARG_ID')
  assert.equal(
    await refusal(nsqd, 'POST', `/message/cancel?topic=x&id=${id}`),
    '404 TOPIC_NOT_FOUND',
  )
})

void test('an uncounted requeue does not use up an attempt', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=orders')
  nsqd.broker.find('orders')!.changeSettings({ max_attempts: 1 })
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request('SUB orders billing'), 'OK')
  client.command('RDY 1')
  await post(nsqd, '/pub?topic=orders', 'm')
  for (let i = 0; i < 3; i++) client.command(`REQ ${(await client.next()).id} 0 uncounted`)
  client.command(`REQ ${(await client.next()).id} 0`)
  await until('the messages are dead-lettered', () => deadLetterCount(nsqd) === 1)
})

void test('a selector or a dry run is honoured or refused, never ignored', async (t) => {
  const nsqd = await runNsqd(t)
  await deadLetterAll(nsqd, ['a', 'b', 'c'])
  const mail = 'topic=orders&channel=mail'
  const { id } = ((await getJson(nsqd, `/peek?${mail}`)) as Listed).messages[0]!
  const refused = [
    ...['drop', 'return'].flatMap((verb) => [
      [`/dead/${verb}?${BILLING}&limit=`, 'INVALID_ARG_LIMIT'],
      [`/dead/${verb}?${BILLING}&id=`, 'INVALID_ARG_ID'],
      [`/dead/${verb}?${BILLING}&where=`, 'INVALID_ARG_WHERE'],
      [`/dead/${verb}?${BILLING}&dry_run`, 'INVALID_ARG_DRY_RUN'],
      [`/dead/${verb}?${BILLING}&limt=1`, 'UNSUPPORTED_ARG'],
      [`/dead/${verb}?${BILLING}&limit=3&limit=1`, 'UNSUPPORTED_ARG'],
      [`/dead/${verb}?${BILLING}`, 'UNSUPPORTED_ARG', 'limit=1'],
      [`/dead/${verb}?${BILLING}`, 'UNSUPPORTED_ARG', '{"limit":1}'],
    ]),
    [`/topic/delete?${mail}`, 'UNSUPPORTED_ARG'],
    [`/topic/empty?${mail}`, 'UNSUPPORTED_ARG'],
    [`/channel/empty?${mail}&limit=1`, 'UNSUPPORTED_ARG'],
    [`/channel/empty?${mail}&dry=1`, 'UNSUPPORTED_ARG'],
    [`/channel/empty?${mail}&dy_run=true`, 'UNSUPPORTED_ARG'],
    [`/channel/delete?${mail}&dry-run=true`, 'UNSUPPORTED_ARG'],
    [`/channel/pause?${mail}&dry_run=true`, 'UNSUPPORTED_ARG'],
    [`/message/cancel?${mail}&id=${id}`, 'UNSUPPORTED_ARG'],
    [`/channel/seek?${mail}&to=end&dry_run=maybe`, 'INVALID_ARG_DRY_RUN'],
    [`/channel/seek?${mail}&to=end&keepUnread=true`, 'UNSUPPORTED_ARG'],
    [`/channel/seek?${mail}&to=channel:billing&keep_unread=true`, 'INVALID_ARG_KEEP_UNREAD'],
  ]
  for (const [target, code, body] of refused) {
    const response = await fetch(`http://${nsqd.httpAddress}${target}`, {
      method: 'POST',
      body: body ?? null,
    })
    assert.deepEqual(
      [response.status, JSON.parse(await response.text()).message],
      [400, code],
      target,
    )
  }
  const dryRuns = {
    [`/dead/drop?${BILLING}&limit=2`]: { dropped: 2, left: 1 },
    [`/dead/return?${BILLING}`]: { returned: 3, left: 0 },
    [`/message/cancel?topic=orders&id=${id}`]: { cancelled: ['mail'], late: ['billing'] },
    [`/channel/seek?${mail}&to=end`]: { from: null, time: null, messages: 0, skipped: 3 },
    [`/channel/empty?${mail}&request_id=7`]: { messages: 3 },
    [`/channel/delete?${mail}`]: { messages: 3 },
    '/topic/empty?topic=orders': { messages: 0 },
    '/topic/delete?topic=orders': { messages: 3 },
  }
  for (const [target, expected] of Object.entries(dryRuns)) {
    assert.deepEqual(await postJson(nsqd, `${target}&dry_run=Yes`), expected, target)
  }
  await post(nsqd, '/channel/create?topic=orders&channel=new&dry_run=true')
  assert.deepEqual([...nsqd.broker.find('orders')!.channels.keys()], ['billing', 'mail'])
  for (const target of [`/peek?${mail}`, `/dead/list?${BILLING}`]) {
    assert.equal(((await getJson(nsqd, target)) as Listed).messages.length, 3, target)
  }
})

void test('a failed message whose dead letter has no room is counted and returned', async (t) => {
  const space = { freeBytes: 500_000, totalBytes: 1_000_000 }
  t.mock.method(NodeFiles.prototype, 'space', () => space)
  const nsqd = await runNsqd(t, { diskReserve: 8_000 })
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('orders', 'billing', 1)
  const topic = nsqd.broker.find('orders')!
  topic.changeSettings({ max_attempts: 1 })
  await post(nsqd, '/pub?topic=orders', 'fails')
  space.freeBytes = 0
  nsqd.broker.reserve.check()
  const { id } = await client.next()
  client.command(`REQ ${id} 0`)
  const [channel] = topic.channels.values()
  await until('its dead letter is refused', () => channel!.own.admin.unstoredCount === 1)

  const listed = { messages: [], left: 0, unstored: 1 }
  assert.deepEqual(await getJson(nsqd, `/dead/list?${BILLING}`), listed)
  assert.deepEqual(await postJson(nsqd, `/dead/drop?${BILLING}`), { dropped: 0, left: 0 })
  for (const query of [`${BILLING}&dry_run=true`, BILLING]) {
    assert.deepEqual(await postJson(nsqd, `/dead/return?${query}`), { returned: 1, left: 0 })
  }
  const again = await client.next()
  assert.deepEqual([again.id, again.attempts], [id, 1])
})

void test('a return or drop whose checkpoint is denied answers with that error', async (t) => {
  const nsqd = await runNsqd(t)
  await deadLetterAll(nsqd, ['1', '2'])
  const { clock } = nsqd.broker
  const after = clock.after.bind(clock)
  t.mock.method(clock, 'after', (ms: number, run: () => void) => after(ms / 10, run))
  t.mock.method(NodeFiles.prototype, 'replaceInSteps', () => {
    throw Object.assign(new Error('EACCES: refused'), {
      code: 'EACCES',
      syscall: 'open',
      errno: -1,
    })
  })
  for (const verb of ['return', 'drop']) {
    const { status, body } = await call(
      nsqd.httpAddress,
      'POST',
      `/dead/${verb}?${BILLING}&limit=1`,
    )
    assert.match(`${status} ${body}`, /^503 .*NOT_SAVED.*EACCES/, verb)
  }
})
