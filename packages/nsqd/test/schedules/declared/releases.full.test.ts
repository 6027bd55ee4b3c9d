// What declarations of different releases do to each other's schedules.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { freshFiles } from '@tsq/broker/testing'
import { withDefaults } from '@tsq/daemon'
import { Random, SEED } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { nsqdOptions, nsqdRules } from '../../../src/options/options.ts'
import { PlainNode } from '../../support/plain-node.ts'
import { SimulatedApi } from '../../support/simulated-api.ts'

const OPTIONS = withDefaults(nsqdOptions, { dataPath: '/data', nodeId: 1 }, nsqdRules)
const OLD = { cleanup: { every: '24h', body: 'cleanup' } }
const NEW = { ...OLD, invoices: { every: '5s', body: 'invoices' } }

async function start() {
  const timeline = new Timeline()
  const node = new PlainNode(timeline, new Random(SEED), OPTIONS, freshFiles())
  await timeline.until(() => node.isListening, 1_000)
  const api = new SimulatedApi(node)
  const send = async (method: string, target: string, body?: object) => {
    const { status, text } = await timeline.wait(api.request(method, target, JSON.stringify(body)))
    return { status, ...(text.startsWith('{') && JSON.parse(text)) }
  }
  const declare = (schedules: object, version = 0, more = '') =>
    send('PUT', `/channel/declare?topic=q&channel=c&queue=true${more}`, { schedules, version })
  const { incarnation } = await declare(NEW)
  const renew = async (schedules: object) =>
    assert.equal((await declare(schedules, 0, `&repeat=${incarnation}&renew=true`)).status, 200)
  return {
    timeline,
    node,
    send,
    declare,
    renew,
    /** Lets these workers run for a minute. */
    run: async (...workers: object[]) => {
      for (let i = 0; i < 6; i++) {
        await timeline.pass(10_000)
        for (const schedules of workers) await renew(schedules)
      }
    },
    names: async () =>
      (await send('GET', '/schedules')).schedules.map(({ name }: { name: string }) => name),
  }
}

test('a running worker restores what an older release has deleted, and loses no run', async () => {
  const { timeline, node, declare, renew, run, names } = await start()
  await declare(OLD)
  assert.deepEqual(await names(), ['cleanup'])
  await timeline.pass(10_000)
  await renew(NEW)
  await timeline.pass(100)
  assert.equal(node.broker.find('q')!.stats().messageCount, 2)
  await run(OLD, NEW)
  assert.deepEqual(await names(), ['cleanup', 'invoices'])
  const { revision } = node.broker.find('q')!.settings
  await run(NEW)
  assert.equal(node.broker.find('q')!.settings.revision, revision, 'agreeing workers write nothing')
})

test('a schedule that a release removes ends with the last worker that lists it', async () => {
  const { declare, run, names } = await start()
  await declare(OLD)
  await run(NEW, OLD)
  assert.deepEqual(await names(), ['cleanup', 'invoices'])
  await run(OLD)
  assert.deepEqual(await names(), ['cleanup'])
})

test('a renewal undoes neither an operator nor a higher version, and deletes nothing else', async () => {
  const { send, declare, run, names } = await start()
  await run(OLD)
  assert.deepEqual(await names(), ['cleanup', 'invoices'])
  await send('POST', '/schedule/delete?name=cleanup')
  await run(NEW)
  assert.deepEqual(await names(), ['invoices'])
  await declare({}, 2)
  await run(NEW)
  assert.deepEqual(await names(), [])
})

const HOURLY = { cleanup: { every: '1h', body: 'cleanup' } }

test("an older release's definition lasts until no running instance lists it", async () => {
  const { node, send, declare, renew, run } = await start()
  const shown = async () => (await send('GET', '/schedule?name=cleanup')).every
  await declare(HOURLY)
  const hourly = await shown()
  await declare(OLD)
  const daily = await shown()
  assert.notEqual(daily, hourly)
  for (const workers of [
    [HOURLY, OLD],
    [OLD, HOURLY],
  ]) {
    await run(...workers)
    await renew(HOURLY)
    assert.equal(await shown(), daily, 'releases that run side by side change nothing')
  }
  await run(HOURLY)
  assert.equal(await shown(), hourly)
  const { revision } = node.broker.find('q')!.settings
  await run(HOURLY)
  assert.equal(node.broker.find('q')!.settings.revision, revision, 'agreeing workers write nothing')
  await declare(OLD)
  assert.equal(await shown(), daily, 'the declarations still own the schedule')
})

test("a renewal keeps an operator's definition, and that of a higher version", async () => {
  for (const isOperator of [true, false]) {
    const { send, declare, run } = await start()
    const shown = async () => (await send('GET', '/schedule?name=cleanup')).every
    if (isOperator) await send('PUT', '/schedule?name=cleanup&topic=q', { every: '2h', body: 'x' })
    else await declare(OLD, 2)
    const before = await shown()
    assert.ok(before)
    await run(HOURLY)
    assert.deepEqual(await shown(), before)
  }
})

test('a declaration whose schedules do not fit is refused, and changes nothing', async () => {
  const { declare, names } = await start()
  const many = Array.from({ length: 1_001 }, (_, i) => [`s${i}`, OLD.cleanup])
  const { status, message } = await declare(Object.fromEntries(many))
  assert.deepEqual([status, message], [409, 'TOO_MANY_SCHEDULES'])
  assert.deepEqual(await names(), ['cleanup', 'invoices'])
})

test("a schedule's key is refused unless a setting uses it", async () => {
  const { node, send, declare, names } = await start()
  const keyed = { ...OLD.cleanup, key: 'k' }
  const call = { op: 'schedule', topic: 'q', id: 'own', definition: keyed }
  const setOwn = async () => (await send('POST', '/calls', { calls: [call] })).replies[0]
  const setNamed = () => send('PUT', '/schedule?name=named&topic=q', keyed)
  const declareNew = (settings: object) =>
    send('PUT', '/channel/declare?topic=new&channel=c&queue=true', {
      settings,
      schedules: { keyed },
    })
  for (const { status, message, detail } of [
    await declare({ keyed }),
    await setNamed(),
    await declareNew({}),
  ]) {
    assert.deepEqual([status, message], [400, 'INVALID_SCHEDULE'])
    assert.match(detail, /orders nothing/)
  }
  assert.equal((await setOwn()).code, 'INVALID_SCHEDULE')
  assert.deepEqual(await names(), ['cleanup', 'invoices'])
  assert.equal(node.broker.find('new'), undefined)

  assert.equal((await declareNew({ order_by: 'key' })).status, 200)
  await send('PUT', '/topic/settings?topic=q', { fair_by: 'key' })
  assert.equal((await declare({ other: keyed })).status, 200)
  assert.equal((await setNamed()).status, 200)
  assert.equal((await setOwn()).result, 'added')
})
