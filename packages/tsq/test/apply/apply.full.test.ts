import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { Producer } from '@tsq/client'
import { TempFolder } from '@tsq/testing'

import { applyAtStart } from '../../src/apply/apply.ts'
import { NatsWorld } from '../matrix/nats-world.ts'
import { readTopology } from '../../src/apply/topology.ts'
import { openBroker } from '../../src/open-broker.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { MODES } from '../matrix/world.ts'
import { depths, expectFailure, fileWith, publish, start } from './support.ts'

const SHOP = `
[topics.shop]
retain_for = "7d"
order_by = "json:/order"
partitions = 2
[topics.shop.channels.billing]
max_attempts = 5
[topics.shop.channels.mail]
[topics."shop.eu"]
[schedules.yearly]
topic = "shop.eu"
cron = "0 2 1 JUL *"
body = { kind = "report" }
`

for (const mode of MODES) {
  const shop = mode === 'replicated' ? SHOP.replace('partitions = 2', '') : SHOP

  test(`${mode}: a file is applied once, drift shows, and an export rebuilds it`, async (t) => {
    const world = await start(t, mode)
    const file = fileWith(t, shop)
    await expectFailure(
      world,
      `apply --dry-run ${file}`,
      /\+ channel shop\/mail[^]*5 changes to make/,
    )
    assert.equal((await world.must('export')).trim(), '')
    await world.must(`apply ${file}`)
    await publish(world)
    assert.match(await world.must(`apply --dry-run --strict ${file}`), /^no changes$/m)

    await world.must('channel set shop billing max_attempts=2')
    await world.must('channel create shop other')
    await expectFailure(world, `apply --dry-run ${file}`, /max_attempts: 2 -> 5/)
    assert.match(await world.must(`apply ${file}`), /shop\/other is not in the file/)
    await world.must(`apply --dry-run ${file}`)
    await expectFailure(world, `apply --dry-run --strict ${file}`, /1 not in the file/)
    await world.must('channel set shop mail rate=1')
    await expectFailure(world, `apply --dry-run ${file}`, /tsq channel unset shop mail rate/)

    const late = ['late', 'other'].map(
      (name) => `[topics.shop.channels.${name}]\nfrom = "beginning"\n`,
    )
    await world.must(`apply ${fileWith(t, late.join(''))}`)
    assert.deepEqual(await depths(world), { billing: 4, mail: 4, other: 0, late: 4 })

    const { out } = await world.run('export')
    assert.equal(out.includes('partitions = 2'), mode === 'partitioned')
    await world.must(`apply --dry-run --strict ${fileWith(t, out)}`)
    const second = await start(t, mode)
    await second.must(`apply ${fileWith(t, out)}`)
    assert.equal((await second.run('export')).out, out)
  })

  test(`${mode}: all channels get the messages that came before the file`, async (t) => {
    const world = await start(t, mode)
    await publish(world)
    const apply = `apply ${fileWith(t, shop)}`
    await world.must(apply)
    assert.deepEqual(await depths(world), { billing: 4, mail: 4 })
    for (const name of ['billing', 'mail']) await world.must(`channel empty shop ${name}`)
    await world.must(apply)
  })

  test(`${mode}: a declaration starts its channel in the past, once`, async (t) => {
    const world = await start(t, mode)
    const nsqd = world.nodes.map(({ address }) => address).slice(0, mode === 'partitioned' ? 1 : 2)
    using admin = new Admin({ nsqd, wholeCluster: true })
    await admin.declare('new', 'c', { from: '7d' })
    await world.must(`apply ${fileWith(t, shop)}`)
    await publish(world)
    const declare = (settings = {}) => admin.declare('shop', 'fraud', { settings, from: '7d' })
    await assert.rejects(declare({ rat: 1 }), /did you mean rate/)
    assert.deepEqual(await depths(world), { billing: 4, mail: 4 })
    await Promise.all([declare(), declare(), declare()])
    assert.equal((await depths(world))['fraud'], 4)
    await world.must('channel empty shop fraud')
    await declare({ rate: 5 })
    assert.equal((await depths(world))['fraud'], 0)
    await admin.declare('shop', 'few', { from: '7d', settings: { filter: 'json:/type in a' } })
    assert.equal((await depths(world))['few'], 1)
    assert.match(await world.must('export'), /^# rate = 5 # declared/m)
  })
}

test('what the cluster would refuse, or what discards messages, changes nothing', async (t) => {
  const world = await start(t, 'partitioned')
  await world.must(`apply ${fileWith(t, SHOP)}`)
  await world.http(world.first, 'POST', '/mpub?topic=early', 'x\ny')
  await publish(world)
  for (const name of ['billing', 'mail']) await world.must(`channel empty shop ${name}`)
  const before = await world.must('export')
  const refusals: Record<string, RegExp> = {
    '[topics.shop]\norder_by = "key"': /order_by cannot change/,
    '[topics.shop]\npartitions = 0': /partitions cannot change/,
    '[topics.shop]\nretain_for = 0': /retain_for=0 discards 4 retained messages.*--yes/,
    '[topics.shop.channels.c]\norder_by = "key"': /its topic has several partitions and order_by/,
    '[topics.shop.channels.c]\nfrom = "channel:none"': /no such channel/,
    '[topics.early]\nttl = "10ms"': /ttl=10ms discards 2 unfinished messages/,
    '[topics.early]\nmax_depth = 1\nwhen_full = "drop_oldest"': /drop_oldest discards 1 waiting/,
    '[schedules.s]\ntopic = "t"\ncron = "@daily"\nzone = "BST"\nbody = "x"': /abbreviation/,
    '[topics.early.channels.c]\nfilter = "name in a"': /no filter matches.*--yes/,
    '[topics.early.channels.c]\nfrom = "end"': /skips 2 messages.*--yes/,
    '[schedules.yearly]\ntopic = "shop"\nevery = "1h"\nbody = "x"': /it publishes to shop.eu/,
  }
  for (const [text, message] of Object.entries(refusals))
    await expectFailure(world, `apply ${fileWith(t, `[topics.first]\n${text}`)}`, message)
  const misspelled = fileWith(t, '[schedules.s]\ntopic = "Shop"\nevery = "1h"\nbody = "x"')
  await expectFailure(world, `apply --dry-run ${misspelled}`, /Shop, which is neither/)
  assert.equal(await world.must('export'), before)
  await world.must(`apply --yes ${fileWith(t, '[topics.shop]\nretain_for = "1h"\npartitions = 3')}`)
})

test('a node that does not answer is not taken for one without drift', async (t) => {
  const world = await PlainWorld.start(t)
  const file = fileWith(t, SHOP)
  await world.must(`apply ${file}`)
  await world.stop(world.first)
  const all = `--nsqd-http-address=${world.nodes.map(({ address }) => address).join()}`
  for (const flag of [all, ''])
    await expectFailure(world, `apply --dry-run ${file} ${flag}`, new RegExp(world.first.address))
})

test('openBroker applies the file, and releases its folder if a limit refuses it', async (t) => {
  using folder = new TempFolder('apply')
  const topology = fileWith(t, `${SHOP}[topics.slow]\nretry = "1s..1h"`)
  const dataPath = folder.path
  await assert.rejects(
    openBroker({ dataPath, topology, maxReqTimeoutMs: 1_000 }),
    /nothing was changed[^]*retry/,
  )
  await using broker = await openBroker({ dataPath, topology })
  using admin = new Admin({ nsqd: broker })
  assert.deepEqual((await admin.channelSettings('shop', 'billing')).nodes[0]!.own, {
    max_attempts: '5',
  })
  assert.equal((await admin.schedule('yearly')).body, '{"kind":"report"}')
})

test('a filter needs consent to skip waiting messages, except on a new channel', async (t) => {
  const world = await start(t, 'partitioned')
  await world.must(`apply ${fileWith(t, SHOP)}`)
  await publish(world)
  const filtering = (channel: string) =>
    `apply ${fileWith(t, `[topics.shop.channels.${channel}]\nfilter = "json:/type = a"\nfrom = "7d"`)}`
  await expectFailure(world, filtering('mail'), /skips 3 of 4 unfinished messages.*--yes/)
  await world.must(`${filtering('mail')} --yes`)
  await world.must('topic set shop protected=yes')
  await expectFailure(world, `${filtering('billing')} --yes`, /is protected; nothing was changed/)
  await world.must(filtering('late'))
  await world.must(`${filtering('late')} --dry-run`)
  assert.deepEqual(await depths(world), { billing: 4, mail: 1, late: 1 })
})

test("a channel loses nothing to a topic's limit from which the file exempts it", async (t) => {
  const world = await start(t, 'partitioned')
  await world.must(`apply ${fileWith(t, SHOP)}`)
  await publish(world)
  const exempt = ['billing', 'late'].map(
    (name) => `[topics.shop.channels.${name}]\nttl = "off"\nfrom = "7d"\n`,
  )
  await world.must(`apply --yes ${fileWith(t, `[topics.shop]\nttl = "10ms"\n${exempt.join('')}`)}`)
  assert.deepEqual(await depths(world), { billing: 4, mail: 0, late: 4 })
})

test('openBroker leaves out only what would discard messages', async (t) => {
  using folder = new TempFolder('apply')
  const open = (text: string) => openBroker({ dataPath: folder.path, topology: fileWith(t, text) })
  {
    await using nsqd = await open(SHOP)
    await using producer = new Producer({ nsqd })
    await producer.publishJson('shop', { order: 1, type: 'b' })
    await producer.publishJson('shop', { order: 2, type: 'b' })
  }
  const warn = t.mock.method(process, 'emitWarning', () => {})
  await using nsqd = await open(
    SHOP.replace('retain_for = "7d"', 'max_depth = 1\nwhen_full = "drop_oldest"').replace(
      'max_attempts = 5',
      'max_attempts = 4\nfilter = "json:/type in a"',
    ),
  )
  using admin = new Admin({ nsqd })
  const { own, channels } = (await admin.topicSettings('shop')).nodes[0]!
  assert.deepEqual([own['max_depth'], channels['billing']], [undefined, { max_attempts: '4' }])
  assert.match(
    warn.mock.calls.map((call) => String(call.arguments[0])).join(),
    /max_depth or when_full is not applied.*filter is not applied/,
  )
})

for (const isAtStart of [false, true]) {
  test(`further partitions keep the order of a backlog${isAtStart ? ', at a start' : ''}`, async (t) => {
    const world = await start(t, 'replicated')
    const before =
      '[topics.shop]\npartitions = 0\norder_by = "json:/order"\n[topics.shop.channels.c]'
    const after = before.replace('partitions = 0', 'partitions = 2')
    await world.must(`apply ${fileWith(t, before)}`)
    for (let order = 0; order < 4; order++)
      await world.http(world.nodes[0]!, 'POST', '/pub?topic=shop', JSON.stringify({ order }))
    const file = fileWith(t, after)
    await expectFailure(
      world,
      `apply --dry-run ${file}`,
      /will fail: channel c has ordered messages/,
    )
    const refusal = /partitions is unchanged: channel c .*no consumer/
    if (isAtStart) {
      const options = { nsqd: world.nodes[0]!.address, wholeCluster: true }
      assert.match((await applyAtStart(options, readTopology(file))).join(), refusal)
    } else {
      await expectFailure(world, `apply --max-pause=1s ${file}`, refusal)
    }
    assert.doesNotMatch(await world.must('export'), /partitions/)
    assert.deepEqual(await depths(world), { c: 4 })
    await world.must('channel empty shop c')
    await world.must(`apply ${file}`)
    await world.must(`apply --dry-run ${file}`)
  })
}

test('during an upgrade, a count of partitions waits for an ordered backlog', async (t) => {
  const world = await NatsWorld.start(t, 'replicated', true)
  await world.must('channel create shop c')
  await world.must('topic set shop order_by=json:/order')
  await world.http(world.first, 'POST', '/pub?topic=shop', '{"order":1}')
  const file = fileWith(t, '[topics.shop]\npartitions = 2\norder_by = "json:/order"\n')
  await expectFailure(
    world,
    `apply ${file}`,
    /partitions is unchanged: new messages could overtake/,
  )
})

test('publishes are not paused for a change of partitions that cannot succeed', async (t) => {
  const world = await start(t, 'partitioned')
  await world.must(`apply ${fileWith(t, SHOP)}`)
  const file = fileWith(t, SHOP.replace('partitions = 2', 'partitions = 3'))
  await expectFailure(world, `apply --dry-run ${file}`, /pauses publishes/)
  await publish(world)
  await expectFailure(
    world,
    `apply ${file}`,
    /partitions is unchanged: channel billing.*no consumer/,
  )
  for (const name of ['billing', 'mail']) await world.must(`channel empty shop ${name}`)
  const late = `apply --dry-run ${fileWith(t, '[topics.shop.channels.late]\nfrom = "7d"')}`
  assert.doesNotMatch((await world.run(late)).text, /overtake/)
  await world.must(`apply ${file}`)
  await expectFailure(world, late, /may overtake earlier ones/)
  await expectFailure(world, late.replace('--dry-run ', ''), /out of order, unlike from=.*--yes/)
})

test('a lower keep_finished needs consent if it discards records', async (t) => {
  const world = await PlainWorld.start(t)
  const keeping = (value: string) =>
    `apply ${fileWith(t, `[topics.shop.channels.c]\nkeep_finished = "${value}"`)}`
  await world.must(keeping('7d'))
  await world.must(keeping('2d,100'))
  await publish(world)
  using admin = new Admin({ nsqd: world.first.address })
  for (const { id } of (await admin.listMessages('shop', 'c')).messages)
    await admin.cancel('shop', id)
  await world.must(keeping('1d,50'))
  await expectFailure(world, keeping('3d,1'), /discards 1 record/)
  await world.must(keeping('3d'))
})

test('openBroker adds what a new filter matches, while it keeps what the old one has', async (t) => {
  using folder = new TempFolder('apply')
  t.mock.method(process, 'emitWarning', () => {})
  for (const [index, type] of ['a', 'b'].entries()) {
    const topology = fileWith(t, `[topics.shop.channels.c]\nfilter = "json:/type in ${type}"`)
    await using nsqd = await openBroker({ dataPath: folder.path, topology })
    await using producer = new Producer({ nsqd })
    using admin = new Admin({ nsqd })
    for (const one of [type, 'other']) await producer.publishJson('shop', { type: one })
    assert.equal((await admin.countMessages('shop', 'c')).waiting, index + 1)
  }
})

test('openBroker refuses an order that partitions would not allow', async (t) => {
  const topology = fileWith(t, `${SHOP}[topics.shop.channels.c]\norder_by = "key"`)
  await assert.rejects(openBroker({ inMemory: true, topology }), /its topic has several partitions/)
})
