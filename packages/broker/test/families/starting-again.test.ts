// A job with children takes the id of one whose children, or whose parent, are still running.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { FAMILY_HEADER } from '@tsq/protocol'

import { holderOf, PERIOD_MS, Worker } from '../channel/leases/worker.ts'
import { AFTER, cancel, replace } from '../dedupe/jobs.ts'
import type { MemoryBroker } from '../support/memory-broker.ts'
import { addFamily, familyBroker, replaceFamily } from './support.ts'

const STARTS = {
  'an add after a cancellation': {
    old: ['old.1', 'old.2'],
    start: async (broker: MemoryBroker) => {
      await cancel(broker, 'p')
      assert.ok(addFamily(broker, 'p', ['a', 'b'], 'new'))
    },
  },
  'a second replacement': {
    old: ['old.1', 'old.2'],
    start: (broker: MemoryBroker) => {
      replaceFamily(broker, 'p', 'between', ['x'])
      replaceFamily(broker, 'p', 'new', ['a', 'b'])
    },
  },
  'a replacement of a running parent': {
    old: [],
    start: (broker: MemoryBroker) => {
      const family = JSON.stringify({ body: 'new', children: [{ body: 'a' }, { body: 'b' }] })
      replace(broker, 'p', family, 0, { ...AFTER, [FAMILY_HEADER]: 'true', '##replace': 'new' })
    },
  },
}
const RESTARTS = {
  none: (broker: MemoryBroker) => broker,
  shutdown: (broker: MemoryBroker) => broker.reopen(),
  'long shutdown': (broker: MemoryBroker) => (broker.pass(2_000), broker.reopen(60_000)),
  kill: (broker: MemoryBroker) => broker.afterKill(),
  'kill after a checkpoint': (broker: MemoryBroker) => (broker.pass(2_000), broker.afterKill()),
}

for (const [name, { old, start }] of Object.entries(STARTS)) {
  for (const [how, restart] of Object.entries(RESTARTS)) {
    test(`${name} waits for every earlier run, and no other job does; restart: ${how}`, async () => {
      for (const settings of [{}, { fair_by: 'key' }]) {
        const first = familyBroker({ dedupe_for: '1h', max_run_time: '1d', ...settings })
        const earlier = new Worker(first.c)
        addFamily(first, 'p', old, 'old')
        first.pass(2_000)
        const runs = earlier.takeLeased()
        assert.equal(runs.length, Math.max(old.length, 1))
        await start(first)
        first.pass(5)
        const broker = await restart(first)
        const worker = broker === first ? earlier : new Worker(broker.c, holderOf(1, 2))
        addFamily(broker, 'q', ['other'])
        for (const [at, run] of runs.entries()) {
          assert.ok(worker.renew(...runs.slice(at)).every((outcome) => outcome === 'done'))
          broker.pass(PERIOD_MS / 4)
          assert.deepEqual(worker.takeRuns(), at === 0 ? ['other#1'] : [])
          worker.req(run)
        }
        // A postponement that a checkpoint has restored lasts up to 5 s.
        broker.pass(broker === first ? 1 : 5_000)
        assert.deepEqual(worker.takeRuns().toSorted(), ['a#1', 'b#1'])
        assert.deepEqual(broker.errors, [])
      }
    })
  }
}
