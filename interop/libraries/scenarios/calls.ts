// Adding, finding, cancelling and publishing.

import assert from 'node:assert/strict'

import { until } from '@tsq/testing'
import { EventBus, Queue } from 'tsq'

import { PATIENT } from '../driver.ts'
import { pick, type Scenarios } from '../stage.ts'

const DAY_MS = 86_400_000
const ANN = { to: 'änn' }

export const CALLS: Scenarios = {
  async "declares what Node's Queue declares, and adds jobs that it runs"(stage) {
    const options = { id: 'a b&ü+', key: 'k/1', name: 'welcome' }
    await stage.caller({ orderBy: 'key' }).add(ANN, options)
    const connection = stage.nsqd.httpAddress
    await using control = new Queue(`${stage.topic}.node`, { connection, orderBy: 'key' })
    await control.ready()
    for (const channel of ['', '&channel=workers']) {
      const settingsOf = async (topic: string) =>
        pick(
          JSON.parse(await stage.nsqd.get(`/topic/settings?topic=${topic}${channel}`)),
          'settings',
        )
      assert.deepEqual(await settingsOf(stage.topic), await settingsOf(`${stage.topic}.node`))
    }
    const seen = await new Promise((resolve) => {
      stage.queue().work(({ id, key, name, data }) => resolve({ id, key, name, data }))
    })
    assert.deepEqual(seen, { ...options, data: ANN })
  },

  async 'finds and cancels delayed jobs, and stores an id once'(stage) {
    const [caller, queue] = [stage.caller({ orderBy: 'key' }), stage.queue()]
    const atMs = Date.now() + 14 * DAY_MS
    const options = { id: 'trial', atMs, key: 'k', name: 'n' }
    assert.deepEqual(await caller.add(ANN, options), { id: 'trial', duplicate: false })
    assert.deepEqual(await caller.add(ANN, options), { id: 'trial', duplicate: true })
    await assert.rejects(caller.add({ to: 'bob' }, options), { code: 'ID_TAKEN' })
    // Node spells the same data differently, and sends it over TCP.
    const again = await queue.add(ANN, { id: 'trial', key: 'k', name: 'n' })
    assert.equal(again.status, 'duplicate')
    const found = await caller.find('trial')
    assert.deepEqual(pick(found, 'state', 'data', 'key', 'name'), ['delayed', ANN, 'k', 'n'])
    assert.equal(Math.round((Number(found!['due']) - atMs) / 1_000 + 1), 1)
    assert.equal(await queue.cancel('trial'), 'cancelled')
    assert.equal(await caller.find('trial'), null)

    const { id } = await queue.add(ANN, { delay: '1d' })
    assert.deepEqual([await caller.cancel(id), await caller.cancel(id)], [true, false])
    const messageId = (await stage.nsqd.post(`/pub?topic=${stage.topic}&answer=id`, '1')).text
    assert.deepEqual(pick(await caller.find(messageId), 'state', 'data'), ['waiting', 1])
    assert.equal(await caller.cancel(messageId), true)
  },

  async 'repeats a call whose response is lost, and has it take effect once'(stage) {
    const proxy = await stage.proxy()
    const [caller, queue] = [stage.caller({ urls: [proxy.url] }), stage.queue()]
    proxy.fail({ '/pub': ['cut', 502, 429, 'cut'], '/calls': ['cut'] })
    const { id, duplicate } = await caller.add(ANN)
    assert.deepEqual([duplicate, await stage.counts()], [false, [1, 0, 0]])
    assert.deepEqual([await caller.cancel(id), proxy.count('/calls')], [true, 2])

    // The repeat must not bring back a job that was cancelled in between.
    proxy.faultFor = async () => ((await queue.cancel('own')) === 'cancelled' ? undefined : 'cut')
    assert.equal((await caller.add(ANN, { id: 'own' })).duplicate, false)
    assert.deepEqual(await stage.counts(), [0, 0, 0])
  },

  async 'adds a bulk in order and once, also if its response is lost'(stage) {
    const proxy = await stage.proxy()
    proxy.fail({ '/pub/batch': ['cut'] })
    const results = await stage
      .caller({ urls: [proxy.url] })
      .addBulk([
        { data: { to: 'a' }, id: 'a' },
        { data: { to: 'a' }, id: 'a' },
        { data: { to: 'delayed' }, delayMs: DAY_MS },
        { data: { to: 'replaced' }, id: 'b' },
        { data: { to: 'urgent' }, priority: -1 },
        { data: { to: 'b' }, id: 'b', replace: true },
        { data: ANN },
      ])
    assert.deepEqual(
      results.map(({ status, duplicate }) => status ?? duplicate),
      [false, true, false, false, false, 'replaced', false],
    )
    const ended = await stage.worker().seen('end', 4)
    assert.deepEqual(
      ended.map(({ subject }) => subject),
      ['urgent', 'a', 'b', 'änn'],
    )
  },

  async 'replaces a job, also while it runs'(stage) {
    await stage.caller().add(ANN, { id: 'one' })
    const caller = stage.caller()
    const statusOf = async (replace: unknown): Promise<unknown> =>
      (await caller.add({ to: 'bob', ms: DAY_MS }, { id: 'one', replace })).status
    assert.equal(await statusOf(true), 'replaced')
    assert.equal((await stage.worker().seen('begin'))[0]!.subject, 'bob')
    assert.deepEqual([await statusOf(true), await statusOf('after')], ['replaced', 'replaced'])
  },

  async 'gives a job its own attempts and backoff'(stage) {
    await stage
      .caller({ attempts: 1, retry: '1h..1h' })
      .add({ to: 'a', error: 'no' }, { id: 'a', attempts: 3, retry: '10ms' })
    await stage.worker().seen('end', 3)
    await stage.nsqd.drained(stage.topic, 'workers')
    assert.deepEqual(pick(await stage.queue().find('a'), 'state', 'attempts'), ['dead', 3])
  },

  async 'declares a schedule, and deletes it when it is left out'(stage) {
    const countWith = async (config: object): Promise<number> => {
      await stage.caller(config).find('declares the queue')
      return Number((await stage.nsqd.get('/schedules')).includes(`"${stage.topic}.tick"`))
    }
    const schedules = { tick: { every: '1s', data: ANN, name: 'report' } }
    const [job] = await stage.worker({ schedules }).seen('begin')
    assert.deepEqual(pick(job, 'subject', 'name'), ['änn', 'report'])
    assert.deepEqual(
      [await countWith({ schedules }), await countWith({}), await countWith({ schedules: {} })],
      [1, 1, 0],
    )
  },

  async 'declares a deleted queue again, and reports a full one'(stage) {
    const caller = stage.caller({ settings: { max_depth: 1 } })
    await caller.add(ANN)
    await stage.nsqd.postOk(`/topic/delete?topic=${stage.topic}`)
    const { id } = await caller.add(ANN, { delayMs: 14 * DAY_MS })
    assert.equal(await caller.cancel(id), true)
    await caller.add(ANN)
    await assert.rejects(caller.add(ANN), { code: 'TOPIC_FULL', isUnavailable: false })
  },

  async "declares a queue's deleted channel again before it adds a job"(stage) {
    const caller = stage.caller()
    await caller.add(ANN)
    await stage.nsqd.postOk(`/channel/create?topic=${stage.topic}&channel=audit`)
    await stage.nsqd.postOk(`/channel/delete?topic=${stage.topic}&channel=workers`)
    await caller.add(ANN)
    assert.deepEqual(await stage.counts(), [1, 0, 0])
    await stage.nsqd.postOk(`/channel/delete?topic=${stage.topic}&channel=workers`)
    await caller.add(ANN, { id: 'one', replace: true })
    assert.deepEqual(await stage.counts(), [1, 0, 0])
  },

  async 'declares a deleted topic again, with all its channels'(stage) {
    const caller = stage.caller()
    await caller.declare('billing', { dedupe_by: 'id' })
    await caller.declare('audit')
    await stage.nsqd.postOk(`/topic/delete?topic=${stage.topic}`)
    await caller.publish('00', { id: 'one' })
    await caller.publish('00', { id: 'one' })
    for (const channel of ['billing', 'audit'])
      assert.equal((await stage.nsqd.channel(stage.topic, channel))!.depth, 1)
  },

  async 'publishes nothing while only some of its declared channels exist'(stage) {
    const caller = stage.caller()
    await caller.declare('billing')
    await caller.declare('audit', { max_attempts: 7 })
    const audit = `topic=${stage.topic}&channel=audit`
    await stage.nsqd.postOk(`/channel/delete?${audit}`)
    await caller.publish('00', { id: 'one' })
    assert.equal((await stage.nsqd.channel(stage.topic, 'audit'))!.depth, 1)
    assert.match(await stage.nsqd.get(`/topic/settings?${audit}`), /"max_attempts":"?7/)
  },

  async 'stores a publish once whose response is lost'(stage) {
    const proxy = await stage.proxy()
    proxy.fail({ '/pub': ['cut'] })
    await stage.nsqd.postOk(`/topic/create?topic=${stage.topic}`)
    await stage.nsqd.postOk(`/channel/create?topic=${stage.topic}&channel=workers`)
    const { other } = stage.servers
    await stage.caller({ urls: [proxy.url, other.httpAddress] }).publish('00')
    assert.deepEqual([proxy.count('/pub'), await stage.counts()], [2, [1, 0, 0]])
    assert.ok(!(await other.get('/stats?format=json')).includes(`"${stage.topic}"`))
  },

  async "gives a consumed channel the defaults of Node's EventBus, also after a deletion"(stage) {
    const settingsOf = async (channel: string): Promise<unknown[]> => {
      const view = await stage.nsqd.get(`/topic/settings?topic=${stage.topic}&channel=${channel}`)
      const { settings } = JSON.parse(view) as { settings: object }
      return pick(settings, 'max_attempts', 'retry', 'retry_jitter', 'max_run_time')
    }
    await using bus = new EventBus({ connection: stage.nsqd.httpAddress })
    const caller = stage.caller()
    await caller.publish('00')
    const consumer = stage.worker({ channel: 'billing' })
    await consumer.seen('message')
    bus.consume(stage.topic, 'node', () => {})
    await bus.ready()
    assert.deepEqual(await settingsOf('billing'), await settingsOf('node'))

    await stage.nsqd.postOk(`/channel/delete?topic=${stage.topic}&channel=billing`)
    const exists = async () => (await stage.nsqd.channel(stage.topic, 'billing')) !== undefined
    await until('the channel is back', exists, PATIENT)
    await caller.publish('01')
    await consumer.seen('message', 2)
    assert.deepEqual(await settingsOf('billing'), await settingsOf('node'))

    await caller.declare('audit', { max_attempts: 9 })
    await caller.publish('02')
    await stage.worker({ channel: 'audit' }).seen('message')
    assert.deepEqual((await settingsOf('audit')).slice(0, 2), [9, '10s..1h'])
  },

  async 'stores an event once by the id in its body, unless it was given another'(stage) {
    const caller = stage.caller()
    await caller.declare('billing', { dedupe_by: 'json:/id' })
    const [event, anonymous] = ['{"id":"e1"}', '{}'].map((one) => Buffer.from(one).toString('hex'))
    for (const body of [event!, event!, anonymous!, anonymous!]) await caller.publish(body)
    await caller.publish(event!, { id: 'own' })
    assert.equal((await stage.nsqd.channel(stage.topic, 'billing'))!.depth, 4)
  },

  async 'publishes bytes with headers and a key to the channels that exist'(stage) {
    const caller = stage.caller()
    await caller.declare('billing', { order_by: 'off' })
    await caller.declare('audit')
    const headers = { Trace_ID: 'ü & "x"' }
    await caller.publish('fffe00', { id: 'one', key: 'k', headers })
    await caller.publish('fffe00', { id: 'one', key: 'k', headers })
    await caller.publish('c3a9')
    const consumer = stage.worker({ channel: 'billing' })
    const [first, second] = await consumer.seen('message', 2)
    assert.deepEqual(pick(first, 'subject', 'id', 'key'), ['fffe00', 'one', 'k'])
    assert.deepEqual(first!['headers'], { ...headers, '##id': 'one', '##key': 'k' })
    assert.equal(second!.subject, 'c3a9')
    await stage.nsqd.drained(stage.topic, 'billing')
    assert.equal((await stage.nsqd.channel(stage.topic, 'audit'))!.depth, 2)
  },
}
