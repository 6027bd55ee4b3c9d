import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { Consumer } from '@tsq/client'
import { fallbackIdOf } from '@tsq/protocol'
import { until } from '@tsq/testing'

import { startNsqd, tsq } from '../support/tsq.ts'

/** A node whose channel shop/mail has a message of each type. */
async function shop(t: TestContext, ...types: string[]) {
  const { httpAddress } = await startNsqd(t)
  const admin = new Admin({ nsqd: httpAddress })
  t.after(() => admin.close())
  await admin.setTopicSettings('shop', { retain_for: '1h' })
  await admin.createChannel('shop', 'mail')
  const run = (...args: string[]) => tsq(...args, `--nsqd-http-address=${httpAddress}`)
  const publish = async (...bodies: string[]): Promise<void> => {
    const request = { method: 'POST', body: bodies.join('\n') }
    assert.equal(await (await fetch(`http://${httpAddress}/mpub?topic=shop`, request)).text(), 'OK')
  }
  await publish(...types.map((type) => JSON.stringify({ type })))
  return {
    admin,
    run,
    publish,
    set: (...args: string[]) => run('channel', 'set', 'shop', 'mail', ...args),
    waiting: async () => (await admin.countMessages('shop', 'mail')).waiting,
  }
}

test('a filter that would skip waiting messages needs consent', async (t) => {
  const { set, waiting, admin } = await shop(t, 'a', 'b', 'b')
  assert.equal((await set('filter=json:/type in a,b')).code, 0)
  const refused = await set('filter=json:/type in a')
  assert.match(refused.err, /skips 2 of 3 unfinished messages.*--yes/)
  assert.deepEqual([refused.code, await waiting()], [1, 3])
  assert.equal((await set('filter=json:/type in a', '--yes')).code, 0)
  assert.equal(await waiting(), 1)
  assert.equal((await admin.seek('shop', 'mail', 'beginning')).messages, 1)
})

test('a filter is refused if it is invalid, for a topic, or would skip protected messages', async (t) => {
  const { set, run, waiting } = await shop(t, 'a', 'b')
  assert.match((await set('filter=json:/type in a,')).err, /position 17/)
  assert.match(
    (await run('topic', 'set', 'shop', 'filter=name in a')).err,
    /only be set on a channel/,
  )
  assert.match(
    (await run('channel', 'set', 'shop', 'other', 'filter=name in a')).err,
    /create it first/,
  )
  await set('protected=yes')
  assert.match((await set('filter=json:/type in a', '--yes')).err, /is protected/)
  assert.equal((await set('filter=json:/type in a,b')).code, 0)
  assert.equal(await waiting(), 2)
})

test('only a declaration with a higher version narrows a filter', async (t) => {
  const { admin, waiting } = await shop(t, 'a', 'b')
  const declare = (types: string, version?: number) =>
    admin.declare('shop', 'mail', { settings: { filter: `json:/type in ${types}` }, version })
  await declare('a,b')
  const { settings, warnings } = await declare('a,c')
  assert.equal(settings['filter'], 'json:/type in a,b,c')
  assert.match(warnings.join(), /higher version/)
  assert.equal(await waiting(), 2)
  assert.deepEqual((await declare('a,c', 1)).warnings, [])
  assert.equal(await waiting(), 1)
})

test('old code does not bring back a filter that has been withdrawn', async (t) => {
  const { admin, waiting, publish } = await shop(t, 'a')
  const filter = 'json:/type in a'
  await admin.declare('shop', 'mail', { settings: { filter } })
  await admin.declare('shop', 'mail', { settings: { filter: null } })
  await publish('{"type":"b"}')
  await admin.declare('shop', 'mail', { settings: { filter } })
  await admin.declare('shop', 'mail', { settings: { filter: null }, defaults: { filter } })
  assert.equal(await waiting(), 2)
})

test('a declaration gives a protected channel no first filter, unless it is new', async (t) => {
  const { admin, set, waiting } = await shop(t, 'a', 'b')
  const settings = { filter: 'json:/type in a' }
  await set('protected=yes')
  assert.match((await admin.declare('shop', 'mail', { settings })).warnings.join(), /is protected/)
  assert.equal(await waiting(), 2)
  await admin.setTopicSettings('shop', { protected: 'yes' })
  const created = await admin.declare('shop', 'new', { settings, version: 1 })
  assert.equal(created.settings['filter'], settings.filter)
})

test('status names bodies that are not JSON, and a field that no message has', async (t) => {
  const { set, run, publish } = await shop(t, 'a')
  await set('filter=json:/type in a')
  await publish('{"type":"a"}', 'text')
  assert.match((await run('status')).out, /skipped 1 message whose body is not JSON/)
  await set('filter=header:kind in a', '--yes')
  await publish('{}', '{}')
  assert.match((await run('status')).out, /skipped 2 messages without header:kind/)
  await set('filter=json:/type in payed')
  await publish('{"type":["payed"]}', ...Array<string>(100).fill('{"type":"paid"}'))
  const { out } = await run('status', '--all')
  assert.match(out, /skipped 100 messages and matched none/)
  assert.match(out, /1 message whose json:.type is an object/)
})

test('list --where takes a filter', async (t) => {
  const { run } = await shop(t, 'order.paid', 'refund.sent', 'other')
  const { out } = await run('list', 'shop', 'mail', '--where=json:/type in order.paid,refund.*')
  assert.deepEqual(out.match(/order\.paid|refund\.sent|other/g), ['order.paid', 'refund.sent'])
})

test('a message that every filter has skipped is neither found nor cancelled', async (t) => {
  const { admin, set } = await shop(t, 'b')
  const { id } = (await admin.listMessages('shop', 'mail')).messages[0]!
  await set('filter=json:/type in a', '--yes')
  await assert.rejects(admin.findMessage('shop', id), { code: 'MESSAGE_NOT_FOUND' })
  await assert.rejects(admin.cancel('shop', id), { code: 'MESSAGE_NOT_FOUND' })
})

test('find says that the filters have skipped a stored message, by either id', async (t) => {
  const { admin, run, set, publish } = await shop(t, 'a')
  await admin.setTopicSettings('shop', { dedupe_by: 'json:/id' })
  await publish('{"id":"e1","type":"b"}')
  const { id } = await admin.findMessage('shop', { publishId: 'e1' })
  await set('filter=json:/type in a', '--yes')
  for (const name of ['e1', id!]) {
    const { code, err } = await run('find', 'shop', name)
    assert.match(err, /is stored, but no channel's filter has accepted it/)
    assert.equal(code, 1)
  }
  await admin.createChannel('shop', 'all', { from: 'beginning' })
  const { err } = await run('find', 'shop', 'e1', '--channel=mail')
  assert.match(err, /but the filter of channel mail has not accepted it/)
  assert.match((await run('find', 'shop', 'e2')).err, /never published/)
})

test('listings name a message by an id that finds it, not by a fallback id', async (t) => {
  const { httpAddress, tcpAddress } = await startNsqd(t)
  const run = (...args: string[]) => tsq(...args, `--nsqd-http-address=${httpAddress}`)
  await run('topic', 'set', 'shop', 'dedupe_by=json:/id')
  await run('channel', 'create', 'shop', 'mail')
  const fallback = fallbackIdOf('0f8fad5b-d9cb-469f-a165-70867728950e')
  const url = `http://${httpAddress}/pub?topic=shop&id=${fallback}`
  await fetch(url, { method: 'POST', body: '{"id":"e1"}' })
  const [, id] = /(\S+) +waiting/.exec((await run('list', 'shop', 'mail')).out)!
  assert.equal((await run('find', 'shop', id!)).code, 0)
  await run('channel', 'set', 'shop', 'mail', 'max_attempts=1')
  await using consumer = new Consumer({ topic: 'shop', channel: 'mail', nsqd: tcpAddress })
  consumer.run((message) => message.deadLetter('no'))
  let out = ''
  await until('the dead letter', async () => {
    out = (await run('dead', 'list', 'shop', 'mail')).out
    return out.includes('e1')
  })
  assert.ok(!out.includes(fallback), out)
})

test('a rare type of event does not fail the check, but a misspelled field does', async (t) => {
  const nsqd = await startNsqd(t)
  const at = `--nsqd-http-address=${nsqd.httpAddress}`
  using admin = new Admin({ nsqd: nsqd.httpAddress })
  const filters = {
    value: 'json:/type in refund',
    field: 'json:/refund/amount in *',
    typo: 'json:/tpye in paid',
  }
  for (const [name, filter] of Object.entries(filters))
    await admin.createChannel('shop', name, { settings: { filter } })
  const body = Array.from({ length: 200 }, () => '{"type":"paid"}').join('\n')
  await fetch(`http://${nsqd.httpAddress}/mpub?topic=shop`, { method: 'POST', body })
  let findings: { code: string; level: string; cause: string; failsCheck?: true }[] = []
  const areReported = async () => {
    const report = JSON.parse((await tsq('status', '--json', '--all', at)).out)
    findings = (report.findings as typeof findings).filter(
      ({ code }) => code === 'FILTER_FIELD_MISSING',
    )
    return findings.length === 3
  }
  await until('all three filters are reported', areReported, { everyMs: 500 })
  const failing = findings.filter(({ level, failsCheck }) => level !== 'notice' || failsCheck)
  assert.deepEqual(
    failing.map(({ cause }) => /typo/.test(cause)),
    [true],
  )
})
