// A new schedule waits for a node without replication that may have it.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { Admin } from '../src/api/admin.ts'
import { discover } from '../src/api/discover.ts'
import { TRANSPORT, type Transport } from '../src/api/transport.ts'
import { SourceError } from '../src/http/upstream-error.ts'
import type { Getter } from '../src/survey.ts'
import { producer } from './support/upstream.ts'

const [OWNER, OTHER, GONE] = ['127.0.0.1:1', '127.0.0.1:2', '127.0.0.1:3']
const TIMING = { every: '1h', body: '1' }
const SCHEDULE = { name: 's', topic: 't', ...TIMING }

/** @param awayMsAt how long the schedule's node has been away at a request; undefined while it runs. */
function setUp(t: TestContext, awayMsAt: (request: number, path: string) => number | undefined) {
  const setOn: string[] = []
  const reasons: string[] = []
  let requests = 0
  const request: Transport['request'] = async (node, { path, body }) => {
    const awayMs = awayMsAt(requests++, path)
    const running = awayMs === undefined ? [OWNER, OTHER] : [OTHER]
    if (path === '/nodes') return { producers: running.map((one) => producer(one)) }
    if (path === '/departed') {
      const owner = awayMs === undefined ? [] : [{ node: OWNER, age_ms: awayMs }]
      return { departed: [{ node: GONE, age_ms: 3_600_000 }, ...owner] }
    }
    if (!running.includes(node)) throw new SourceError('connection refused', node, 0)
    if (path === '/info') return { features: ['jobs', 'schedules', 'results'] }
    if (path === '/stats') return { topics: [] }
    if (path === '/schedules') return { schedules: node === OWNER ? [SCHEDULE] : [] }
    if (body?.includes('every')) setOn.push(node)
    return path === '/schedule' ? SCHEDULE : { settings: {}, limits: {} }
  }
  const api: Getter = {
    get: async (node, path, params, read) =>
      read(await request(node, { method: 'GET', path, params })),
  }
  const lookupds = ['lookupd:1']
  const transport: Transport = {
    lookupds,
    discover: (topic) => discover(api, { lookupds, nsqds: [] }, topic),
    request,
    close() {},
  }
  const options = { onWait: (reason: string) => void reasons.push(reason), [TRANSPORT]: transport }
  const admin = new Admin(options)
  t.after(() => admin.close())
  return { admin, setOn, reasons }
}

/** Advances the fake clock until the call ends. Returns the seconds that have passed. */
async function secondsUntil(t: TestContext, call: Promise<unknown>): Promise<number> {
  const start = Date.now()
  const ended = call.then(() => true)
  while (!(await Promise.race([ended, setImmediate(false)]))) {
    assert.ok(Date.now() - start < 120_000, 'the call does not end')
    t.mock.timers.tick(1_000)
  }
  return (Date.now() - start) / 1_000
}

const CALLS: Record<string, (admin: Admin) => Promise<unknown>> = {
  setSchedule: (admin) => admin.setSchedule('s', { topic: 't', ...TIMING }),
  declare: (admin) => admin.declare('t', 'c', { schedules: { s: TIMING } }),
}

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} finds the schedule of a node that returns at any moment`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    for (let back = 0; back < 30; back++) {
      const { admin, setOn } = setUp(t, (request) => (request < back ? 5 : undefined))
      await secondsUntil(t, call(admin))
      assert.deepEqual(setOn, [OWNER], `back at request ${back}`)
    }
  })

  test(`${name} creates the schedule once its node has been away for a minute`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const { admin, setOn, reasons } = setUp(t, () => 45_000 + Date.now())
    assert.equal(await secondsUntil(t, call(admin)), 15)
    assert.deepEqual(setOn, [OTHER])
    assert.deepEqual(reasons, [
      `cannot tell whether schedule s exists, for up to a minute: ${OWNER} may be restarting`,
    ])
  })

  test(`${name} waits no longer than a minute for a node that keeps leaving`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const { admin, setOn } = setUp(t, () => 5)
    assert.equal(await secondsUntil(t, call(admin)), 60)
    assert.deepEqual(setOn, [OTHER])
  })

  test(`${name} goes on waiting if the node stops again during an attempt`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const { admin, setOn } = setUp(t, (_, path) => {
      const isListedAndDown = Date.now() === 1_000 && path === '/nodes'
      return isListedAndDown || Date.now() >= 3_000 ? undefined : 5
    })
    assert.equal(await secondsUntil(t, call(admin)), 3)
    assert.deepEqual(setOn, [OWNER])
  })

  test(`closing Admin ends the wait of ${name}`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const { admin, setOn, reasons } = setUp(t, () => 5)
    const waiting = call(admin)
    await setImmediate()
    assert.equal(reasons.length, 1)
    admin.close()
    await assert.rejects(waiting, { code: 'CLOSED' })
    assert.deepEqual(setOn, [])
  })
}
