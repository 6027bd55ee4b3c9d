// Single situations of a conversion. `simulation/growing/` has the faults.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { hasReached } from '../simulation/growing/steps.ts'
import { addOldNode } from '../retired/support.ts'
import { unmovedWorld, KEY_HEADER, QUEUE, World } from './world.ts'

for (const when of ['before', 'after']) {
  test(`a pause and an operator's value outlast a declaration on a new node ${when} the first joins`, async () => {
    const world = await World.held({ max_attempts: 3, max_run_time: '1h' })
    const { a, b } = world
    await world.must(a, `PUT /topic/settings?${QUEUE}`, { max_attempts: 9 })
    await world.must(a, `POST /channel/pause?${QUEUE}`)
    await world.add(a, 1, 2)
    const declare = () => world.declare(b, { max_attempts: 3, max_run_time: '1h' })
    await world.join(when === 'before' ? declare : undefined)
    await declare()
    await world.add(b, 3)
    assert.deepEqual(await world.receive(b), [])
    assert.equal((await world.grow()).state, 'done')
    await world.destroyFirst()
    await world.add(b, 1, 2, 3)
    const { paused, waiting } = await world.counts()
    assert.deepEqual([paused, waiting], [true, 3])
    const { settings } = await world.declare(b, { max_attempts: 4, max_run_time: '2h' })
    assert.deepEqual([settings['max_attempts'], settings['max_run_time']], [9, '2h'])
  })
}

test("an operator's removal outlasts a declaration on a new node before the first joins", async () => {
  const world = await World.held({ max_attempts: 3 })
  await world.must(world.a, `PUT /topic/settings?${QUEUE}`, { max_attempts: null })
  await world.join(() => world.declare(world.b, { max_attempts: 3 }))
  const { settings } = await world.must(world.b, `GET /topic/settings?${QUEUE}`)
  assert.equal(settings['max_attempts'], 0)
})

test("a repeat that a new node recognizes only at its write does not undo a schedule's deletion", async () => {
  const world = await World.held()
  const { a, b, c, cluster } = world
  const line = `PUT /channel/declare?${QUEUE}&queue=true`
  const declaration = { schedules: { nightly: { cron: '0 3 * * *', body: 'x' } } }
  const { incarnation } = await world.must(a, line, declaration)
  await world.must(a, 'POST /schedule/delete?name=nightly')
  await cluster.timeline.wait(a.stop())
  await world.resume(b, c)
  world.process(2).startSchedules()
  await cluster.timeline.pass(1_000)
  const { operations } = world.process(2).coordinator
  const change = operations.change.bind(operations)
  operations.change = async (...args) => {
    operations.change = change
    a.joinCluster(11)
    await a.start()
    return change(...args)
  }
  await world.must(b, `${line}&repeat=${incarnation}`, declaration)
  assert.equal((await world.send(b, 'GET /schedule?name=nightly')).status, 404)
})

test('the id of a finished job counts under a new node id, and after growing', async () => {
  const world = await World.held()
  await world.add(world.a, 1)
  await world.must(world.a, `POST /finish?token=${(await world.receive(world.a))[0]!.token}`)
  await world.join()
  await world.add(world.a, 1)
  assert.equal((await world.grow(6)).partitions, 6)
  await world.add(world.c, 1)
  assert.equal((await world.counts()).waiting, 0)
})

test('a lease from the single node is finished there after its partition has moved on', async () => {
  const world = await World.held()
  const { a, cluster } = world
  await world.add(a, 1)
  const [job] = await world.receive(a)
  await world.join()
  await world.grow()
  await cluster.timeline.wait(a.stop().then(() => a.start()))
  await cluster.timeline.pass(5_000)
  assert.equal((await world.counts()).in_flight, 1)
  await world.must(a, `POST /finish?token=${job!.token}`)
  const { waiting, in_flight: running } = await world.counts()
  assert.deepEqual([waiting, running], [0, 0])
})

/** Leaves a rate without a scope, as nsqd 0.7.0 stored it for a queue. */
function declareRatePerNode(world: World) {
  return world.must(world.a, `PUT /channel/declare?${QUEUE}`, { settings: { rate: '2/h' } })
}

for (const [scope, partitions] of [
  ['node', 1],
  ['node', 3],
  ['cluster', 1],
  ['cluster', 3],
] as const) {
  test(`a used quota stays used with a rate per ${scope} and ${partitions} partitions`, async () => {
    const world = await World.held(scope === 'cluster' ? { rate: '2/h' } : {})
    if (scope === 'node') await declareRatePerNode(world)
    await world.add(world.a, 1, 2, 3, 4)
    assert.equal((await world.receive(world.a)).length, 2)
    await world.join()
    await world.grow(partitions)
    await world.destroyFirst()
    assert.deepEqual(await world.receive(world.b), [])
  })
}

test('an ordered backlog keeps the queue at one partition, and beside an old node a second one is refused', async (t) => {
  const world = await World.held({ order_by: 'key' })
  await world.add(world.a, 1)
  await world.join()
  await world.add(world.b, 2)
  const upgrade = addOldNode(t, world.cluster)
  assert.match((await world.grow(6)).detail, /at most one log has a backlog/)
  upgrade()
  const { partitions, warnings } = await world.grow(6)
  assert.equal(partitions, 1)
  assert.match(warnings.join(), /keeps partitions=1/)
  assert.deepEqual((await world.declare(world.c, { order_by: 'key' })).warnings, [])
})

test('nodes with messages must agree, and a declaration then starts without partitions', async () => {
  const world = await World.held()
  const { a, b, c } = world
  await world.add(a, 1)
  await world.join()
  await world.add(b, 2)
  await world.must(b, `PUT /topic/settings?${QUEUE}`, { ttl: '1h' })
  await world.must(c, `POST /channel/pause?${QUEUE}`)
  const { problems } = await world.must(c, 'POST /topic/grow?topic=q&dry_run=true')
  assert.equal(problems.length, 1)
  assert.match(problems[0]!, /ttl of channel c is .*1h on 10\.0\.0\.2/)
  assert.equal((await world.grow()).status, 409)
  assert.match((await world.declare(c, { partitions: 2 })).warnings.join(), /not applied yet/)
  await world.must(b, `PUT /topic/settings?${QUEUE}&cluster=true`, { ttl: '1h' })
  await world.declare(c, { partitions: 2 })
  await world.cluster.timeline.pass(10_000)
  const { state, partitions } = await world.must(c, 'POST /topic/grow?topic=q&dry_run=true')
  assert.deepEqual([state, partitions], ['done', 2])
})

test('growing is refused without room in NATS, and while a node is down', async () => {
  const world = await World.held()
  await world.add(world.a, 1)
  await world.join()
  world.cluster.nats.space = { freeBytes: 10, isLow: false }
  assert.match((await world.grow()).detail, /needs 1 MiB, and NATS has 0 MiB free/)
  world.cluster.nats.space = undefined
  await world.cluster.timeline.wait(world.a.stop())
  await world.cluster.timeline.pass(15_000)
  assert.match((await world.grow()).detail, /10\.0\.0\.1:2 is down/)
  const { warnings } = await world.declare(world.b, { partitions: 2 })
  assert.match(warnings.join(), /not applied yet.*is down/)
  await world.must(world.b, 'PUT /channel/declare?topic=new&channel=c&queue=true')
  const { partitions } = await world.must(world.b, 'POST /topic/grow?topic=new&dry_run=true')
  assert.equal(partitions, 1)
})

test('a source that cannot be read stays, and goes on taking jobs', async (t) => {
  const world = await unmovedWorld()
  const scan = t.mock.method(world.first.broker.find('q')!.log, 'scanFrom', () => {
    throw Object.assign(new Error('EIO: i/o error, read'), {
      code: 'EIO',
      errno: -5,
      syscall: 'read',
    })
  })
  assert.match((await world.grow()).detail, /2 messages of q could not be read/)
  scan.mock.restore()
  await world.add(world.a, 3)
  assert.equal((await world.grow()).state, 'done')
  await world.destroyFirst()
  assert.equal((await world.counts()).waiting, 3)
})

test('a copy survives the purges that come due while it waits', async () => {
  const world = await World.held({ order_by: 'key' })
  await world.add(world.a, ...Array.from({ length: 60 }, (_, i) => i))
  await world.join()
  await world.receive(world.a)
  const options = { count: 2, maxPauseMs: 40_000, isDryRun: false }
  void world.first.coordinator.operations.grow('q' as TopicName, options)
  await world.cluster.timeline.pass(50_000)
  world.cluster.holdsMoves = false
  await world.destroyFirst()
  await world.cluster.timeline.pass(30_000)
  assert.equal((await world.grow()).partitions, 1)
  assert.equal((await world.counts()).waiting, 59)
  // The counts come from the checkpoint, so they include purged messages.
  assert.equal(await world.find(1), 200)
})

test('calls that arrive while the source is frozen wait, and act on the copy', async () => {
  const world = await World.held()
  const { a, b, c, cluster } = world
  await world.add(a, 1, 2)
  await world.join()
  void b.request('POST', '/topic/grow?topic=q')
  assert.ok(await cluster.timeline.until(() => hasReached(cluster, 'q', 'open'), 20_000, 0.5))
  const replies = await cluster.timeline.wait(
    Promise.all([
      a.request('POST', '/message/cancel?topic=q&publish_id=1'),
      c.request('POST', `/pub?topic=q&id=2&headers_json=${KEY_HEADER}`, '{}'),
    ]),
  )
  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 200],
  )
  assert.equal((await world.counts()).waiting, 1)
})

test('backlogs on two nodes do not prevent an order that they have never had', async () => {
  const world = await World.held()
  await world.add(world.a, 1)
  await world.join()
  await world.add(world.b, 2)
  await world.must(world.c, 'PUT /topic/settings?topic=q', { partitions: 3, order_by: 'key' })
  const { state, partitions } = await world.grow()
  assert.deepEqual([state, partitions, (await world.counts()).waiting], ['done', 3, 2])
})

test('a dry run names a source that can take no shard', async (t) => {
  const world = await unmovedWorld()
  t.mock.getter(world.first.coordinator.shards, 'isLeaving', () => true)
  const { problems } = await world.must(world.b, 'POST /topic/grow?topic=q&dry_run=true')
  assert.match(problems.join(), /10\.0\.0\.1:2: it cannot take a shard/)
})

test('a node that answers with an error is named, and no copy begins', async (t) => {
  const world = await unmovedWorld()
  t.mock.getter(world.process(3).broker.replicated, 'areClosed', () => true)
  const reserve = t.mock.method(world.first.coordinator.shards, 'reserve')
  assert.match((await world.grow()).detail, /10\.0\.0\.3:2 did not answer/)
  assert.match((await world.declare(world.b, { partitions: 2 })).warnings.join(), /10\.0\.0\.3/)
  assert.equal(reserve.mock.callCount(), 0)
})

test('after a stop, the emptied log still disowns the ids that have moved', async () => {
  const world = await unmovedWorld()
  await world.add(world.a, 3)
  const { streamName } = world.first.replication
  const moved = [...world.first.broker.find('q')!.own.idPrefixes]
  await world.grow()
  await world.stop(world.a)
  await world.resume(world.a)
  const { timesMoved, idPrefixes } = world.first.broker.find('q')!.own
  assert.equal(timesMoved, 1)
  assert.deepEqual(
    idPrefixes.filter((one) => moved.includes(one)),
    [],
  )
  assert.equal(world.first.replication.streamName, streamName)
  await world.destroyFirst()
  assert.equal((await world.counts()).waiting, 3)
})

test('the rate of an empty queue does not multiply with its partitions', async () => {
  const world = await World.held()
  await declareRatePerNode(world)
  await world.join()
  await world.grow(3)
  const scope = async () =>
    (await world.must(world.b, `GET /topic/settings?${QUEUE}`)).settings['rate_scope']
  assert.equal(await scope(), 'cluster')
  await world.set({ rate_scope: null })
  assert.equal(await scope(), 'cluster')
  await world.set({ rate_scope: 'node' })
  assert.equal(await scope(), 'node')
})

test('beside an old node, a dry run says that the waiting runs of a schedule are outside the order', async (t) => {
  const world = await unmovedWorld({ order_by: 'key' })
  addOldNode(t, world.cluster)
  const warnings = async (): Promise<string> =>
    (await world.must(world.b, 'POST /topic/grow?topic=q&dry_run=true')).warnings.join()
  assert.equal(await warnings(), '')
  for (const node of world.cluster.listening) node.startSchedules()
  await world.must(world.b, 'PUT /schedule?name=s&topic=q', { every: '2s', key: 'k', body: 'x' })
  await world.cluster.timeline.pass(15_000)
  assert.match(await warnings(), /q: its schedules have published/)
})

test('an older instance that reconnects after the join does not undo a newer declaration', async () => {
  const world = await World.held()
  const { incarnation } = await world.declare(world.a, { max_attempts: 2 })
  await world.declare(world.a, { max_attempts: 1 })
  await world.join()
  const line = `PUT /channel/declare?${QUEUE}&queue=true&repeat=${incarnation}`
  const { settings } = await world.must(world.b, line, { settings: { max_attempts: 2 } })
  assert.equal(settings['max_attempts'], 1)
})
