// Leases of a partitioned topic, whichever node their holder is connected to.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { totalInFlight } from '@tsq/broker'

import { consumerOn, stage } from '../remote/support.ts'
import { TOPIC } from '../simulation/clients.ts'
import { GRACE_MS, Worker } from '../simulation/leases/worker.ts'
import { CHANNEL, homeOf, justUpgradedWith, leaderOf, publishTo } from '../support.ts'
import { FLAGS, moveTo, TIMEOUT_MS, workerOn } from './support.ts'

/** Job 1 is running, and job 2 of its key waits. */
async function withRunningJob(where: 'leader' | 'relay') {
  const staged = await stage({}, FLAGS)
  const holder = workerOn(staged.cluster, staged[where])
  await staged.publish([0, 0])
  await staged.pass(500)
  assert.deepEqual(holder.seen(), ['1/1'])
  return { ...staged, ...holder }
}

test("a job counts once towards RDY as soon as its shard has come to the worker's node", async () => {
  const { cluster, relay, worker, pass } = await withRunningJob('relay')
  // An open renewal would postpone the correction of the count, and a later one would make it too.
  worker.isDeaf = true
  await pass(200)
  await moveTo(cluster, relay)
  await pass(20)
  const [subscriber] = relay.broker.find(TOPIC)!.channels.get(CHANNEL)!.subscribers
  assert.equal(totalInFlight(subscriber!), 1)
})

test("a job still counts towards RDY when its shard has left the worker's node", async () => {
  const { cluster, leader, other, worker, pass } = await withRunningJob('leader')
  // A renewal would also make the node count it.
  worker.isDeaf = true
  await pass(200)
  await moveTo(cluster, other)
  const [subscriber] = leader.broker.find(TOPIC)!.channels.get(CHANNEL)!.subscribers
  assert.equal(totalInFlight(subscriber!), 1)
})

test('a job counts towards the RDY of a connection that reclaims it during a handover to its node', async () => {
  const { cluster, leader, relay, worker, at, seen, publish, pass } = await withRunningJob('leader')
  await publish([1])
  const part = leader.coordinator.shards.led.get(0)!.find(TOPIC)!
  for (const node of cluster.listening) node.coordinator.shards.standsDown = () => node !== relay
  assert.ok(await cluster.timeline.until(() => !part.gate.servesLeases, 20_000, 1))
  at.node = relay
  worker.reconnect()
  await moveTo(cluster, relay)
  await pass(1_000)
  assert.deepEqual(seen(), ['1/1'])
})

for (const where of ['leader', 'relay'] as const) {
  test(`a job on the ${where} keeps its key and its RDY wherever the shard goes`, async () => {
    const staged = await withRunningJob(where)
    const { cluster, runs, seen, publish, pass } = staged
    await publish([1])
    for (const successor of [staged.other, staged.relay, staged.leader]) {
      await moveTo(cluster, successor)
      await pass(successor === staged.other ? TIMEOUT_MS + 5_000 : 5_000)
    }
    assert.deepEqual(seen(), ['1/1'])
    runs[0]!.respond('FIN')
    await pass(200)
    runs[1]!.respond('FIN')
    await pass(200)
    assert.deepEqual(seen().toSorted(), ['1/1', '2/1', '3/1'])
  })

  test(`the job of a killed worker on the ${where} returns after the grace, also after a handover`, async () => {
    const { cluster, worker, other, pass } = await withRunningJob(where)
    await moveTo(cluster, other)
    const second = consumerOn(other)
    worker.kill()
    await pass(GRACE_MS - 100)
    assert.deepEqual(second.seen(), [])
    await pass(500)
    assert.deepEqual(second.seen(), ['1/2'])
  })

  for (const response of ['FIN', 'REQ'] as const) {
    test(`a ${response} on the ${where} that the stream never got reaches the next leader`, async () => {
      const { worker, leader, other, at, runs, seen, pass } = await withRunningJob(where)
      await pass(3_000)
      leader.link.cutUntilMs = Infinity
      runs[0]!.respond(response)
      await pass(2_200)
      const next = response === 'FIN' ? '2/1' : '1/2'
      assert.deepEqual(seen(), ['1/1', next], 'the response is applied at once')
      leader.kill()
      if (where === 'leader') at.node = other
      await pass(15_000)
      assert.deepEqual([seen(), worker.responses.size], [['1/1', next, next], 0])
    })
  }

  test(`a response on the ${where} is confirmed with the next checkpoint, and counts once`, async () => {
    const staged = await withRunningJob(where)
    const { worker, runs, pass } = staged
    await pass(3_000)
    runs[0]!.respond('FIN')
    await pass(2_000)
    assert.equal(worker.responses.size, 0)
    const [subscriber] = staged[where].broker.find(TOPIC)!.channels.get(CHANNEL)!.subscribers
    assert.equal((subscriber as { finishCount?: number }).finishCount, 1)
  })

  test(`the ${where} stops without waiting for a job, which goes on through another node`, async () => {
    const staged = await withRunningJob(where)
    const { at, runs, seen, other, pass } = staged
    void staged[where].stop()
    await pass(1_000)
    assert.ok(staged[where].clock.isDead)
    await pass(TIMEOUT_MS / 2)
    at.node = other
    await pass(TIMEOUT_MS)
    runs[0]!.respond('FIN')
    await pass(500)
    assert.deepEqual(seen(), ['1/1', '2/1'])
  })
}

// Without it, a client renews a lease only at the address that delivered it, and so loses the lease
// when that node stays away for longer than a period.
test('a node of a cluster tells a holder that its leases are valid on the other nodes', async () => {
  const { relay, pass } = await stage({}, FLAGS)
  const responses: string[] = []
  const connection = relay.connect({
    onResponse: (data) => void responses.push(data.toString()),
    onMessage: () => undefined,
    onError: (text) => assert.fail(text),
    onClosed: () => undefined,
  })
  const holder = { lease_holder: '0123456789abcdef', lease_connection: 1 }
  connection.send('IDENTIFY\n', JSON.stringify({ feature_negotiation: true, ...holder }))
  await pass(200)
  assert.equal(JSON.parse(responses[0]!).shares_leases, true)
})

test('a reclaim through any node ends a lease that never arrived, and costs no attempt', async () => {
  const { relay, other, publish, pass, cluster, channel } = await stage({}, FLAGS)
  const { worker, at, seen } = workerOn(cluster, relay, 2)
  await publish([0])
  await pass(500)
  worker.isDeaf = true
  await publish([1])
  assert.ok(await cluster.timeline.until(() => channel.leasedCount === 2, 1_000))
  await pass(100)
  at.node = other
  worker.disconnect()
  await pass(1_000)
  assert.deepEqual(seen(), ['1/1', '2/1'])
  await pass(2 * GRACE_MS)
  assert.deepEqual([seen().length, worker.running.size], [2, 2])
})

test('a lease outlasts a failover, and a response is confirmed only by the next leader', async () => {
  const { cluster, worker, leader, runs, seen, pass } = await withRunningJob('relay')
  await pass(3_000)
  leader.kill()
  runs[0]!.respond('FIN')
  await pass(2_900)
  assert.deepEqual([leaderOf(cluster), worker.responses.size], [undefined, 1])
  await pass(15_000)
  assert.deepEqual([seen(), worker.responses.size], [['1/1', '2/1'], 0])
})

test('a holder on a relay is told when its lease is void, and gets its RDY back', async () => {
  const { cluster, runs, seen, publish, pass } = await withRunningJob('relay')
  await cluster.change({ kind: 'empty', channel: CHANNEL })
  await publish([0])
  await pass(1_500)
  assert.deepEqual([runs[0]!.isLost, seen()], [true, ['1/1', '3/1']])
})

test('the stream of a node that is gone keeps its leases when it moves, and any node reaches them', async () => {
  const cluster = await justUpgradedWith({}, FLAGS)
  const { timeline } = cluster
  const [first] = cluster.listening
  for (const id of [1, 2]) assert.ok(await publishTo(cluster, first!, { id, key: 0 }))
  const { at, runs, seen } = workerOn(cluster, first!)
  await timeline.pass(4_000)
  first!.kill()
  cluster.holdsMoves = false
  assert.ok(await timeline.until(() => homeOf(cluster) !== undefined, 40_000))
  at.node = cluster.listening.find((node) => node !== homeOf(cluster))!
  const second = consumerOn(homeOf(cluster)!)
  await timeline.pass(TIMEOUT_MS + 5_000)
  assert.deepEqual([seen(), second.seen()], [['1/1'], []])
  runs[0]!.respond('FIN')
  await timeline.pass(500)
  assert.deepEqual(second.seen(), ['2/1'])
})

for (const where of ['leader', 'relay'] as const) {
  /** Workers that keep suspects apart, and each job that they get. */
  const withWorkers = async () => {
    const staged = await stage({ max_attempts: 1 }, FLAGS)
    const seen: string[] = []
    const start = (holder: number): Worker =>
      new Worker(staged.cluster.timeline, {
        holder,
        channel: CHANNEL,
        ready: 5,
        identity: { lease_suspects: true },
        choose: () => staged[where],
        onRun: ({ body, attempts }) => seen.push(`${JSON.parse(body).id}/${attempts}`),
      })
    return { ...staged, seen, start }
  }

  test(`a suspect on the ${where} is announced, runs beside other jobs, and dies in the end`, async () => {
    const { publish, pass, seen, start } = await withWorkers()
    await publish([0])
    const announced: number[] = []
    for (let holder = 1; holder <= 6; holder++) {
      const worker = start(holder)
      await pass(GRACE_MS + 2_000)
      if (holder === 3) {
        await publish([1])
        await pass(1_000)
        Array.from(worker.running.values())[1]!.respond('FIN')
        await pass(1_000)
      }
      announced.push(worker.suspectCount)
      worker.kill()
    }
    assert.deepEqual(announced, [0, 0, 1, 1, 1, 0])
    assert.deepEqual(seen, ['1/1', '1/1', '1/1', '2/1', '1/1', '1/1'])
  })

  test(`a silent worker on the ${where} gets no more jobs until it speaks`, async () => {
    const { publish, pass, seen, start } = await withWorkers()
    const worker = start(1)
    await pass(1_200)
    worker.isDeaf = true
    await publish([0])
    await pass(4_000)
    await publish([1])
    await pass(1_000)
    worker.isDeaf = false
    worker.send('NOP\n')
    await pass(1_000)
    assert.deepEqual(seen, ['2/1'])
  })
}
