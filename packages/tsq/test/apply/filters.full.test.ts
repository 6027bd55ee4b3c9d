import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { Producer } from '@tsq/client'
import { hashPassword } from '@tsq/daemon'
import { until } from '@tsq/testing'

import { carryOut, prepare } from '../../src/apply/apply.ts'
import { RunningCluster } from '../../src/apply/running.ts'
import { readTopology } from '../../src/apply/topology.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { MODES } from '../matrix/world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'
import { depths, expectFailure, fileWith, publish, start } from './support.ts'

const ONLY_A = 'json:/type in a'

function channel(name: string, types: string, more = ''): string {
  return `[topics.shop.channels.${name}]\nfilter = "json:/type in ${types}"\n${more}\n`
}

for (const mode of MODES) {
  const partitions = mode === 'partitioned' ? ' partitions=1' : ''

  test(`${mode}: a new channel is never without its filter`, async (t) => {
    const world = await start(t, mode)
    await world.must(`topic set shop retain_for=1d max_depth=2 protected=yes${partitions}`)
    await world.must(`apply ${fileWith(t, channel('none', 'z'))}`)
    await publish(world)
    // The whole history exceeds max_depth.
    const apply = `apply ${fileWith(t, channel('applied', 'a', 'from = "1h"'))}`
    assert.match(await world.must(apply), /history begins at \d{4}-/)
    assert.doesNotMatch(await world.must(apply), /no effect/)
    await expectFailure(
      world,
      `apply ${fileWith(t, channel('all', 'a,b', 'from = "1h"'))}`,
      /would have/,
    )
    using admin = new Admin({ nsqd: world.nodes.map(({ address }) => address), wholeCluster: true })
    const settings = { filter: ONLY_A, max_delay: '2h' }
    assert.deepEqual(
      (await admin.declare('shop', 'declared', { from: '1h', settings })).warnings,
      [],
    )
    await world.add()
    await world.http(world.nodes[2]!, 'POST', '/pub?topic=shop', '{"type":"b"}')
    assert.deepEqual(await depths(world), { none: 0, applied: 1, declared: 1 })

    await world.must('channel create shop early')
    for (const node of mode === 'without NATS' ? world.nodes.slice() : []) {
      await world.stop(node)
      await world.restart(node)
    }
    const late = `apply ${fileWith(t, channel('early', 'a', 'from = "1h"'))}`
    assert.match(await world.must(late), /no effect.*seek shop early 1h/)
    await world.must('channel seek shop early 1h')
    assert.doesNotMatch(await world.must(late), /no effect/)
  })

  test(`${mode}: an interrupted run costs no channel its backlog or protection`, async (t) => {
    const world = await start(t, mode)
    await world.must(`topic set shop protected=yes${partitions}`)
    await publish(world)
    const file = fileWith(
      t,
      channel('a', 'a') + channel('b', 'b') + channel('c', 'b', 'from = "1h"'),
    )
    using admin = new Admin({
      nsqd: world.nodes.map(({ address }) => address),
      wholeCluster: true,
      allowPartial: true,
    })
    const cluster = new RunningCluster(admin)
    const plan = await prepare(cluster, readTopology(file))
    const create = admin.createChannel.bind(admin)
    admin.createChannel = async (...call) => {
      const result = await create(...call)
      if (call[2]?.dryRun !== true) throw new Error('interrupted')
      return result
    }
    await assert.rejects(carryOut(cluster, plan), /interrupted/)
    await world.must(`apply ${file}`)
    assert.deepEqual(await depths(world), { a: 1, b: 3, c: 3 })
    await expectFailure(world, 'channel empty shop a', /protected/)
  })

  test(`${mode}: a new topic has its channels and filters at once`, async (t) => {
    const world = await start(t, mode)
    const file = fileWith(
      t,
      `[topics.shop]\n${partitions}\n${channel('a', 'a')}${channel('b', 'b')}`,
    )
    using admin = new Admin({
      nsqd: world.nodes.map(({ address }) => address),
      wholeCluster: true,
      allowPartial: true,
    })
    const cluster = new RunningCluster(admin)
    const plan = await prepare(cluster, readTopology(file))
    const set = admin.setTopicSettings.bind(admin)
    admin.setTopicSettings = async (...call) => {
      await set(...call)
      throw new Error('interrupted')
    }
    await assert.rejects(carryOut(cluster, plan), /interrupted/)
    await publish(world)
    assert.deepEqual(await depths(world), { a: 1, b: 3 })
    assert.doesNotMatch(await world.must('status --all'), /differ|keeping the settings/)
  })

  test(`${mode}: a full channel refuses a whole batch, if it wants one of its messages`, async (t) => {
    const world = await start(t, mode)
    await world.must(`topic set shop retain_for=1d${partitions}`)
    await world.must(`apply ${fileWith(t, channel('a', 'a', 'max_depth = 1') + channel('b', 'b'))}`)
    const post = async (types: string[], headers = {}): Promise<number> => {
      const body = types.map((type) => JSON.stringify({ type })).join('\n')
      const url = `http://${world.first.address}/mpub?topic=shop`
      return (await fetch(url, { method: 'POST', body, headers })).status
    }
    assert.equal(await post(['a']), 200)
    for (const headers of [{}, { 'X-NSQEXT-region': 'eu' }]) {
      assert.equal(await post(['b', 'a'], headers), 503)
      assert.equal(await post(['b', 'b'], headers), 200)
    }
    assert.deepEqual(await depths(world), { a: 1, b: 4 })
  })
}

test('a full channel also refuses a whole MPUB_EXT', async (t) => {
  const { httpAddress, tcpAddress } = await startNsqd(t)
  using admin = new Admin({ nsqd: httpAddress })
  await admin.createChannel('shop', 'a', {
    settings: { filter: ONLY_A, max_depth: 1 },
    together: { all: {} },
  })
  await using producer = new Producer({ nsqd: tcpAddress })
  const send = (...types: string[]) =>
    producer.publishMany(
      'shop',
      types.map((type) => JSON.stringify({ type })),
      { headers: { region: 'eu' } },
    )
  await send('a')
  await send('b', 'b')
  await assert.rejects(send('b', 'a'), /is full/)
  assert.equal((await admin.countMessages('shop', 'all')).waiting, 3)
})

test('a filter is not widened while a node without replication is away', async (t) => {
  const world = await PlainWorld.start(t)
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress })
  using direct = new Admin({ nsqd: world.nodes.map(({ address }) => address), allowPartial: true })
  const declare = (filter: string) => admin.declare('shop', 'c', { settings: { filter } })
  await declare(ONLY_A)
  await world.settle()
  await world.stop(world.first)
  const refused = /nothing was changed.*wider filter/
  await assert.rejects(declare(`${ONLY_A},b`), refused)
  await assert.rejects(direct.setChannelSettings('shop', 'c', { filter: 'off' }), refused)
  await expectFailure(world, 'channel unset shop c filter', refused)
  await expectFailure(
    world,
    `apply --yes ${fileWith(t, channel('c', 'b'))}`,
    new RegExp(world.first.address),
  )
  assert.equal((await declare(ONLY_A)).settings['filter'], ONLY_A)
  await world.restart(world.first)
  await declare(`${ONLY_A},b`)
  await publish(world)
  assert.deepEqual(await depths(world), { c: 4 })
})

test('creating channels with settings needs the permissions for both', async (t) => {
  const password_hash = await hashPassword('a long password')
  const own = { topic: 'shop', channels: ['own.*'], permissions: ['subscribe'] }
  const users = [
    {
      name: 'reader',
      password_hash,
      authorizations: [own, { topic: 'shop', permissions: ['publish_only'] }],
    },
    {
      name: 'app',
      password_hash,
      authorizations: [own, { topic: 'shop', permissions: ['declare'] }],
    },
  ]
  const { httpAddress } = await startNsqd(t, undefined, { users, httpAuth: true })
  using app = new Admin({ nsqd: httpAddress, authSecret: 'app:a long password' })
  using reader = new Admin({ nsqd: httpAddress, authSecret: 'reader:a long password' })
  const settings = { filter: ONLY_A }
  await app.createChannel('shop', 'own1', { settings })
  await assert.rejects(
    app.createChannel('shop', 'own2', { together: { other: {} } }),
    /subscribe_only/,
  )
  await assert.rejects(reader.createChannel('shop', 'own3', { settings }), /declare/)
  assert.deepEqual(
    (await app.listTopics()).topics[0]!.channels.map(({ name }) => name),
    ['own1'],
  )

  const apply = (user: string, text: string, ...flags: string[]) =>
    tsq(
      'apply',
      fileWith(t, `[topics.shop]\npartitions = 2\n${text}`),
      `--nsqd-http-address=${httpAddress}`,
      `--nsqd-secret-file=${fileWith(t, `${user}:a long password`)}`,
      ...flags,
    )
  assert.equal((await apply('reader', channel('own1', 'a'), '--dry-run')).code, 0)
  assert.match(
    (await apply('reader', channel('own1', 'b'), '--dry-run')).out,
    /in a -> [^]*not checked/,
  )
  assert.match(
    (await apply('app', channel('other', 'a'))).err,
    /nothing was changed[^]*subscribe_only/,
  )
})

test('a node that joins copies the filters, and a repeated apply gives them to one that lacks them', async (t) => {
  const world = await PlainWorld.start(t)
  const apply = `apply ${fileWith(t, channel('c', 'a'))}`
  await world.must(apply)
  await world.add()
  const joined = world.nodes[2]!
  const filters = () => joined.nsqd.broker.find('shop')?.settings.view().channels
  await until('the node has copied the topic', () => filters() !== undefined)
  assert.deepEqual(filters(), { c: { filter: ONLY_A } })
  await world.http(joined, 'POST', '/topic/delete?topic=shop')
  await world.settle()
  assert.match(await world.must(apply), /not every node has it/)
  assert.deepEqual(filters(), { c: { filter: ONLY_A } })
  assert.doesNotMatch(await world.must(apply), /not every node/)
})

test('status warns of a filter that differs between nodes', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must(`apply ${fileWith(t, channel('c', 'a'))}`)
  await world.http(world.first, 'PUT', '/topic/settings?topic=shop&channel=c', '{"filter":"off"}')
  assert.match((await world.run('status')).text, /warning: topic shop has different settings/)
})

test('a restore is not taken for a change of partitions', async (t) => {
  const world = await start(t, 'partitioned')
  await world.must('topic set shop partitions=2 order_by=json:/order retain_for=1d')
  await world.must('channel create shop all')
  await publish(world)
  await world.backUpAndRestore()
  await world.must(`apply ${fileWith(t, channel('c', 'b', 'from = "1d"'))}`)
  assert.deepEqual(await depths(world), { all: 4, c: 3 })
})

test('a type that moves between channels reaches one of them at every step', async (t) => {
  const world = await PlainWorld.start(t)
  const fileOf = (...types: string[]) =>
    fileWith(t, types.map((one, i) => channel(`c${i}`, one)).join(''))
  await world.must(`apply ${fileOf('a,b', 'c', 'd', 'e')}`)
  using admin = new Admin({ nsqd: world.first.address, allowPartial: true })
  const set = admin.setChannelSettings.bind(admin)
  admin.setChannelSettings = async (...call) => {
    const result = await set(...call)
    const { channels } = (await admin.topicSettings('shop')).nodes[0]!
    const types = Object.values(channels).flatMap((one) =>
      one['filter']!.split(' in ')[1]!.split(','),
    )
    assert.equal(new Set(types).size, 5)
    return result
  }
  const cluster = new RunningCluster(admin)
  await carryOut(cluster, await prepare(cluster, readTopology(fileOf('a', 'd', 'c', 'e,b'))))
})

test('channels get the messages of a topic that appears after the plan', async (t) => {
  const world = await PlainWorld.start(t)
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress, allowPartial: true })
  const cluster = new RunningCluster(admin)
  const file = fileWith(
    t,
    `[topics.shop]\nretain_for = "1d"\n${channel('a', 'a')}${channel('b', 'b')}`,
  )
  const plan = await prepare(cluster, readTopology(file))
  await world.must('channel create shop a')
  await publish(world)
  // Nobody has been asked about the messages that the filter would skip.
  await assert.rejects(carryOut(cluster, plan), /channel shop\/a: .*WOULD_DISCARD/)
  assert.match([...cluster.warnings].join(), /created meanwhile/)
  await world.must(`apply --yes ${file}`)
  assert.deepEqual(await depths(world), { a: 1, b: 3 })
})

test('apply fails while a node cannot save its settings', async (t) => {
  const world = await PlainWorld.start(t)
  const apply = `apply ${fileWith(t, channel('c', 'a'))}`
  await world.must(apply)
  world.first.nsqd.broker.find('shop')!.own.saver.settingsError = new Error('ENOSPC')
  await expectFailure(world, apply, /not saved/)
})

test('a topic whose messages move into partitions gets its channels too', async (t) => {
  const world = await start(t, 'replicated')
  await publish(world)
  using admin = new Admin({ nsqd: world.nodes.map(({ address }) => address), wholeCluster: true })
  await admin.setTopicSettings(
    'shop',
    { partitions: 2 },
    { channels: { a: { filter: ONLY_A }, all: {} } },
  )
  assert.deepEqual(await depths(world), { a: 1, all: 4 })
})
