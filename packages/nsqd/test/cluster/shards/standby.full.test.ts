// A standby makes a change of leader independent of the backlog, and changes nothing else, whatever happens to it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { noSpace, readOnly, tooManyOpenFiles } from '@tsq/broker/testing'

import { assertWithin, FAILOVER_OF_KILLED, HANDOVER } from '../faults/documented.ts'
import { standbySegments } from '../simulation/actions/standbys.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { COPIES } from '../simulation/rollback/tools.ts'
import { clusterWith, type Delivery, idsOf, leaderOf, publishTo, subscribe } from '../support.ts'

const padding = 'x'.repeat(1_000)
const finish = ({ respond }: Delivery) => respond('FIN')
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const notesOf = ({ notes }: SimulatedNode) => notes.join('\n')

const standbyIn = ({ listening }: SimulatedCluster) =>
  listening.find(({ coordinator }) => coordinator.shards.standbys?.some((one) => one.hasCaughtUp))

/** One partition whose standby has read a backlog of 20 messages. */
async function withStandby(values = {}, flags = {}) {
  const cluster = await clusterWith(
    { partitions: 1, ...values },
    { replicateStandby: true, ...flags },
  )
  const { timeline } = cluster
  const leader = leaderOf(cluster)!
  const publish = async (ids: number[], node = leader, key = 0) => {
    for (const id of ids) assert.ok(await publishTo(cluster, node, { id, key, padding }))
  }
  await publish(range(0, 20))
  await timeline.pass(3_000)
  const standby = standbyIn(cluster)!
  const third = cluster.listening.find((node) => node !== leader && node !== standby)!
  const isReplaced = () => ![undefined, leader].includes(leaderOf(cluster))
  /** Resolves to the time until another node takes publishes. */
  const untilReplaced = async () => {
    const startMs = timeline.now
    assert.ok(await timeline.until(isReplaced, 60_000, 10))
    return timeline.now - startMs
  }
  const drain = async () => {
    const deliveries = subscribe(cluster, finish)
    await timeline.pass(8_000)
    assert.deepEqual(cluster.history.violations, [])
    return idsOf(deliveries)
  }
  return { cluster, timeline, leader, standby, third, publish, untilReplaced, drain }
}

test('the standby takes over from a killed leader without reading the backlog, and knows every id', async () => {
  const { cluster, leader, standby, publish, untilReplaced, drain } = await withStandby()
  await publish([20])
  standby.link.readBytes = 0
  leader.kill()
  assertWithin('the failover', await untilReplaced(), FAILOVER_OF_KILLED)
  assert.equal(leaderOf(cluster), standby)
  assert.ok(standby.link.readBytes < 3 * padding.length)
  assert.equal(standby.coordinator.shards.led.get(0)!.localCopy.preparedIds.size, 1)
  await publish([0, 19, 20, 21], standby)
  assert.deepEqual(await drain(), range(0, 22))
})

test('a shutdown hands over to the standby, which adds the ids of the last records', async () => {
  const { cluster, leader, standby, third, publish, untilReplaced, drain } = await withStandby()
  standby.link.readBytes = 0
  const led = leader.coordinator.shards.led.get(0)!
  const release = led.release.bind(led)
  led.release = () => {
    // After the last read-ahead.
    void publishTo(cluster, leader, { id: 20, key: 0 })
    return new Promise((resolve) => leader.clock.after(10, () => resolve(release())))
  }
  void leader.stop()
  assertWithin('the handover', await untilReplaced(), HANDOVER)
  assert.equal(leaderOf(cluster), standby)
  assert.ok(standby.link.readBytes < 3 * padding.length)
  await publish([0, 20, 21], third)
  assert.deepEqual(await drain(), range(0, 22))
})

test('a shutdown takes publishes until a lagging standby has caught up', async () => {
  const { cluster, timeline, leader, standby, third, publish, untilReplaced } = await withStandby()
  standby.link.readDelayMs = 1_100
  await publish([20])
  void leader.stop()
  for (const id of range(21, 37)) {
    const startMs = timeline.now
    await publish([id], third)
    assertWithin('a publish', timeline.now - startMs, HANDOVER)
    await timeline.pass(startMs + 1_000 - timeline.now)
  }
  assert.equal(leaderOf(cluster), leader)
  standby.link.readDelayMs = 0
  await untilReplaced()
  assert.equal(leaderOf(cluster), standby)
  assert.equal(leader.hasFailed, false)
})

test('a shutdown waits only ten seconds for a standby that is merely slow to respond', async () => {
  const { timeline, leader, standby, third, publish } = await withStandby()
  standby.link.readDelayMs = 250
  const endMs = timeline.now + 12_000
  void leader.stop()
  for (let id = 20; timeline.now < endMs; id++) await publish([id], third)
  assert.ok(leader.clock.isDead)
})

for (const fault of ['frozen', 'stopping too'] as const) {
  test(`a shutdown hands over to another node if the standby is ${fault}`, async () => {
    const { cluster, timeline, leader, standby, third, untilReplaced } = await withStandby()
    if (fault === 'frozen') standby.clock.pauseFor(60_000)
    else void standby.stop()
    void leader.stop()
    await timeline.until(() => leaderOf(cluster) !== leader, 10_000, 10)
    assertWithin('the handover', await untilReplaced(), HANDOVER)
    assert.equal(leaderOf(cluster), third)
  })
}

test('a long handover ends although the successor has no room for a standby', async () => {
  const { cluster, timeline, leader, standby, third } = await withStandby()
  third.kill()
  cluster.diskOf(standby.nodeId).fill(150_000_000)
  await timeline.pass(55_000)
  // The leader asks it again to be the standby while it reads.
  standby.link.readDelayMs = 4_000
  leader.coordinator.shards.standsDown = () => true
  await timeline.pass(12_000)
  assert.equal(notesOf(standby).match(/no longer the standby/g)!.length, 1)
  standby.link.readDelayMs = 0
  assert.ok(await timeline.until(() => leaderOf(cluster) === standby, 6_000))
})

test('a standby that cannot read gives way, but not during an outage of NATS', async () => {
  const { cluster, timeline, leader, standby, third } = await withStandby()
  standby.link.readDelayMs = Infinity
  await timeline.pass(8_000)
  cluster.nats.noQuorumUntilMs = timeline.now + 25_000
  await timeline.pass(25_000)
  assert.equal(standbyIn(cluster), standby)
  assert.ok(await timeline.until(() => standbyIn(cluster) === third, 40_000))
  assert.match(notesOf(leader), /cannot be the standby of shard 0: it cannot read from NATS/)
})

test('a new leader is not told why a node gave up following an earlier one', async () => {
  const { cluster, timeline, leader, standby, third, untilReplaced } = await withStandby()
  leader.kill()
  const makeRoom = cluster.diskOf(standby.nodeId).fill(150_000_000)
  await timeline.pass(1_500)
  makeRoom()
  await untilReplaced()
  const follower = leaderOf(cluster) === third ? standby : third
  assert.ok(await timeline.until(() => standbyIn(cluster) === follower, 5_000))
})

test('a standby whose clock was wrong for a while knows every id', async () => {
  const { timeline, leader, standby, publish, untilReplaced, drain } = await withStandby(
    {},
    { usesSystemClock: true },
  )
  standby.clock.shiftWall(7_200_000)
  await publish([20])
  await timeline.pass(3_000)
  standby.clock.shiftWall(-7_200_000)
  leader.kill()
  await untilReplaced()
  await publish([0, 20], standby)
  assert.deepEqual(await drain(), range(0, 21))
})

test('an id that was published again just after its window is known for the new window', async () => {
  const { timeline, leader, standby, publish, untilReplaced, drain } = await withStandby({
    dedupe_for: '10s',
  })
  // To the standby, the second publish is then still within the window of the first.
  leader.clock.shiftWall(-900)
  await timeline.pass(7_000)
  await publish([20])
  leader.clock.shiftWall(-900)
  await timeline.pass(10_100)
  await publish([20])
  await timeline.pass(1_500)
  leader.kill()
  await untilReplaced()
  await publish([20], standby)
  assert.deepEqual(await drain(), [...range(0, 21), 20])
})

/** NATS reports the next record with a message as lost this many times, as it can while a restarted server serves no reads yet. */
function hideNextMessage({ nats: { shards } }: SimulatedCluster, times: number): void {
  const read = shards.read.bind(shards)
  const recover = shards.recover.bind(shards)
  const { last, records } = shards.byName.get('0')!
  const isHidden = (number: number) =>
    times > 0 && number > last && records.get(number)?.includes('"id"') === true
  shards.read = async (...args) => (await read(...args)).filter(({ number }) => !isHidden(number))
  shards.recover = async (name, number) => {
    if (!isHidden(number)) return recover(name, number)
    times -= 1
    return { cause: 'lost', end: number + 1 }
  }
}

test('a standby asks again for a missing record, however often that has happened before', async () => {
  const { cluster, timeline, standby, publish } = await withStandby()
  for (const id of range(20, 25)) {
    hideNextMessage(cluster, 1)
    await publish([id])
    await timeline.pass(4_000)
  }
  assert.doesNotMatch(notesOf(standby), /no longer the standby/)
})

test('a claim asks again for the records that NATS lacked during a handover', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const leader = leaderOf(cluster)!
  hideNextMessage(cluster, 4)
  assert.ok(await publishTo(cluster, leader, { id: 0, key: 0 }))
  leader.coordinator.shards.standsDown = () => true
  await cluster.timeline.until(() => ![undefined, leader].includes(leaderOf(cluster)), 30_000)
  const deliveries = subscribe(cluster, finish)
  await cluster.timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [0])
})

test('a standby that has died is replaced, and a shard without one is restored', async () => {
  const { cluster, timeline, leader, standby, third, untilReplaced, drain } = await withStandby()
  standby.kill()
  assert.ok(await timeline.until(() => standbyIn(cluster) === third, 7_000))
  third.kill()
  cluster.restart(third)
  await timeline.pass(15_000)
  assert.equal(standbyIn(cluster), undefined)
  leader.kill()
  assertWithin('the failover', await untilReplaced(), FAILOVER_OF_KILLED)
  assert.deepEqual(await drain(), range(0, 20))
})

test('another node takes over three seconds later if the standby dies with the leader', async () => {
  const { leader, standby, untilReplaced, drain } = await withStandby()
  leader.kill()
  standby.kill()
  assertWithin('the failover', (await untilReplaced()) - 3_000, FAILOVER_OF_KILLED)
  assert.deepEqual(await drain(), range(0, 20))
})

test('a standby gives way before its disk is full', async () => {
  const { cluster, timeline, leader, standby, third, publish } = await withStandby()
  cluster.diskOf(standby.nodeId).fill(50_000_000)
  await publish([20])
  await timeline.pass(4_000)
  assert.equal(standbyIn(cluster), third)
  assert.deepEqual(standbySegments(standby), [])
  assert.equal(standby.broker.failure(), undefined)
  assert.match(notesOf(leader), /cannot be the standby of shard 0: too little disk space/)
})

test('it also gives way while it hears from no leader', async () => {
  const { cluster, timeline, standby } = await withStandby()
  cluster.nats.noQuorumUntilMs = standby.link.cutUntilMs = Infinity
  await timeline.pass(1_000)
  cluster.diskOf(standby.nodeId).fill(150_000_000)
  await timeline.pass(2_000)
  assert.deepEqual(standbySegments(standby), [])
})

test('a disk that fills at once loses the copy, and no publish', async () => {
  const { timeline, standby } = await withStandby()
  const writev = standby.disk.writev.bind(standby.disk)
  standby.disk.writev = (...args) => {
    if (standbySegments(standby).length > 0) throw noSpace()
    return writev(...args)
  }
  let response: string | undefined
  const connection = standby.connect({
    onOk: () => (response ??= 'OK'),
    onClosed: () => (response ??= 'closed'),
  })
  connection.send('PUB unpartitioned\n', 'body')
  await timeline.until(() => response !== undefined, 5_000, 10)
  assert.equal(response, 'OK')
  assert.match(notesOf(standby), /no longer the standby of shard 0 - too little disk space/)
})

test('a standby gives way when the stream of a node that is gone needs its space', async () => {
  const { cluster, timeline, leader, standby, third } = await withStandby()
  third.kill()
  const released = cluster.add(undefined, undefined, { isReleased: true, replicateStandby: false })
  await timeline.until(() => released.isListening, 10_000)
  released.connect({ onClosed: () => undefined }).send('PUB unmoved\n', padding)
  await timeline.pass(1_000)
  released.kill()
  cluster.diskOf(leader.nodeId).fill(60_000)
  // Ample for a standby, and for a restore only once the copy has gone.
  const volume = cluster.diskOf(standby.nodeId)
  standby.disk.space = () => ({ freeBytes: 2 ** 30, totalBytes: 2 ** 30 })
  Object.defineProperty(volume, 'freeBytes', {
    get: () => (standbySegments(standby).length > 0 ? 60_000 : Infinity),
    set() {},
  })
  assert.ok(await timeline.until(() => standby.replication.adopted.length === 1, 40_000))
  assert.match(notesOf(standby), /no longer the standby of shard 0 - too little disk space/)
})

test('a standby notices a missing file within a minute', async () => {
  const { cluster, timeline, standby, third } = await withStandby()
  standby.files.remove(standbySegments(standby)[0]!)
  await timeline.pass(65_000)
  assert.match(notesOf(standby), /no longer the standby of shard 0 - ENOENT/)
  assert.equal(standbyIn(cluster), third)
})

test('a standby that cannot write gives way, and says why', async () => {
  const { cluster, timeline, leader, standby, third, publish } = await withStandby()
  standby.disk.fail('open', () => new Error('EIO'), /^\d+\.log$/)
  await publish(range(20, 25))
  await timeline.pass(5_000)
  assert.equal(standbyIn(cluster), third)
  assert.match(notesOf(leader), /cannot be the standby of shard 0: EIO/)
})

const PASSING_FAULTS = [
  [tooManyOpenFiles, ['list', 'open', 'readWhole', 'replace', 'removeFolderLater']],
  [readOnly, ['makeFolder', 'append', 'writev', 'replace', 'rename', 'removeFolderLater']],
] as const

for (const [error, calls] of PASSING_FAULTS) {
  for (const role of ['leader', 'standby'] as const) {
    test(`a ${role} leaves no copy behind after ${error().message}`, async () => {
      const { timeline, third, publish, drain, ...nodes } = await withStandby()
      const { disk, files, broker, coordinator } = nodes[role]
      const [copy] = files.list(COPIES)
      const marker = `${COPIES}/${copy}/marker`
      files.put(marker, Buffer.from('x'))
      for (const call of calls) disk.fail(call, error)
      broker.logContext.disk.failed(error())
      await timeline.pass(20_000)
      await publish([20], third)
      disk.heal()
      await timeline.pass(10_000)
      assert.equal(files.readWhole(marker), undefined)
      const { led, standbys = [] } = coordinator.shards
      assert.equal(files.list(COPIES).length, led.size + standbys.length)
      assert.deepEqual(await drain(), range(0, 21))
    })
  }
}

test('a copy that has lost a file is not used', async () => {
  const { leader, standby, untilReplaced, drain } = await withStandby()
  standby.files.remove(standbySegments(standby)[0]!)
  leader.kill()
  await untilReplaced()
  assert.deepEqual(await drain(), range(0, 20))
  assert.match(notesOf(standby), /reading all of shard 0 again/)
})

for (const place of [0, 1, -1]) {
  test(`damage in segment ${place} of a copy loses nothing`, async () => {
    const { cluster, timeline, leader, standby, untilReplaced } = await withStandby()
    const file = standbySegments(standby).toSorted().at(place)!
    const content = Buffer.from(standby.files.readWhole(file)!)
    content[content.length - 10]! ^= 1
    standby.files.put(file, content)
    const deliveries = subscribe(cluster, finish)
    leader.kill()
    await untilReplaced()
    await timeline.pass(20_000)
    assert.deepEqual([...new Set(idsOf(deliveries))], range(0, 20))
    assert.match(notesOf(standby), /local copy is damaged/)
    assert.equal(standby.broker.logContext.metrics.lostMessages, 0)
  })
}

test('a copy is not used if NATS has gone back to an earlier record', async () => {
  const { cluster, timeline, leader, publish, untilReplaced, drain } = await withStandby()
  const stream = cluster.nats.shards.byName.get('0')!
  const { last } = stream
  await publish([20])
  await timeline.pass(2_000)
  leader.kill()
  for (; stream.last > last; stream.last--) stream.records.delete(stream.last)
  await untilReplaced()
  assert.deepEqual(await drain(), range(0, 20))
})

test('a copy is not used after another term with the same number, which NATS has forgotten', async () => {
  const { cluster, leader, standby, untilReplaced, drain } = await withStandby()
  // What the standby has followed then differs from what the stream says.
  Object.defineProperty(leader.coordinator.shards.led.get(0), 'writer', { value: 'forgotten' })
  await cluster.timeline.pass(3_000)
  standby.link.readBytes = 0
  leader.kill()
  await untilReplaced()
  assert.equal(leaderOf(cluster), standby)
  assert.ok(standby.link.readBytes > 20 * padding.length)
  assert.deepEqual(await drain(), range(0, 20))
})

test('a standby deletes what the leader has purged, and keeps what is pending', async () => {
  const { cluster, timeline, leader, standby, publish, untilReplaced, drain } = await withStandby({
    dedupe_by: 'off',
  })
  const [oldest] = standbySegments(standby)
  // They keep the purge from overtaking the standby, which would then start over.
  await publish(range(20, 26), leader, 1)
  await timeline.pass(2_000)
  subscribe({ listening: [leader] }, (delivery) => delivery.id < 20 && finish(delivery))
  await timeline.pass(15_000)
  assert.ok(oldest !== undefined && !standbySegments(standby).includes(oldest))
  assert.doesNotMatch(notesOf(standby), /anew/)
  // The pending ones are copied forward, so that the finished messages behind them can be purged.
  for (const _ of range(0, 3)) {
    await publish(range(0, 8))
    await timeline.pass(5_000)
  }
  leader.kill()
  await untilReplaced()
  assert.equal(leaderOf(cluster), standby)
  assert.deepEqual(await drain(), range(20, 26))
})

test('a standby does not take records that a replica of NATS has lost for purged', async () => {
  const { cluster, timeline, leader, untilReplaced, drain } = await withStandby()
  const { shards } = cluster.nats
  shards.damage('0', { numbers: new Set(range(1, shards.byName.get('0')!.last)), isNoticed: true })
  await timeline.pass(3_000)
  leader.kill()
  await untilReplaced()
  assert.deepEqual(await drain(), range(0, 20))
})

test('a standby that compaction has overtaken starts over', async () => {
  const { cluster, timeline, leader, standby, publish, untilReplaced, drain } = await withStandby({
    dedupe_by: 'off',
  })
  const stream = cluster.nats.shards.byName.get('0')!
  standby.link.readDelayMs = Infinity
  await timeline.pass(1_500)
  const { last } = stream
  subscribe({ listening: [leader] }, (delivery) => delivery.id < 30 && finish(delivery))
  await publish(range(20, 32))
  assert.ok(await timeline.until(() => stream.first > last + 5, 60_000))
  standby.link.readDelayMs = 0
  leader.kill()
  await untilReplaced()
  assert.equal(leaderOf(cluster), standby)
  assert.deepEqual(await drain(), [30, 31])
})

test('a copy that few pending messages keep large is read anew', async () => {
  const { cluster, timeline, leader, standby } = await withStandby({ dedupe_by: 'off' })
  for (const id of range(100, 130)) {
    assert.ok(await publishTo(cluster, leader, { id, key: 1 }))
    assert.ok(await publishTo(cluster, leader, { id: 0, key: 0, padding: padding.repeat(2) }))
  }
  for (const id of range(130, 136)) await publishTo(cluster, leader, { id, key: 1, padding })
  await timeline.pass(2_000)
  subscribe({ listening: [leader] }, (delivery) => delivery.id < 100 && finish(delivery))
  await timeline.pass(25_000)
  assert.match(notesOf(standby), /reading shard 0 anew/)
  assert.ok(standbySegments(standbyIn(cluster)!).length < 10)
})
