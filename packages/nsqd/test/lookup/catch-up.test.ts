import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { MemoryBroker } from '@tsq/broker/testing'
import type { ChannelName } from '@tsq/protocol'

import { CatchUp } from '../../src/shared-topics/catch-up.ts'
import { offersIn } from '../../src/shared-topics/offers.ts'
import { RestoredChannels } from '../../src/shared-topics/restored-channels.ts'
import { SHARED_NAMES_FILE, SharedNames } from '../../src/shared-topics/shared-names.ts'

const NEW = 'new' as ChannelName
const OFFER = { topic_name: 't', for_all_nodes: true, channels: ['new'] }

function namesOf(broker: MemoryBroker): SharedNames {
  const { files, clock } = broker
  return new SharedNames('/data', {
    files,
    clock,
    logger: broker.logger,
    find: (name) => broker.find(name),
  })
}

/**
 * A node with one old message and two new ones.
 *
 * @param offered what another node has created for all.
 * @param live for a restored node: the channels of other nodes, as `node/channel`.
 */
function returned(offered: object[], values: Record<string, unknown> = {}, live?: string) {
  const node = new MemoryBroker()
  const consumer = node.consume()
  node.pub('old')
  const state = { isLookupdUp: true }
  const copy = { revision: 1, topic: { ttl: '1h' }, channels: { new: values } }
  const text = JSON.stringify({ topics: offered.map((one) => ({ ...one, settings: copy })) })
  const nodes = [
    { address: 'down', ask: () => Promise.reject(new Error('refused')) },
    { address: 'old', ask: async () => offersIn({ status: 404, text: '' }) },
    { address: 'a', ask: async () => offersIn({ status: 200, text }) },
  ]
  const restored = new RestoredChannels({
    ask: async () => ({ kind: 'answered', copy }),
    query: async () => ({
      channels: live!
        .split(' ')
        .map((one) => ({ topic: 't', node: one[0]!, channel: one.slice(2) })),
      isComplete: true,
    }),
  })
  const names = namesOf(node)
  const catchUp = new CatchUp({
    broker: node,
    names,
    requestTimeoutMs: 5_000,
    signal: new AbortController().signal,
    source: async () => ({ nodes: state.isLookupdUp ? nodes : [], isComplete: state.isLookupdUp }),
    restored: live === undefined ? undefined : restored,
  })
  node.pub('1', '2')
  assert.deepEqual(consumer.finishAll(), ['old', '1', '2'])
  const pass = async (ms: number): Promise<void> => {
    await setImmediate()
    node.advance(ms)
  }
  return { node, names, catchUp, state, pass }
}

for (const [live, values, isLearned] of [
  ['a/c a/new', {}, true],
  ['a/new b/new d/c', {}, true],
  ['a/new b/c#ephemeral', {}, true],
  ['a/new b/c', {}, false],
  ['a/new#ephemeral', {}, false],
  ['a/new', { alert_after: 'never' }, false],
  ['a/new b/new', { alert_after: 'never' }, true],
] as const) {
  test(`after a restore, ${live} with ${JSON.stringify(values)} gives ${isLearned ? 'a' : 'no'} new channel`, async () => {
    const { node, catchUp } = returned([], values, live)
    await catchUp.run()
    assert.deepEqual([...node.t.channels.keys()], isLearned ? ['c', 'new'] : ['c'])
  })
}

test('a channel that is learned late has its settings, and exactly the messages since the start', async () => {
  const { node, names, catchUp, state, pass } = returned([OFFER], { max_attempts: 3 })
  state.isLookupdUp = false
  const learning = catchUp.run()
  await pass(60_000)
  state.isLookupdUp = true
  await learning
  const { maxAttempts, ttl } = node.t.channels.get(NEW)!.settings
  assert.deepEqual([maxAttempts, ttl], [3, 'unset'])
  assert.deepEqual([names.has('t', 'new'), names.has('t', 'c')], [true, false])
  const consumer = node.consume('new')
  await pass(100)
  assert.deepEqual(consumer.finishAll(), ['1', '2'])
})

test('a missing topic is created unlisted with its settings, if it was created for all nodes', async () => {
  const { node, catchUp } = returned([
    { ...OFFER, topic_name: 'all' },
    { ...OFFER, topic_name: 'some', for_all_nodes: false },
  ])
  await catchUp.run()
  const { isUnlisted, settings, channels } = node.find('all')!
  assert.deepEqual(
    [isUnlisted, settings.view().own, [...channels.keys()]],
    [true, { ttl: '1h' }, ['new']],
  )
  assert.equal(node.find('some'), undefined)
})

test('a channel that is deleted meanwhile stays deleted', async () => {
  const { node, catchUp } = returned([OFFER])
  catchUp.channelDeleted(node.t, NEW)
  await catchUp.run()
  assert.equal(node.t.channels.size, 1)
})

for (const isDiskFull of [true, false]) {
  test(`without nsqlookupd, messages are kept until ${isDiskFull ? 'the disk is full' : 'ten minutes have passed'}`, async (t) => {
    const { node, catchUp, state, pass } = returned([OFFER])
    state.isLookupdUp = false
    const full = Object.assign(new Error('no space'), { code: 'ENOSPC' })
    if (isDiskFull) t.mock.method(node, 'failure', () => full)
    const learning = catchUp.run()
    await pass(isDiskFull ? 0 : 600_000)
    await learning
    assert.equal(node.t.channel(NEW).stats().depth, 0)
  })
}

test('the names and their deletions survive a restart, and a damaged file is ignored', () => {
  const node = new MemoryBroker()
  const names = namesOf(node)
  const channels = ['kept', 'gone', 'vanished'].map((name) => node.channel('t', name))
  for (const name of [undefined, ...channels.map((one) => one.name)]) names.add(node.t, name)
  names.channelDeleted(node.t, channels[1]!)
  names.close()
  // As by a release that does not keep the file.
  node.t.deleteChannel(channels[2]!.name)
  const again = namesOf(node)
  assert.deepEqual(
    channels.map(({ name }) => [again.has('t', name), again.wasDeleted('t', name)]),
    [
      [true, false],
      [false, true],
      [false, false],
    ],
  )
  assert.ok(again.has('t'))
  node.files.replace(`/data/${SHARED_NAMES_FILE}`, Buffer.from('{"shared":["t"]}'), false)
  assert.ok(!namesOf(node).has('t'))
})

for (const topics of [
  {},
  [1],
  [{ ...OFFER, topic_name: '../x' }],
  [{ ...OFFER, channels: ['c#ephemeral'] }],
]) {
  test(`the response ${JSON.stringify(topics)} is refused`, () => {
    assert.throws(() => offersIn({ status: 200, text: JSON.stringify({ topics }) }), /invalid/)
  })
}
