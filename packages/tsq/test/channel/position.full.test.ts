import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { hashPassword } from '@tsq/daemon'
import type { Nsqd } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { startNsqd, tsq } from '../support/tsq.ts'

/** An nsqd where three orders wait in the channel `slow`. */
async function start(t: TestContext): Promise<Nsqd> {
  const nsqd = await startNsqd(t)
  const url = `http://${nsqd.httpAddress}`
  await fetch(`${url}/topic/create?topic=orders`, { method: 'POST' })
  await fetch(`${url}/channel/create?topic=orders&channel=slow`, { method: 'POST' })
  await fetch(`${url}/mpub?topic=orders`, { method: 'POST', body: 'a\nb\nc' })
  return nsqd
}

/** Runs `tsq channel`. Returns its exit code and what it printed. */
async function channel(
  nsqd: Nsqd,
  verb: string,
  ...words: string[]
): Promise<readonly [number, string]> {
  const address = `--nsqd-http-address=${nsqd.httpAddress}`
  const { code, out, err } = await tsq('channel', verb, address, ...words)
  return [code, out + err]
}

function depthOf(nsqd: Nsqd, name: string): number | undefined {
  return nsqd.broker.find('orders')?.channels.get(name as never)?.own.pendingCount
}

test('tsq channel create starts in the past, but does not move an existing channel', async (t) => {
  const nsqd = await start(t)
  const [, preview] = await channel(nsqd, 'create', '--dry-run', 'orders', 'reports', '1h')
  assert.match(preview, /: 3 messages, from /)
  assert.equal(depthOf(nsqd, 'reports'), undefined)
  const [code, made] = await channel(nsqd, 'create', 'orders', 'reports', '1h')
  assert.equal(code, 0)
  assert.match(made, /: 3 messages, from /)
  assert.equal(depthOf(nsqd, 'reports'), 3)
  const [refused, why] = await channel(nsqd, 'create', 'orders', 'reports', 'end')
  assert.equal(refused, 1)
  assert.match(why, /channel reports already exists/)
  assert.equal(depthOf(nsqd, 'reports'), 3)
  assert.equal((await channel(nsqd, 'create', 'orders', 'reports', 'soon'))[0], 2)
})

test('tsq channel copy replaces a backlog only with --force, and creates none if it fails', async (t) => {
  const nsqd = await start(t)
  const [code, why] = await channel(nsqd, 'copy', 'orders', 'slwo', 'test')
  assert.equal(code, 1)
  assert.match(why, /no nsqd has channel orders\/slwo; .*\bslow\b.*\n$/)
  assert.equal(depthOf(nsqd, 'test'), undefined)
  assert.match((await channel(nsqd, 'copy', 'orders', 'slow', 'test'))[1], /: 3 messages, from /)
  nsqd.broker
    .find('orders')!
    .channels.get('test' as never)!
    .own.admin.empty()
  const [refused, advice] = await channel(nsqd, 'copy', 'orders', 'test', 'slow')
  assert.deepEqual([refused, depthOf(nsqd, 'slow')], [1, 3])
  assert.match(advice, /already exists.*--force/)
  assert.equal((await channel(nsqd, 'copy', 'orders', 'slow', 'test'))[0], 0)
  assert.equal(depthOf(nsqd, 'test'), 3)
  assert.equal((await channel(nsqd, 'copy', 'orders', 'slow', 'test', '--force', '--yes'))[0], 0)
})

test("tsq channel create reports the backlog that a topic's first channel skips", async (t) => {
  const nsqd = await startNsqd(t)
  await fetch(`http://${nsqd.httpAddress}/mpub?topic=orders`, { method: 'POST', body: 'a\nb' })
  assert.match(
    (await channel(nsqd, 'create', 'orders', 'first', 'end', '--yes'))[1],
    /; 2 unread skipped/,
  )
})

test('a copy does not get a limit at which the destination would refuse publishes', async (t) => {
  const nsqd = await start(t)
  const topic = nsqd.broker.find('orders')!
  topic.changeSettings({ max_depth: 1, when_full: 'drop_oldest' }, 'slow' as never)
  topic.changeSettings({ when_full: 'refuse' }, topic.channel('old' as never).name)
  const [code, text] = await channel(nsqd, 'copy', 'orders', 'slow', 'old')
  assert.equal(code, 0, text)
  assert.match(text, /max_depth of slow is not copied/)
  assert.deepEqual(topic.settings.view().channels['old'], { when_full: 'refuse' })
})

test("a copy gets the channel's settings, except a limit that would stop publishes", async (t) => {
  const nsqd = await start(t)
  const topic = nsqd.broker.find('orders')!
  topic.changeSettings({ order_by: 'json:/k', rate: 5, max_depth: 100 }, 'slow' as never)
  topic.changeSettings({ rate: 9 }, topic.channel('old' as never).name)
  for (const [name, rate] of [
    ['new', 5],
    ['old', 9],
  ] as const) {
    const [code, text] = await channel(nsqd, 'copy', 'orders', 'slow', name)
    assert.equal(code, 0, text)
    assert.match(text, /max_depth of slow is not copied/)
    assert.deepEqual(topic.settings.view().channels[name], { order_by: 'json:/k', rate })
  }
})

for (const permissions of [['subscribe'], ['subscribe', 'publish_only']]) {
  test(`a user with ${permissions.join(' and ')} can copy a channel, but not its settings`, async (t) => {
    const authorizations = [{ topic: 'orders', channels: ['.*'], permissions }]
    const users = [{ name: 'ann', password_hash: await hashPassword('a password'), authorizations }]
    const nsqd = await startNsqd(t, undefined, { users, httpAuth: true })
    const topic = nsqd.broker.topic('orders' as never)
    topic.changeSettings({ rate: 5 }, topic.channel('slow' as never).name)
    topic.channel('old' as never)
    using folder = new TempFolder('secret')
    writeFileSync(folder.at('secret'), 'ann:a password')
    const login = `--nsqd-secret-file=${folder.at('secret')}`
    for (const name of ['new', 'old']) {
      const [code, text] = await channel(nsqd, 'copy', login, 'orders', 'slow', name)
      assert.equal(code, 0, text)
      assert.match(text, /settings .*copied.* needs the permission "manage"/)
      assert.equal(depthOf(nsqd, name), 0)
      assert.equal(topic.settings.view().channels[name], undefined)
    }
  })
}

test("a refused copy leaves the destination's settings and backlog as they were", async (t) => {
  const nsqd = await start(t)
  const topic = nsqd.broker.find('orders')!
  topic.changeSettings({ order_by: 'json:/k', when_full: 'drop_oldest' }, 'slow' as never)
  topic.changeSettings({ max_depth: 1 }, topic.channel('old' as never).name)
  await fetch(`http://${nsqd.httpAddress}/mpub?topic=orders`, { method: 'POST', body: 'd\ne' })
  const [code, text] = await channel(nsqd, 'copy', 'orders', 'slow', 'old', '--force')
  assert.equal(code, 1)
  assert.match(text, /CHANNEL_FULL/)
  assert.deepEqual(topic.settings.view().channels['old'], { max_depth: 1 })
  assert.equal(depthOf(nsqd, 'old'), 2)
})

test('a full channel that drops is copied onto an existing one, with its limit', async (t) => {
  const nsqd = await start(t)
  const topic = nsqd.broker.find('orders')!
  const settings = { max_depth: 3, when_full: 'drop_oldest' }
  topic.changeSettings(settings, 'slow' as never)
  topic.channel('old' as never)
  const [code, text] = await channel(nsqd, 'copy', 'orders', 'slow', 'old')
  assert.equal(code, 0, text)
  assert.deepEqual([topic.settings.view().channels['old'], depthOf(nsqd, 'old')], [settings, 3])
})

test('a copy that may have taken effect keeps the settings, and says so', async (t) => {
  const nsqd = await start(t)
  const topic = nsqd.broker.find('orders')!
  topic.changeSettings({ order_by: 'json:/k' }, 'slow' as never)
  topic.channel('old' as never)
  t.mock.method(topic, 'channelSaved', () => Promise.reject(new Error('failed after the move')))
  const [code, text] = await channel(nsqd, 'copy', 'orders', 'slow', 'old')
  assert.equal(code, 1)
  assert.match(text, /old may have kept the copied settings order_by/)
  assert.deepEqual(topic.settings.view().channels['old'], { order_by: 'json:/k' })
})

test('a seek warns if it cannot read the first message', async (t) => {
  const nsqd = await start(t)
  const { log } = nsqd.broker.find('orders')!.own
  t.mock.method(log, 'chunkAt', () => undefined)
  t.mock.method(log, 'scanFrom', () => {
    throw new Error('EIO')
  })
  const [code, text] = await channel(nsqd, 'seek', 'orders', 'slow', 'beginning', '--dry-run')
  assert.equal(code, 0, text)
  assert.match(text, /: 3 messages\n[^]*cannot read the first message/)
})
