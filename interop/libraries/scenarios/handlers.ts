// Running jobs: outcomes, leases and stopping.

import assert from 'node:assert/strict'

import { until } from '@tsq/testing'

import { PATIENT } from '../driver.ts'
import { pick, type Scenarios, SHORT_LEASE_MS } from '../stage.ts'

const ENDLESS = { to: 'endless', ms: 600_000 }

export const HANDLERS: Scenarios = {
  async "runs each job of Node's Queue once, and no more at a time than it may"(stage) {
    await stage.caller({ orderBy: 'key' }).find('declares the queue')
    const queue = stage.queue()
    await queue.add({ to: 'änn' }, { id: 'one', key: 'k', name: 'welcome' })
    await queue.addBulk(Array.from({ length: 99 }, (_, i) => ({ data: { to: `${i}`, ms: i % 3 } })))
    const worker = stage.worker({ concurrency: 3 })
    await worker.seen('end', 100)
    await queue.addBulk(Array.from({ length: 4 }, () => ({ data: ENDLESS })))
    const begun = await worker.seen('begin', 103)
    const first = begun.find(({ subject }) => subject === 'änn')
    assert.deepEqual(pick(first, 'id', 'key', 'name', 'attempts'), ['one', 'k', 'welcome', 1])
    assert.deepEqual([begun.length, await stage.counts()], [103, [1, 3, 0]])
  },

  async 'runs the lowest priority first'(stage) {
    const caller = stage.caller()
    for (const priority of [5, 0, -5]) await caller.add({ to: `${priority}` }, { priority })
    const ended = await stage.worker().seen('end', 3)
    assert.deepEqual(
      ended.map(({ subject }) => subject),
      ['-5', '0', '5'],
    )
  },

  async 'reports errors, panics, rejections and postponements'(stage) {
    const caller = stage.caller({ attempts: 2, retry: '10ms..10ms' })
    await caller.add({ to: 'a', error: `no such user${'x'.repeat(20_000)}` }, { id: 'error' })
    await caller.add({ to: 'b', panic: 'out of range' }, { id: 'panic' })
    await caller.add({ to: 'c', reject: 'bad address' }, { id: 'reject' })
    await caller.add({ to: 'd', postponeMs: 7_200_000 }, { id: 'postpone' })
    await caller.add({ to: 'e' }, { id: 'good' })
    await caller.publish('7b', { id: 'garbled' })
    const [worker, queue] = [stage.worker(), stage.queue()]
    await until('four are dead', async () => (await queue.counts()).dead === 4, PATIENT)
    await worker.seen('end', 7)
    await worker.stop()
    for (const [id, attempts, error] of [
      ['error', 2, /no such user/],
      ['panic', 2, /out of range/],
      ['reject', 1, /bad address/],
      ['garbled', 2, /JSON/],
    ] as const) {
      const found = await caller.find(id)
      assert.deepEqual(pick(found, 'state', 'attempts'), ['dead', attempts])
      assert.match(String(found!['error']), error)
      assert.match(worker.output, error)
    }
    assert.deepEqual(pick(await caller.find('postpone'), 'state'), ['delayed'])
    assert.deepEqual(pick(await caller.find('good'), 'state', 'completed'), ['finished', true])
    const dead = await stage.nsqd.get(`/dead/list?topic=${stage.topic}&channel=workers`)
    assert.match(dead, /driver\.(py|go)/, 'a dead letter has the stack')
  },

  async 'runs a job again at once that is postponed by 0 or into the past'(stage) {
    const caller = stage.caller({ attempts: 1, retry: '1h' })
    for (const postponeMs of [0, -1_000])
      await caller.add({ to: `${postponeMs}`, postponeMs, postponeOnce: true })
    const begun = await stage.worker().seen('begin', 4)
    assert.deepEqual(
      begun.map(({ attempts }) => attempts),
      [1, 1, 1, 1],
    )
  },

  async 'starts no job while a handler holds the queue, and then runs its job first'(stage) {
    const caller = stage.caller({ attempts: 1 })
    await caller.add({ to: 'limited', postponeMs: 2_000, postponeOnce: true, holdsQueue: true })
    await caller.add({ to: 'next' })
    const begun = await stage.worker().seen('begin', 3)
    assert.deepEqual(
      begun.map((event) => pick(event, 'subject', 'attempts').join(' ')),
      ['limited 1', 'limited 1', 'next 1'],
    )
    assert.ok(begun[1]!.atMs - begun[0]!.atMs >= 1_990, 'the job is due earlier, but is held')
  },

  async 'keeps the lease of a handler that blocks, and finishes only that job after SIGTERM'(
    stage,
  ) {
    const queue = stage.queue()
    await queue.add({ to: 'slow', blockMs: SHORT_LEASE_MS + 1_000 }, { id: 'slow' })
    await queue.add({ to: 'next' })
    const worker = stage.worker({ leaseMs: SHORT_LEASE_MS })
    await worker.seen('begin')
    await worker.stop()
    assert.equal((await queue.find('slow'))?.outcome, 'completed')
    assert.deepEqual(await stage.counts(), [1, 0, 0])
  },

  async 'tells a handler that its lease is lost, and declares a deleted queue again'(stage) {
    const worker = stage.worker({ attempts: 7 })
    await stage.caller().add(ENDLESS)
    await worker.seen('begin')
    await stage.nsqd.postOk(`/topic/delete?topic=${stage.topic}`)
    await worker.seen('lost')
    await stage.nsqd.publish(stage.topic, '{"to":"next"}')
    await worker.seen('end')
    const settings = await stage.nsqd.get(`/topic/settings?topic=${stage.topic}&channel=workers`)
    assert.match(settings, /"max_attempts":"?7/)
    assert.match(worker.output, /lease lost/)
  },

  async 'fails a job at a max_run_time that is shorter than its lease'(stage) {
    await stage.caller({ attempts: 1, settings: { max_run_time: '1s' } }).add(ENDLESS)
    await stage.worker({ leaseMs: 600_000 }).seen('lost')
    await stage.nsqd.drained(stage.topic, 'workers')
    const dead = await stage.nsqd.get(`/dead/list?topic=${stage.topic}&channel=workers`)
    assert.match(dead, /ran longer than max_run_time/)
  },

  async 'tells a handler when it has been cut off for a lease'(stage) {
    const proxy = await stage.proxy()
    await stage.queue().add(ENDLESS)
    const worker = stage.worker({ urls: [proxy.url], leaseMs: SHORT_LEASE_MS })
    await worker.seen('begin')
    proxy.faultFor = () => 'silent'
    await worker.seen('lost')
    assert.match(worker.output, /has not confirmed its renewals/)
  },

  async 'starts no job whose lease has ended while the worker was frozen'(stage) {
    const proxy = await stage.proxy()
    await stage.queue().add({ to: 'a' })
    const worker = stage.worker({ urls: [proxy.url], leaseMs: SHORT_LEASE_MS })
    proxy.faultFor = (path) => void (path === '/receive' && worker.signal('SIGSTOP'))
    await until('the lease has ended', async () => (await stage.counts())[2] === 1, PATIENT)
    proxy.faultFor = () => undefined
    worker.signal('SIGCONT')
    await stage.nsqd.drained(stage.topic, 'workers')
    assert.deepEqual(
      worker.events('begin').map(({ attempts }) => attempts),
      [1],
    )
  },

  async 'tells a handler of a shutdown'(stage) {
    await stage.queue().add(ENDLESS)
    const worker = stage.worker()
    await worker.seen('begin')
    worker.signal('SIGTERM')
    await worker.seen('stopping')
  },

  async 'finishes a job whose handler has not seen that it was told to stop'(stage) {
    const proxy = await stage.proxy()
    proxy.faultFor = (path) => (path === '/extend' ? 'cut' : undefined)
    await stage.queue().add({ to: 'a', blockMs: SHORT_LEASE_MS + 1_500 })
    const worker = stage.worker({ urls: [proxy.url], leaseMs: SHORT_LEASE_MS })
    await worker.seen('end')
    await stage.nsqd.drained(stage.topic, 'workers')
    assert.equal(worker.events('begin').length, 1)
  },

  async 'does not finish a job whose handler was told to stop, if its lease has survived'(stage) {
    const proxy = await stage.proxy()
    await stage.queue().add(ENDLESS)
    const worker = stage.worker({ urls: [proxy.url], leaseMs: SHORT_LEASE_MS })
    await worker.seen('begin')
    proxy.faultFor = (path) => (path === '/extend' ? 'cut' : undefined)
    await worker.seen('lost')
    await worker.seen('begin', 2)
  },
}
