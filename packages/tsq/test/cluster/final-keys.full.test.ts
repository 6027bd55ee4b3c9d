// Several partitions make a topic's keys final, so the keys are checked first, and can be corrected with one partition.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { changingSettings } from '@tsq/admin/changes'

import { expectFailure, fileWith } from '../apply/support.ts'
import { NatsWorld } from '../matrix/nats-world.ts'

const KEYS = 'order_by=json:/customer dedupe_by=json:/id'

/** @param settings of the topic, which gets 20 invoices through its second node. */
async function withInvoices(t: TestContext, settings = 'partitions=1') {
  const world = await NatsWorld.start(t, 'replicated')
  await world.must('channel create orders billing')
  await world.must(`topic set orders ${settings}`)
  const invoices = Array.from({ length: 20 }, (_, id) => JSON.stringify({ customer: id % 7, id }))
  await world.http(world.nodes[1]!, 'POST', '/mpub?topic=orders', invoices.join('\n'))
  const admin = new Admin({
    nsqd: world.first.address,
    wholeCluster: true,
    requestTimeoutMs: 120_000,
  })
  t.after(() => admin[Symbol.dispose]())
  const shown = async (): Promise<unknown[]> => {
    const { settings: all } = (await admin.topicSettings('orders')).nodes[0]!
    return [all['partitions'], all['order_by']]
  }
  return { world, admin, shown }
}

test('every node refuses a field that no waiting message has, and names it', async (t) => {
  const { world, shown } = await withInvoices(t)
  for (const node of world.nodes) {
    const body = JSON.stringify({ partitions: 6, order_by: 'json:/custmer' })
    const response = await fetch(`http://${node.address}/topic/settings?topic=orders`, {
      method: 'PUT',
      body,
    })
    assert.equal(response.status, 400)
    assert.match(
      await response.text(),
      /order_by: json:\/custmer is missing from all 20 waiting .*did you mean json:\/customer/,
    )
  }
  const composite = 'topic set orders partitions=6 dedupe_by=json:/id,header:source'
  await expectFailure(world, composite, /dedupe_by: header:source is missing/)
  assert.deepEqual(await shown(), ['1', 'off'])

  const { code, text } = await world.run(`topic set orders partitions=6 ${KEYS}`)
  assert.equal(code, 0, text)
  assert.match(text, /order_by=json:\/customer, dedupe_by=json:\/id and dedupe_count become final/)
  assert.deepEqual(await shown(), ['6', 'json:/customer'])
})

test("a channel's earlier order is checked too, and only messages that wait count", async (t) => {
  const { world, shown } = await withInvoices(t)
  await world.must('channel set orders billing order_by=json:/account')
  await expectFailure(world, 'topic set orders partitions=2', /json:\/account is missing/)
  await world.must('channel empty orders billing')
  assert.match(
    (await world.run('topic set orders partitions=2')).text,
    /order_by=json:\/account, .* final/,
  )
  assert.deepEqual(await shown(), ['2', 'json:/account'])
})

test('one message with the field, or with the header that replaces it, is enough', async (t) => {
  const { world, shown } = await withInvoices(t, 'partitions=1 fair_by=key')
  await world.http(world.first, 'POST', '/pub?topic=orders&key=k', '{"serial":1}')
  await world.must('topic set orders partitions=2 order_by=json:/account dedupe_by=json:/serial')
  assert.deepEqual(await shown(), ['2', 'json:/account'])
})

test('a partition that cannot be asked causes a warning instead', async (t) => {
  const { world } = await withInvoices(t)
  const leads = ({ process }: (typeof world.nodes)[number]): boolean => process.coordinator.leads(0)
  const other = world.nodes.find((node) => !leads(node))!
  other.process.coordinator.routes.send = async () => ({
    reason: 'silent',
    mayHaveArrived: false,
    isGone: false,
  })
  const body = JSON.stringify({ partitions: 2, order_by: 'json:/custmer' })
  const { warnings } = await world.http<{ warnings: string[] }>(
    other,
    'PUT',
    '/topic/settings?topic=orders',
    body,
  )
  assert.match(
    warnings.join(),
    /json:\/custmer was not found .* 1 of 1 partitions were not searched/,
  )
})

test('a declaration with such a field keeps one partition, and can be corrected', async (t) => {
  const { admin, shown } = await withInvoices(t)
  const declare = (ids: string) =>
    admin.declare('orders', 'billing', { settings: { partitions: 3, dedupe_by: ids } })
  assert.match(
    (await declare('json:/di')).warnings.join(),
    /partitions is not applied: .*json:\/di/,
  )
  assert.deepEqual(await shown(), ['1', 'off'])
  const { settings } = await declare('json:/id')
  assert.deepEqual([settings['partitions'], settings['dedupe_by']], ['3', 'json:/id'])
})

test('the preview says what becomes final, but not for one partition', async (t) => {
  const { admin } = await withInvoices(t, `partitions=1 ${KEYS}`)
  const preview = (change: Record<string, string>) =>
    changingSettings(admin, { topic: 'orders' }, change).preview()
  const { final, summary, notes } = await preview({ partitions: '4' })
  assert.equal(final, true)
  assert.match(summary, /With 4 partitions, order_by=json:\/customer, dedupe_by=json:\/id .* final/)
  assert.match(notes.join(), /Publishes pause/)
  assert.equal((await preview({ partitions: '1', order_by: 'key' })).final, undefined)
})

test('a topology file sets, fixes and corrects the keys', async (t) => {
  const { world, shown } = await withInvoices(t)
  const apply = (lines: string): string =>
    `apply ${fileWith(t, `[topics.orders]\n${lines}\n[topics.orders.channels.billing]`)}`
  await world.must(apply('order_by = "json:/custmer"'))
  assert.deepEqual(await shown(), ['1', 'json:/custmer'])
  await expectFailure(
    world,
    apply('partitions = 3\norder_by = "json:/custmer"'),
    /custmer is missing/,
  )
  await world.must(`${apply('partitions = 0')} --reset`)
  await world.must(`${apply('')} --reset --dry-run`)

  const { code, text } = await world.run(apply('partitions = 3\norder_by = "json:/id"'))
  assert.equal(code, 0, text)
  assert.match(text, /With 3 partitions, order_by=json:\/id/)
  await expectFailure(world, apply('order_by = "json:/customer"'), /partitions = 1 first/)
  await world.must(apply('partitions = 1\norder_by = "json:/customer"'))
  assert.deepEqual(await shown(), ['1', 'json:/customer'])
})
