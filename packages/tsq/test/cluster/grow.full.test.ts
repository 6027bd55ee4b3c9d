// `tsq cluster grow` on simulated nodes. interop/partitions/growing follows its guide.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'

import type { GrowthPlan } from '../../src/grow/plan.ts'
import { NatsWorld } from '../matrix/nats-world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

/** Each topic has a message on the first node. The command is given only the second. */
async function setUp(t: TestContext, topics: readonly string[]) {
  const world = await NatsWorld.start(t, 'replicated')
  for (const topic of topics) {
    await world.must(`channel create ${topic} c`)
    await world.http(world.first, 'POST', `/pub?topic=${topic}`, '{"id":1}')
  }
  const grow = (words = '') =>
    world.run(`cluster grow --nsqd-http-address=${world.nodes[1]!.address} ${words}`)
  const plan = async (): Promise<string[]> => {
    const found = JSON.parse((await grow('--dry-run --json')).out) as GrowthPlan
    return found.topics.map(({ name, reason, partitions }) => `${name} ${reason} ${partitions}`)
  }
  return { world, grow, plan }
}

test('it moves the topics that rely on ids, order or history, and others by name', async (t) => {
  const { world, grow, plan } = await setUp(t, ['a', 'b', 'c', 'd', 'plain'])
  await world.must('topic set a dedupe_by=id track_ids=yes')
  await world.must('channel set b c order_by=key')
  await world.must('topic set c dedupe_by=json:/id')
  await world.must('topic set d retain_for=1d')
  await world.must('channel set plain c order_by=off max_attempts=3')
  assert.match((await grow('--dry-run')).out, /^a +queue +1 [^]*name them: plain\ndry run/m)
  assert.deepEqual(await plan(), ['a queue 0', 'b order 0', 'c ids 0', 'd history 0'])

  const { code, text } = await grow('--partitions=3')
  assert.equal(code, 0, text)
  // Nobody consumes the ordered backlog.
  assert.match(text, /^b: OK, 1 partition$[^]*warning: /m)
  assert.match((await grow('--partitions=2 a plain')).text, /plain: OK[^]*a keeps its 3 partitions/)
  assert.match(
    (await grow()).text,
    /^already in partitions: a, b, c, d, plain\nnothing was changed/,
  )
  assert.deepEqual(await plan(), [
    'a queue 3',
    'b order 1',
    'c ids 3',
    'd history 3',
    'plain partitioned 2',
  ])
})

test('a problem of one topic, a mistyped name or a stopped node leaves all topics as they are', async (t) => {
  const { world, grow, plan } = await setUp(t, ['a', 'b'])
  for (const topic of ['a', 'b']) await world.must(`topic set ${topic} retain_for=1d`)
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=b', 'x')
  await world.http(world.first, 'POST', '/channel/pause?topic=b&channel=c&cluster=false')
  const refuses = async (words: string, exitCode: number, reason: RegExp): Promise<void> => {
    const { code, text } = await grow(words)
    assert.equal(code, exitCode, text)
    assert.match(text, reason)
  }
  for (const words of ['', '--dry-run'])
    await refuses(words, 1, /b: the nodes disagree.* not paused on /)
  await refuses('a typo', 1, /no nsqd has topic typo/)
  await refuses('a a.c.dead', 2, /moves with the topic/)
  await refuses('--partitions=13', 2, /12/)
  await world.stop(world.nodes[0]!)
  await refuses('a', 1, /named +\? [^]*node1\S* (is down|did not answer)/)
  await refuses('', 1, /nothing was changed/)
  await world.restart(world.nodes[0]!)
  assert.deepEqual(await plan(), ['a history 0', 'b history 0'])
})

test('the other nodes get the configuration of the topics that stay', async (t) => {
  const { world, grow } = await setUp(t, ['jobs'])
  const local = (method: string, target: string, values?: object) =>
    world.http(world.first, method, `${target}&cluster=false`, values && JSON.stringify(values))
  await world.must('topic set jobs retain_for=1d fair_by=key max_per_key=1')
  for (const topic of ['plain', 'two']) {
    await world.http(world.first, 'POST', `/pub?topic=${topic}`, '{}')
    for (const channel of ['a', 'b'])
      await local('POST', `/channel/create?topic=${topic}&channel=${channel}`)
  }
  await local('PUT', '/topic/settings?topic=plain', { max_attempts: 3 })
  await local('POST', '/channel/pause?topic=plain&channel=b')
  for (const channel of ['a', 'b'])
    await local('PUT', `/topic/settings?topic=two&channel=${channel}`, {
      order_by: `json:/${channel}`,
    })
  const { broker } = world.nodes[1]!.process
  assert.match(
    (await grow('--dry-run --partitions=2')).text,
    /jobs: max_per_key will count on each node/,
  )
  assert.equal(broker.find('plain'), undefined)

  const several = await grow('--dry-run --partitions=2 two')
  assert.equal(several.code, 1, several.text)
  assert.match(several.text, /two: INVALID_SETTING partitions: channel b has order_by/)

  const { code, text } = await grow()
  assert.equal(code, 0, text)
  assert.match(text, /pauses of: plain\njobs: OK[^]*two: OK, 1 partition/)
  const { channels, settings } = broker.find('plain')!
  const states = Array.from(channels.values(), ({ name, isPaused }) => `${name} ${isPaused}`)
  assert.deepEqual([states, settings.view().own], [['a false', 'b true'], { max_attempts: 3 }])
  assert.match((await grow()).text, /nothing was changed/)
})

test('afterwards a declaration misses no messages of the first machine', async (t) => {
  const { world, grow } = await setUp(t, ['a'])
  await world.add()
  await grow('a')
  await world.stop(world.nodes[0]!)
  const admin = new Admin({ nsqd: world.running.map(({ address }) => address), wholeCluster: true })
  t.after(() => admin.close())
  const { warnings } = await admin.declare('a', 'c', { settings: { max_attempts: 3 } })
  assert.match(warnings.join(), /^skipped \S+, which the change does not need$/)
})

test('status counts the log of a second node apart from the one partition', async (t) => {
  const { world, grow } = await setUp(t, ['a'])
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=a', 'x')
  assert.match((await grow('a')).text, /a: OK, 1 partition/)
  const { out } = await tsq('status', `--nsqd-http-address=${world.nodes[0]!.address}`)
  assert.match(out, /^a +1 \+ 1 retired /m)
})

test('a discovery address that is down does not stop it', async (t) => {
  const { world } = await setUp(t, ['a'])
  await world.must('topic set a retain_for=1d')
  const producers = world.nodes.map(({ address }) => {
    const port = Number(address.split(':')[1])
    return {
      broadcast_address: '127.0.0.1',
      http_port: port,
      tcp_port: port,
      topics: ['a'],
      tombstones: [false],
    }
  })
  const body = JSON.stringify({ producers, topics: ['a'], channels: ['c'] })
  const servers = [
    createServer((_, response) => response.end(body)),
    createServer(({ socket }) => socket.destroy()),
  ]
  const flags: string[] = []
  for (const server of servers) {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close().closeAllConnections())
    flags.push(`--lookupd-http-address=127.0.0.1:${(server.address() as AddressInfo).port}`)
  }
  assert.match((await tsq('cluster', 'grow', flags[1]!)).err, /failed to query any/)
  const { code, out, err } = await tsq('cluster', 'grow', ...flags)
  assert.equal(code, 0, err)
  assert.match(out, /a: OK/)
})

test('a node without replication says what it lacks', async (t) => {
  const flag = `--nsqd-http-address=${(await startNsqd(t)).httpAddress}`
  await tsq('topic', 'set', 'a', 'order_by=key', flag)
  const { code, err } = await tsq('cluster', 'grow', flag)
  assert.equal(code, 1)
  assert.match(err, /--replicate-to/)
})
