import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import { Client, until } from '@tsq/testing'

import { startNsqd, tsq } from '../support/tsq.ts'

async function post(nsqd: Nsqd, target: string, body = ''): Promise<string> {
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, { method: 'POST', body })
  assert.equal(response.status, 200)
  return response.text()
}

/** Runs a command against nsqd. Returns its exit code and what it printed, without the address of nsqd. */
async function run(nsqd: Nsqd, command: string, ...words: string[]): Promise<[number, string]> {
  const address = `--nsqd-http-address=${nsqd.httpAddress}`
  const { code, out, err } = await tsq(...command.split(' '), address, ...words)
  return [code, (out + err).replaceAll(`${nsqd.httpAddress}: `, '').trimEnd()]
}

/** `billing` fails each of these once, after which they are dead letters. */
async function makeDeadLetters(nsqd: Nsqd, bodies: readonly string[]): Promise<string[]> {
  await post(nsqd, '/topic/create?topic=orders')
  nsqd.broker.find('orders')!.changeSettings({ max_attempts: 1 })
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('orders', 'billing', 10)
  const ids: string[] = []
  for (const body of bodies) {
    await post(nsqd, '/pub?topic=orders', body)
    const { id } = await client.next()
    client.command(`REQ ${id} 0`)
    ids.push(id)
  }
  const hasAll = (): boolean =>
    nsqd.broker.find('orders.billing.dead')?.stats().messageCount === bodies.length
  await until('all are dead-lettered', hasAll)
  return ids
}

test('tsq dead shows the error text of a consumer, without max_attempts too', async (t) => {
  const nsqd = await startNsqd(t)
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('orders', 'billing', 10)
  const error = Buffer.from('no "customer" é\n\u001b[2J').toString('base64url')
  const long = Buffer.from('é'.repeat(5_000)).toString('base64url')
  for (const flags of [`dead error=${error}`, `uncounted default dead error=${long}`, 'dead']) {
    await post(nsqd, '/pub?topic=orders', 'body')
    client.command(`REQ ${(await client.next()).id} 0 ${flags}`)
  }
  const dead = (): number | undefined =>
    nsqd.broker.find('orders.billing.dead')?.stats().messageCount
  await until('all are dead-lettered', () => dead() === 3)
  const [, list] = await run(nsqd, 'dead list', '--why=rejected', 'orders', 'billing')
  assert.deepEqual(list.replaceAll(/^ {2}\w.*\) {2}/gm, '').split('\n'), [
    '3 dead letters',
    'rejected at delivery 1  body',
    '    no "customer" é',
    '    ·[2J',
    'rejected at delivery 1  body',
    `    ${'é'.repeat(255)}…${'é'.repeat(255)}`,
    'rejected at delivery 1  body',
  ])
})

test('tsq dead lists, returns and drops the dead letters of a channel', async (t) => {
  const nsqd = await startNsqd(t)
  const ids = await makeDeadLetters(nsqd, ['{"id":1}', '{"id":2}', '{"id":3}\u001b[2J', '{"id":4}'])
  const [code, list] = await run(nsqd, 'dead list', '--limit=3', 'orders', 'billing')
  assert.equal(code, 0)
  const [first, , , third, more] = list.split('\n')
  assert.equal(first, '4 dead letters')
  assert.match(
    third!,
    /^ {2}[0-9a-f]{16} {2}\d{4}-\S+Z {2}.* \(127\.0\.0\.1:\d+\) {2}requeued at delivery 1 {2}\{"id":3\}·\[2J$/,
  )
  assert.equal(more, '  … 1 more')
  assert.deepEqual(await run(nsqd, 'dead list', 'orders', 'biling'), [
    1,
    'tsq dead list: no nsqd has channel orders/biling; orders has one channel: write billing after the topic',
  ])
  const which = ['orders', 'billing']
  assert.deepEqual(await run(nsqd, 'dead return', ...which, ids[0]!), [0, '1 message returned'])
  assert.deepEqual(await run(nsqd, 'dead drop', '--where=json:/id=2', ...which), [
    0,
    '1 message dropped',
  ])
  assert.deepEqual(await run(nsqd, 'dead return', '--why=timed out', ...which), [
    0,
    '0 messages returned',
  ])
  for (const verb of ['return', 'drop']) {
    const [refusal, text] = await run(nsqd, `dead ${verb}`, ...which)
    assert.equal(refusal, 1)
    assert.match(text, /all dead letters of orders\/billing\. Nothing was changed.*--yes/)
    for (const id of ['typo', ids[0]!])
      assert.equal((await run(nsqd, `dead ${verb}`, ...which, id))[0], 1, `${verb} ${id}`)
  }
  const [partly, some] = await run(nsqd, 'dead return', ...which, `typo,${ids[2]}`)
  assert.equal(partly, 1)
  assert.match(some, /^1 message returned/)
  assert.deepEqual(await run(nsqd, 'dead return', ...which, '--yes'), [0, '1 message returned'])
  assert.deepEqual(await run(nsqd, 'dead list', ...which), [0, '0 dead letters'])
})

test('tsq dead reports invalid arguments and flags', async (t) => {
  const nsqd = await startNsqd(t)
  for (const words of [[], ['orders'], ['orders', 'billing', 'x', 'y']]) {
    const [code, text] = await run(nsqd, 'dead list', ...words)
    assert.equal(code, 2)
    assert.match(text, /^Usage: tsq dead list /m)
  }
})

test('tsq dead drop honours or refuses every selector', async (t) => {
  const nsqd = await startNsqd(t)
  const big = '{"id":9007199254740993}'
  await makeDeadLetters(nsqd, ['first', '{"id":9007199254740992}', big])
  const drop = (...words: string[]) => run(nsqd, 'dead drop', 'orders', 'billing', ...words)
  for (const word of ['', ',', '--where=', '--why=', '--limit=0', '--where=id=7', '--why=bored']) {
    assert.equal((await drop(word))[0], 2, word)
  }
  assert.match((await drop('--dry-run'))[1], /^3 messages .*\ndry run/)
  assert.match((await drop('--limit=1'))[1], /this would drop up to 1 dead letters/)
  assert.deepEqual(await drop('--limit=1', '--yes'), [0, '1 message dropped, 2 left'])
  assert.deepEqual(await drop('--where=json:/id=9007199254740992'), [0, '1 message dropped'])
  const { count, letters } = JSON.parse(
    (await run(nsqd, 'dead list', 'orders', 'billing', '--json'))[1],
  )
  assert.deepEqual([count, letters[0].body], [1, big])
})

test('tsq cancel removes a message, and reports the channels for which it is too late', async (t) => {
  const nsqd = await startNsqd(t)
  await post(nsqd, '/topic/create?topic=orders')
  for (const name of ['billing', 'mail']) {
    await post(nsqd, `/channel/create?topic=orders&channel=${name}`)
  }
  const id = await post(nsqd, '/pub?topic=orders&answer=id', 'm')
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('orders', 'mail', 1)
  await client.next()
  const advice = 'it is running in mail; to stop it, add --running'
  const response = [0, `cancelled for billing; too late for mail\n${advice}`]
  assert.match((await run(nsqd, 'cancel', 'orders', id, '--dry-run'))[1], /billing.*\n.*\ndry run/)
  assert.deepEqual(await run(nsqd, 'cancel', 'orders', id), response)
  assert.deepEqual(await run(nsqd, 'cancel', 'orders', '0123456789abcdef'), [
    1,
    'tsq cancel: no nsqd has message 0123456789abcdef',
  ])
})

test('tsq dead return keeps the dead letters that do not fit, and says so', async (t) => {
  const nsqd = await startNsqd(t)
  await makeDeadLetters(nsqd, ['1', '2', '3'])
  nsqd.broker.find('orders')!.changeSettings({ max_depth: 2, when_full: 'drop_oldest' })
  const [, output] = await run(nsqd, 'dead return', '--yes', 'orders', 'billing')
  assert.match(output, /2 messages returned, 1 left/)
  assert.match(output, /orders\/billing is at its max_depth/)
  const again = await post(nsqd, '/dead/return?topic=orders&channel=billing')
  assert.deepEqual(JSON.parse(again), { returned: 0, left: 1, full: true })
})

test('a max_depth that would not limit dead letters gets a warning, whose advice works', async (t) => {
  const nsqd = await startNsqd(t)
  await makeDeadLetters(nsqd, ['1', '2', '3'])
  const dead = 'orders.billing.dead'
  assert.deepEqual(await run(nsqd, 'topic set', 'orders', 'max_depth=2'), [0, 'OK'])
  const [, output] = await run(nsqd, 'topic set', dead, 'max_depth=2')
  assert.match(output, /warning: .*set when_full=drop_oldest/)
  assert.deepEqual(await run(nsqd, 'topic set', dead, 'when_full=drop_oldest', '--yes'), [0, 'OK'])
  assert.match((await run(nsqd, 'dead list', 'orders', 'billing'))[1], /^2 dead letters/)
})
