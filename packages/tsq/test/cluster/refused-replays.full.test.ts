import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'

import { NatsWorld } from '../matrix/nats-world.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { type Mode, MODES, type World } from '../matrix/world.ts'

const BODY = JSON.stringify({ key: 1, text: 'x'.repeat(1_000) })

async function start(t: TestContext, mode: Mode, settings: string) {
  const world: World = await (mode === 'without NATS'
    ? PlainWorld.start(t)
    : NatsWorld.start(t, mode))
  await world.must(`topic set t retain_for=1d ${mode === 'partitioned' ? settings : ''}`)
  await world.must('channel create t c')
  await world.settle(30_000)
  const nsqd = world.nodes.map(({ address }) => address)
  const admin = new Admin({ nsqd, wholeCluster: true, requestTimeoutMs: 120_000 })
  t.after(() => admin.close())
  return { world, admin }
}

/** Eleven messages, at least ten of them in one log. The channel `source` still has them, and `c` has none. */
async function withHistory(t: TestContext, mode: Mode, maxDepth: string) {
  const { world, admin } = await start(t, mode, 'partitions=2 order_by=json:/key')
  await admin.createChannel('t', 'source')
  await admin.setChannelSettings('t', 'source', { max_depth: '1GB', max_attempts: 7 })
  await world.http(world.first, 'POST', '/mpub?topic=t', `${BODY}\n`.repeat(10))
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=t', BODY)
  await admin.emptyChannel('t', 'c')
  await admin.setTopicSettings('t', { max_depth: maxDepth })
  async function assertUnchanged(): Promise<void> {
    await world.settle()
    const { channels } = await admin.listChannels('t')
    assert.deepEqual(
      channels.map(({ name, depth }) => `${name} ${depth}`),
      ['c 0', 'source 11'],
    )
    for (const { own } of (await admin.channelSettings('t', 'c')).nodes) assert.deepEqual(own, {})
  }
  return { world, admin, assertUnchanged }
}

for (const maxDepth of ['5', '5KB']) {
  for (const mode of MODES) {
    test(`a replay beyond max_depth=${maxDepth} on one node changes none, ${mode}`, async (t) => {
      const { admin, assertUnchanged } = await withHistory(t, mode, maxDepth)
      const refused = /CHANNEL_FULL.*succeeded on no node/
      await assert.rejects(admin.seek('t', 'c', 'beginning'), refused)
      await assert.rejects(admin.createChannel('t', 'new', { from: '1h' }), refused)
      await assert.rejects(admin.copyChannel('t', 'source', 'new'), refused)
      await assert.rejects(admin.copyChannel('t', 'source', 'c'), refused)
      await assertUnchanged()
    })
  }

  test(`every node refuses a replay beyond max_depth=${maxDepth} in a partition`, async (t) => {
    const { world, assertUnchanged } = await withHistory(t, 'partitioned', maxDepth)
    for (const { address } of world.nodes) {
      for (const target of [
        '/channel/seek?topic=t&channel=c&to=beginning',
        '/channel/seek?topic=t&channel=c&to=beginning&cluster=true',
        '/channel/seek?topic=t&channel=c&to=channel:source',
        '/channel/create?topic=t&channel=new&from=1h',
        '/receive?topic=t&channel=new&from=beginning',
      ]) {
        const response = await fetch(`http://${address}${target}`, { method: 'POST' })
        assert.match(`${response.status} ${await response.text()}`, /^400 .*CHANNEL_FULL/, target)
      }
    }
    await assertUnchanged()
  })
}

test('a replay fits if each partition has room, however many a node leads', async (t) => {
  const { world, admin } = await start(t, 'partitioned', 'partitions=8 order_by=json:/key')
  const bodies = Array.from({ length: 80 }, (_, key) => JSON.stringify({ key }))
  await world.http(world.first, 'POST', '/mpub?topic=t', bodies.join('\n'))
  await admin.setTopicSettings('t', { max_depth: 30 })
  assert.equal((await admin.createChannel('t', 'new', { from: 'beginning' })).messages, 80)
})

for (const mode of MODES) {
  test(`a seek to a message id moves the channel on every node, ${mode}`, async (t) => {
    const { admin } = await withHistory(t, mode, '0')
    const { from } = await admin.seek('t', 'c', 'beginning', { dryRun: true })
    assert.equal((await admin.seek('t', 'c', from!)).messages, 11)
    assert.equal((await admin.countMessages('t', 'c')).waiting, 11)
  })
}
