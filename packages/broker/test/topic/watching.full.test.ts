// A channel that only watches takes nothing from its topic.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type ChannelName, WATCHING_SUFFIX } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { doAll } from '../../src/base/steps.ts'
import { resolvePosition } from '../../src/history/positions.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { bodies, Consumer } from '../support/consumer.ts'
import { bodiesOf, drain, freshFiles, ManualBroker } from '../support/manual-broker.ts'

const WATCHING = `tail${WATCHING_SUFFIX}` as ChannelName

function withBacklog(topic = 't', files = freshFiles()): ManualBroker {
  const broker = new ManualBroker(files)
  broker.publishMany(topic, bodies(1, 3))
  broker.run()
  return broker
}

for (const topic of ['t', 't#ephemeral']) {
  test(`the first channel of ${topic} gets all that was watched`, () => {
    const broker = withBacklog(topic)
    const watcher = broker.subscribe(topic, WATCHING)
    broker.publishAndRun(topic, 'm4')
    assert.deepEqual(watcher.finishAll(), bodies(1, 4))
    watcher.leave()
    broker.advance(60_000)
    assert.deepEqual([broker.topic(topic).channels.size, broker.topic(topic).stats().depth], [0, 4])
    assert.deepEqual(bodiesOf(drain(broker, topic, 'c')), bodies(1, 4))
  })
}

test('a channel that is created meanwhile gets the backlog, and nothing is shown twice', () => {
  const broker = withBacklog()
  const watcher = broker.subscribe('t', WATCHING)
  broker.run()
  const consumer = broker.subscribe('t', 'c')
  broker.publishAndRun('t', 'm4')
  assert.deepEqual([consumer.finishAll(), watcher.finishAll()], [bodies(1, 4), bodies(1, 4)])
})

test('once the last channel is deleted, the topic keeps new messages again', () => {
  const broker = new ManualBroker(freshFiles())
  broker.channel('t', 'c')
  const watcher = broker.subscribe('t', WATCHING)
  broker.topic('t').deleteChannel('c' as ChannelName)
  broker.publishAndRun('t', 'm1')
  assert.deepEqual(watcher.finishAll(), ['m1'])
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['m1'])
})

test('a start position skips nothing for the first channel, also across a restart', async () => {
  const files = freshFiles()
  const broker = withBacklog('t', files)
  const topic = broker.topic('t')
  const start = doAll(resolvePosition(topic, { kind: 'end' }))
  const watcher = new Consumer(topic.channel(WATCHING, start))
  broker.publishAndRun('t', 'm4')
  assert.deepEqual(watcher.finishAll(), ['m4'])
  await broker.close()
  assert.deepEqual(bodiesOf(drain(new ManualBroker(files), 't', 'c')), bodies(1, 4))
})

test('an ephemeral topic without messages goes with its watcher', () => {
  const broker = new ManualBroker(freshFiles())
  broker.subscribe('t#ephemeral', WATCHING).leave()
  broker.run()
  assert.equal(broker.find('t#ephemeral'), undefined)
})

/** Runs random operations on a topic, and returns what its first channel gets afterwards. */
async function firstChannelAfter(seed: number, isWatched: boolean): Promise<string[]> {
  const random = new Random(seed)
  const broker = new ManualBroker(freshFiles())
  const topic = broker.topic('t')
  topic.changeSettings(SETTINGS[seed % SETTINGS.length]!)
  const watchers = new Map<number, Consumer>()
  const ids: string[] = []
  for (let step = 0; step < 120; step++) {
    const [action, which, how] = [random.below(20), random.below(2), random.below(1_000)]
    const watcher = watchers.get(which)
    if (action < 8) {
      const headers = { '##id': `id${how % 8}`, ...(how % 3 === 0 && { '##replace': true }) }
      const { end } = broker.publish('t', `m${step}`, how % 4 === 0 ? 3_000 : 0, headers)
      ids.push(topic.intake.idOf(end - 1))
    } else if (action < 10 && ids.length > 0) {
      const cancelling = cancelMessage(topic, ids.at(-1 - (how % Math.min(ids.length, 5)))!)
      broker.advance(1_000)
      await cancelling
    } else if (action === 10) broker.advance(how * 5)
    else if (action === 11) topic.setPaused(how % 3 === 0)
    else if (action === 12 && how % 4 === 0) topic.empty()
    else if (isWatched && watcher === undefined)
      watchers.set(
        which,
        broker.subscribe('t', `${which}${WATCHING}`, { readyCount: 3, msgTimeoutMs: 2_000 }),
      )
    else if (action === 13 && watchers.delete(which)) watcher!.leave()
    else if (action === 14)
      for (const one of watcher?.take() ?? []) watcher!.requeue(one, how % 2 === 0 ? 0 : 1_000)
    else for (const one of watcher?.take() ?? []) watcher!.finish(one)
    broker.run()
    for (const { channel } of watchers.values()) assert.ok(channel.stats().depth >= 0)
  }
  topic.setPaused(false)
  const received = bodiesOf(drain(broker, 't', 'c'))
  assert.deepEqual(broker.errors, [])
  return received
}

const SETTINGS = [
  {},
  { dedupe_by: 'id', track_ids: 'yes' },
  { max_depth: 5, when_full: 'drop_oldest' },
  { ttl: '10s' },
]

test('whatever happens to a topic without channels, watching it changes nothing', async () => {
  for (let seed = 1; seed <= 40; seed++)
    assert.deepEqual(
      await firstChannelAfter(seed, true),
      await firstChannelAfter(seed, false),
      `seed ${seed}`,
    )
})
