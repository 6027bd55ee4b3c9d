// Refusals, silence, several addresses, TLS and logins.

import assert from 'node:assert/strict'
import type { Socket } from 'node:net'

import { until } from '@tsq/testing'

import { PATIENT } from '../driver.ts'
import { pick, type Scenarios, SHORT_LEASE_MS } from '../stage.ts'

export const CONNECTIONS: Scenarios = {
  async 'goes on after 429, 502 and a later 401'(stage) {
    const [proxy, queue] = [await stage.proxy(), stage.queue()]
    proxy.fail({ '/receive': [429, 502, undefined, 429, 401], '/finish': [429, 401, 'cut'] })
    await queue.add({ to: 'ann', ms: 300 })
    const worker = stage.worker({ urls: [proxy.url], concurrency: 2 })
    await worker.logged('cannot receive')
    await queue.add({ to: 'bob' })
    await worker.seen('end', 2)
    await worker.stop()
    assert.deepEqual([worker.events('begin').length, await stage.counts()], [2, [0, 0, 0]])
  },

  async "repeats a request whose response is not nsqd's, and reads /info again"(stage) {
    const proxy = await stage.proxy()
    const caller = stage.caller({ urls: [proxy.url] })
    await caller.add({ to: 'ann' })
    proxy.fail({ '/pub': [404, 200, 302], '/calls': [200, 404] })
    const { id } = await caller.add({ to: 'bob' })
    assert.deepEqual(pick(await caller.find(id), 'state'), ['waiting'])

    proxy.fail({ '/info': [404, 200], '/channel/declare': [404], '/receive': [404, 200] })
    await stage.worker({ urls: [proxy.url] }).seen('end', 2)
    assert.ok(proxy.paths.lastIndexOf('/info') > proxy.paths.indexOf('/receive'))
    proxy.faultFor = () => 404
    const impatient = stage.caller({ urls: [proxy.url], timeoutMs: 300 })
    await assert.rejects(impatient.add({ to: 'eve' }), { isUnavailable: true })
  },

  async 'takes every ordinary spelling of an address'(stage) {
    const { httpAddress } = stage.nsqd
    for (const url of [httpAddress, `${httpAddress}/`, `HTTP://${httpAddress}/`])
      await stage.caller({ urls: [url] }).add({ to: 'ann' })
    assert.deepEqual(await stage.counts(), [3, 0, 0])
    const { login, secured } = stage.servers
    await stage.caller({ ...login, urls: [secured.httpsAddress] }).add({ to: 'ann' })
  },

  async "names the right port when it is given another of tsq's"(stage) {
    const { lookupd, webUi } = stage.servers
    for (const [address, what] of [
      [stage.nsqd.tcpAddress, 'TCP port'],
      [lookupd.tcpAddress, 'TCP port'],
      [lookupd.httpAddress, 'nsqlookupd'],
      [webUi.httpAddress, 'web UI'],
    ] as const) {
      await assert.rejects(stage.caller({ urls: [address] }).add({ to: 'ann' }), {
        code: 'NOT_SUPPORTED',
        isUnavailable: false,
        message: new RegExp(`(?=.*${what})(?=.*\\b4151\\b)`),
      })
    }
  },

  async 'repeats unanswered requests within the lease'(stage) {
    const proxy = await stage.proxy()
    proxy.fail({ '/receive': [undefined, 'silent'], '/extend': ['silent'], '/finish': ['silent'] })
    await stage.queue().add({ to: 'ann' })
    const worker = stage.worker({ urls: [proxy.url], leaseMs: SHORT_LEASE_MS })
    await worker.seen('end')
    await stage.nsqd.drained(stage.topic, 'workers')
    assert.deepEqual([worker.events('begin').length, await stage.counts()], [1, [0, 0, 0]])
  },

  async 'leaves a connection that has got a 503, and fails a call that no node answers'(stage) {
    const proxy = await stage.proxy()
    let first: Socket | undefined
    proxy.faultFor = (_, socket) => (socket === (first ??= socket) ? 503 : undefined)
    const { id } = await stage.caller({ urls: [proxy.url] }).add({ to: 'ann' })
    proxy.faultFor = () => 'silent'
    const caller = stage.caller({ urls: [proxy.url], timeoutMs: 300 })
    await assert.rejects(caller.find(id), { code: 'TIMEOUT', isUnavailable: true })
  },

  async 'only probes a silent address, until it answers again'(stage) {
    const proxy = await stage.proxy()
    proxy.faultFor = () => 'silent'
    const config = { urls: [proxy.url, stage.url], leaseMs: SHORT_LEASE_MS }
    const [caller, worker] = [stage.caller(config), stage.worker({ ...config, channel: 'audit' })]
    for (let i = 0; i < 20; i++) await caller.publish('00')
    await worker.seen('message', 20)
    assert.ok(proxy.count('/info') < 20, 'not every publish has waited for it')
    proxy.fail({})
    await until('it is polled again', () => proxy.count('/receive') > 0, PATIENT)
  },

  async "works with TLS, a client certificate and an application's permissions"(stage) {
    const { login, secured } = stage.servers
    const caller = stage.caller(login)
    const { id } = await caller.add({ to: 'later' }, { delayMs: 600_000 })
    assert.deepEqual(pick(await caller.find(id), 'data'), [{ to: 'later' }])
    assert.deepEqual([await caller.cancel(id), await caller.cancel('0'.repeat(16))], [true, false])
    await caller.add({ to: 'ann' })
    const worker = stage.worker(login)
    await worker.seen('end')
    await worker.stop()

    const stranger = stage.caller({ urls: [`https://${secured.httpsAddress}`] })
    await assert.rejects(stranger.find(id), { code: 'BAD_CERTIFICATE', isUnavailable: false })
  },

  async 'does not start a worker that is configured wrongly'(stage) {
    const { login } = stage.servers
    for (const [config, error] of [
      [{ ...login, secret: 'app:wrong' }, /AUTH_FAILED/],
      [{ ...login, urls: [stage.url] }, /not an https URL/],
      [{ urls: [`redis://${stage.nsqd.httpAddress}`] }, /\b4151\b/],
      [{ settings: { 'dedupe-by': 'body' } }, /INVALID_SETTING/],
    ] as const) {
      const worker = stage.worker(config)
      assert.equal(await worker.exitCode(), 1)
      assert.match(worker.output, error)
    }
  },
}
