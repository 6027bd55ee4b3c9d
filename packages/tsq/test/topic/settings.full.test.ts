import assert from 'node:assert/strict'
import { test } from 'node:test'

import { startNsqd, tsq } from '../support/tsq.ts'

test('tsq topic and tsq channel change and show settings on every node', async (t) => {
  const start = () => startNsqd(t, undefined, { maxReqTimeoutMs: 3_600_000 })
  const nodes = [await start(), await start()]
  const addresses = nodes.map(({ httpAddress }) => httpAddress).toSorted()
  const flags = addresses.map((address) => `--nsqd-http-address=${address}`)
  const all = addresses.map((address) => `${address}: OK\n`).join('')
  // A topic that no node has is created on all.
  const set = await tsq('topic', 'set', ...flags, 'orders', 'max_depth=1024MB', 'rate=5')
  assert.deepEqual([set.code, set.out], [0, all])
  assert.match(set.err, /^.*has been created\n.*note: orders is now listed on 2 nodes.*\n$/)

  const shown = await tsq('topic', 'show', ...flags, 'orders')
  assert.ok(shown.out.startsWith(`${addresses.join(', ')}\n`), shown.out)
  assert.match(shown.out, /^ {2}max_depth +1GB {2}\(set here\)\n {2}when_full +refuse$/m)
  assert.deepEqual([shown.code, shown.err], [0, ''])

  nodes[0]!.broker.find('orders')!.channel('mail' as never)
  const mail = await tsq('channel', 'set', ...flags, 'orders', 'mail', 'rate=2')
  assert.equal(mail.code, 1)
  assert.match(mail.out, /: OK\n/)
  assert.match(mail.err, /CHANNEL_NOT_FOUND/)
  assert.match(mail.err, /create it first: tsq channel create orders mail\n/)
  const ofChannel = await tsq('channel', 'show', flags[0]!, flags[1]!, 'orders', 'mail')
  assert.match(ofChannel.out, /max_depth +1GB {2}\(the topic\)\n.*\n {2}rate +2 {2}\(set here\)/)

  const long = await tsq('topic', 'set', ...flags, 'orders', 'retry=1s..2h')
  assert.match(long.err, /: INVALID_SETTING retry="1s..2h": must be off, or min..max such as/)
  const missing = await tsq('topic', 'show', ...flags, 'nosuch')
  assert.deepEqual(missing, { code: 1, out: '', err: 'tsq topic show: no nsqd has topic nosuch\n' })

  const risky = await tsq(
    'topic',
    'set',
    ...flags,
    'orders',
    'max_attempts=10',
    'max_reported_attempts=0',
  )
  assert.match(risky.err, /^tsq topic set: warning: max_attempts=10: go-nsq and pynsq finish .*\n$/)
  assert.deepEqual([risky.code, risky.out], [0, all])

  const unset = await tsq('topic', 'unset', flags[0]!, 'orders', 'max-depth')
  assert.equal(unset.out, `${addresses[0]}: OK\n`)
  const differing = await tsq('topic', 'show', ...flags, 'orders')
  assert.match(differing.out, /^the nodes differ$/m)
})

test('tsq channel show adds up the largest keys of all nodes, and prints them as text', async (t) => {
  const nodes = [await startNsqd(t), await startNsqd(t)]
  const flags = nodes.map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
  await tsq('channel', 'create', ...flags, 'jobs', 'work')
  const unused = await tsq('channel', 'set', ...flags, 'jobs', 'work', 'max_per_key=2')
  assert.match(unused.err, /no effect without fair_by/)
  const set = await tsq('channel', 'set', ...flags, 'jobs', 'work', 'fair_by=json:/t')
  assert.deepEqual([set.code, set.err], [0, ''])
  const body = ['{"t":"a\\u001b[2J"}', '{"t":7}', '{"t":7}', '{"t":7}', '{}', '{}'].join('\n')
  for (const { httpAddress } of nodes) {
    await fetch(`http://${httpAddress}/mpub?topic=jobs`, { method: 'POST', body })
  }
  const { out } = await tsq('channel', 'show', ...flags, 'jobs', 'work')
  assert.match(out, /\nKEY +WAITING +IN-FLIGHT\n7 +6 +0\n\(no key\) +4 +0\na\[2J +2 +0\n$/)
})

test('an invalid setting is refused before any node is contacted', async () => {
  const wrong = await tsq('topic', 'set', 'orders', 'rate=fast', 'max_dept=5')
  assert.deepEqual([wrong.code, wrong.out], [2, ''])
  assert.match(
    wrong.err,
    /rate="fast": must be .*0.1 to 1000000.*\nmax_dept: .*did you mean max_depth/,
  )
  for (const words of [
    ['show'],
    ['set', 'orders'],
    ['show', 'orders', 'rate'],
    ['sett', 'orders'],
  ]) {
    const { code, err } = await tsq('topic', ...words)
    assert.equal(code, 2)
    assert.match(err, /^Usage: tsq topic /m)
  }
})
