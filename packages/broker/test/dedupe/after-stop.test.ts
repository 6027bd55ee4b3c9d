// A job is started again just as its stopped run ends. Every order of the two must have the same outcome.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { WatchedMessage } from '../../src/topic/watching.ts'
import { stopRuns } from '../../src/topic/stopping.ts'
import { withSettings } from '../support/memory-broker.ts'
import { add, find, replace, REUSE, TRACKED } from './jobs.ts'

const KEY = { '##key': 'k' }
const STARTS = {
  'an add': (broker) => add(broker, 'a', 'second', 0, KEY),
  'an add that reuses the id': (broker) => add(broker, 'a', 'second', 0, { ...KEY, ...REUSE }),
  'a replacement': (broker) => /added|replaced/.test(replace(broker, 'a', 'second', 0, KEY)),
} satisfies Record<string, (broker: ReturnType<typeof withSettings>) => boolean>
const ORDERS = ['start turn end', 'start end', 'end start', 'end turn start']

for (const [name, start] of Object.entries(STARTS)) {
  for (const orderBy of ['off', 'key']) {
    for (const order of ORDERS) {
      test(`${name} follows a stopped run, with order_by=${orderBy}: ${order}`, () => {
        const broker = withSettings({ ...TRACKED, order_by: orderBy, keep_finished: '1h' })
        const consumer = broker.subscribe('t', 'c')
        add(broker, 'a', 'first', 0, KEY)
        broker.run()
        const [run] = consumer.take()
        stopRuns(broker.t, run!.id, { hasToken: false, isDryRun: false })
        broker.pass(2_000)
        const endings: unknown[] = []
        const listener = {
          onlyEnd: true,
          changed: (how: unknown) => void (how && endings.push(how)),
        }
        WatchedMessage.open(broker.t, 'c' as ChannelName, run!.id, listener)
        for (const step of order.split(' ')) {
          if (step === 'start') assert.ok(start(broker))
          else if (step === 'end') consumer.requeue(run!, 60_000)
          else broker.run()
        }
        broker.pass(2_000)
        assert.deepEqual(consumer.takeBodies(), ['second'])
        assert.deepEqual(endings, ['cancelled'])
        for (const next of [broker.afterKill(), broker]) {
          assert.equal(find(next, 'a'), 'second')
          assert.equal(add(next, 'a', 'third', 0, { ...KEY, ...REUSE }), false)
        }
      })
    }
  }
}
