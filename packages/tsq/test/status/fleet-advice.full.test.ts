// Follows the advice of `tsq status` about nodes without NATS that leave or are listed wrongly.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { testAdvice } from '@tsq/admin/testing'
import { Consumer } from '@tsq/broker/testing'
import { until } from '@tsq/testing'

import type { Report } from '../../src/status/report.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { startNsqd, tsq, wordsOf } from '../support/tsq.ts'

function lookAt({ lookupds }: PlainWorld) {
  const flags = lookupds.map(({ httpAddress }) => `--lookupd-http-address=${httpAddress}`)
  return async () => (JSON.parse((await tsq('status', '--json', ...flags)).out) as Report).findings
}

function untilListed({ lookupds }: PlainWorld, index: number, route: string, count: number) {
  return until(`${route} has ${count} nodes`, async () => {
    const response = await fetch(`http://${lookupds[index]!.httpAddress}${route}`)
    return ((await response.json()) as { producers?: unknown[] }).producers?.length === count
  })
}

for (const returns of [true, false]) {
  testAdvice('NODE_LEFT.start', async (follow, t) => {
    const world = await PlainWorld.start(t)
    await world.must(`drain ${world.first.address} --dry-run`)
    await world.stop(world.first)
    await follow(lookAt(world), async ({ cause, commands }) => {
      assert.ok(cause.startsWith(`${world.first.address} left`), cause)
      await (returns ? world.restart(world.first) : world.must(commands[0]!))
    })
  })
}

testAdvice('SCHEDULE_DUPLICATED.delete', async (follow, t) => {
  const world = await PlainWorld.start(t)
  await world.must(`schedule set s --every=1h t x --nsqd-http-address=${world.first.address}`)
  await world.stop(world.first)
  await world.must(`schedule set s --every=2h t x --nsqd-http-address=${world.nodes[1]!.address}`)
  await world.restart(world.first)
  await follow(lookAt(world), async ({ commands: [list, remove] }) => {
    assert.match(await world.must(list!), /every 1h/)
    assert.equal((await tsq(...wordsOf(remove!))).code, 0)
  })
  await world.must('schedule show s')
})

testAdvice('NOT_REGISTERED.register', async (follow, t) => {
  const world = await PlainWorld.start(t)
  const all = world.lookupds.map(({ tcpAddress }) => tcpAddress)
  const register = async (addresses: string[], count: number) => {
    const route = '/config/nsqlookupd_tcp_addresses'
    await world.http(world.first, 'PUT', route, JSON.stringify(addresses))
    await untilListed(world, 1, '/nodes', count)
  }
  await register(all.slice(0, 1), 1)
  assert.equal((await lookAt(world)()).length, 1, 'a node that runs has not left')
  await follow(lookAt(world), () => register(all, 2))
})

for (const keeps of [true, false]) {
  testAdvice('NOT_REGISTERED.topic', async (follow, t) => {
    const world = await PlainWorld.start(t)
    await world.must(`channel create t c --nsqd-http-address=${world.first.address}`)
    await world.http(world.first, 'POST', '/pub?topic=t', 'm')
    for (const [i, { httpAddress }] of world.lookupds.entries()) {
      await untilListed(world, i, '/lookup?topic=t', 1)
      await fetch(`http://${httpAddress}/topic/delete?topic=t`, { method: 'POST' })
    }
    const { clock } = world.first.nsqd.broker
    const now = clock.now.bind(clock)
    let aheadMs = 0
    t.mock.method(clock, 'now', () => now() + aheadMs)
    for (let i = 0; i < 3; i++) {
      aheadMs += 10_000
      await world.http(world.first, 'GET', '/stats?format=json')
    }
    await follow(lookAt(world), async ({ commands }) => {
      if (!keeps) {
        await world.must(commands[0]!)
        return
      }
      await world.stop(world.first)
      await world.restart(world.first)
      await untilListed(world, 0, '/lookup?topic=t', 1)
    })
  })
}

testAdvice('ADDRESS_SHARED.broadcast', async (follow, t) => {
  const world = await PlainWorld.start(t)
  const nsqlookupdTcpAddresses = world.lookupds.map(({ tcpAddress }) => tcpAddress)
  const broadcastHttpPort = Number(world.first.address.split(':')[1])
  const clone = await startNsqd(t, undefined, { nsqlookupdTcpAddresses, broadcastHttpPort })
  await untilListed(world, 0, '/nodes', 3)
  await follow(lookAt(world), async () => {
    await clone.close()
    await world.add()
  })
})

testAdvice('DRAINING.blocked', async (follow, t) => {
  const world = await PlainWorld.start(t)
  const { nsqd, address } = world.first
  for (const line of ['channel create t c', 'channel create u c', 'topic set t max_attempts=1'])
    await world.must(line)
  await world.must('channel pause u c')
  const consumerOf = (topic: string) =>
    new Consumer(nsqd.broker.find(topic)!.channels.get('c' as never)!, { msgTimeoutMs: 900_000 })
  const consumers = [consumerOf('t'), consumerOf('u')]
  for (const topic of ['t', 'u']) await world.http(world.first, 'POST', `/pub?topic=${topic}`, 'm')
  await until('the delivery', () => consumers[0]!.newest !== undefined)
  for (const one of consumers[0]!.take()) consumers[0]!.requeue(one, 0)
  await until('it is stored', () => nsqd.broker.find('t.c.dead')?.stats().messageCount === 1)
  await world.must(`drain ${address}`)
  await follow(lookAt(world), async ({ facts, commands }) => {
    assert.match(facts['what']!, /^dead letters in t\.c\.dead and .* paused channel c of u$/)
    await world.must(`${commands[0]} t c --yes`)
    await world.must('channel unpause u c')
    await until('it is empty', () => {
      for (const one of consumers) one.finishAll()
      return nsqd.messagesLeft === 0
    })
    await world.settle()
  })
})

testAdvice('SETTINGS_DIFFER.named', async (follow, t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  await world.must('channel set t c rate=7')
  await world.stop(world.first)
  await world.must('channel unset t c rate')
  await world.restart(world.first)
  await follow(lookAt(world), ({ commands }) =>
    world.must(commands[1]!.replace(' set ', ' unset ').replace('=<value>', '')),
  )
})

test('--check is silent for what is intended, and otherwise prints only what is wrong', async (t) => {
  const world = await PlainWorld.start(t)
  const check = (...flags: string[]) =>
    tsq('status', `--lookupd-http-address=${world.lookupds[0]!.httpAddress}`, ...flags)
  await world.must('topic create t')
  await untilListed(world, 0, '/lookup?topic=t', 2)
  await world.must('channel create t c')
  await world.must('channel pause t c')
  await world.http(world.first, 'POST', '/channel/create?topic=t&channel=canary')
  assert.match((await check()).out, /tsq channel set t canary alert_after=never$/m)
  await world.must('channel set t canary alert_after=never')
  assert.doesNotMatch((await check()).out, /canary/)
  const passed = await check('--check')
  assert.deepEqual([passed.code, passed.out, passed.err], [0, '', ''])

  await world.stop(world.first)
  const failed = await check('--check')
  assert.match(
    failed.out,
    /^notice: \S+ left discovery .*\n {2}Start it again.*\n.*missing: \S+\n$/,
  )
  assert.equal(failed.code, 1)
  assert.equal((await check('--check', '--json')).code, 1)
  assert.equal((await check()).code, 0)
})
