// `tsq cluster grow` on simulated nodes. interop/partitions/growing follows its guide.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import type { GrowthPlan } from '../../src/grow/plan.ts'
import { NatsWorld } from '../matrix/nats-world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

/**
 * Each topic has a message on the first node. The command is given only the second.
 *
 * @param isReleased whether the nodes play 0.9.0, and so move nothing by themselves.
 */
async function setUp(t: TestContext, topics: readonly string[], isReleased = true) {
  const world = await NatsWorld.start(t, 'replicated', isReleased)
  for (const topic of topics) {
    await world.must(`channel create ${topic} c`)
    await world.http(world.first, 'POST', `/pub?topic=${topic}`, '{"id":1}')
  }
  const grow = (words = '') =>
    world.run(`cluster grow --nsqd-http-address=${world.nodes[1]!.address} ${words}`)
  const plan = async (): Promise<string[]> => {
    const found = JSON.parse((await grow('--dry-run --json')).out) as GrowthPlan
    return found.topics.map(({ name, partitions }) => `${name} ${partitions}`)
  }
  return { world, grow, plan }
}

test('it ends when all replicated topics have moved', async (t) => {
  const { grow, plan } = await setUp(t, ['a', 'b'])
  assert.match((await grow('--dry-run')).out, /^a +1 .*\nb +1 .*\ndry run/m)
  assert.deepEqual(await plan(), ['a 0', 'b 0'])
  const { code, text } = await grow()
  assert.equal(code, 0, text)
  assert.match(text, /^a: OK\nb: OK$/m)
  assert.match((await grow()).text, /^nothing is left to move of 2 topics\nnothing was changed/)
})

test('it raises the count of the named topics that have their leader', async (t) => {
  const { world, grow, plan } = await setUp(t, ['a', 'ordered', 'other'], false)
  await world.must('topic set ordered order_by=json:/id')
  assert.match((await grow('--partitions=3')).text, /name the topics/)
  const { code, text } = await grow('--partitions=3 --max-pause=1s ordered a')
  // Nobody consumes the ordered backlog.
  assert.equal(code, 1, text)
  assert.match(text, /^a: OK, 3 partitions$[^]*become final[^]*ordered: .*\n.*not finished/m)
  assert.match((await grow('--partitions=2 a')).text, /a keeps its 3 partitions/)
  assert.deepEqual(await plan(), ['a 3', 'ordered 1', 'other 1'])
})

test('it says what keeps a topic from moving', async (t) => {
  const { world, grow } = await setUp(t, ['a', 'b'])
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
  await refuses('--partitions=13 a', 2, /12/)
  await world.stop(world.nodes[0]!)
  await refuses('a', 1, /^a +\? [^]*node1\S* (is down|did not answer)/m)
  await refuses('', 1, /nothing was changed/)
})

test('a topic with the log of a second node looks like any other', async (t) => {
  const { world, grow } = await setUp(t, ['a'])
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=a', 'x')
  assert.match((await grow('a')).text, /a: OK/)
  const { out } = await tsq('status', `--nsqd-http-address=${world.nodes[0]!.address}`)
  assert.match(out, /^leaders of 1 topic: /m)
  assert.doesNotMatch(out, /partition/i)
  assert.match(await world.must('topic show a'), /^ +partitions +1$[^]*^leader: node/m)
})

test('a discovery address that is down does not stop it', async (t) => {
  const { world } = await setUp(t, ['a'])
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
