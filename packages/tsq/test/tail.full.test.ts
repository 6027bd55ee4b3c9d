import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { test, type TestContext } from 'node:test'

import { Producer } from '@tsq/client'
import { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { RawJson } from '@tsq/protocol'
import { scriptOf, TempFolder, until } from '@tsq/testing'

import { spawnTsq, startNsqd, tsqIntoClosedPipe } from './support/tsq.ts'

/** A cluster in which the topic `orders` has three messages and no channel. */
async function startWithBacklog(t: TestContext): Promise<{ flag: string; nsqd: Nsqd }> {
  const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  const folder = new TempFolder('tail')
  const lookupd = await Nsqlookupd.start({ ...ports, broadcastAddress: '127.0.0.1' })
  t.after(() => lookupd.close())
  const nsqd = await Nsqd.start({
    ...ports,
    dataPath: folder.path,
    broadcastAddress: '127.0.0.1',
    nsqlookupdTcpAddresses: [lookupd.tcpAddress],
  })
  t.after(async () => {
    await nsqd.close()
    folder[Symbol.dispose]()
  })
  await fetch(`http://${nsqd.httpAddress}/mpub?topic=orders`, { method: 'POST', body: 'a\nb\nc' })
  const lookup = `http://${lookupd.httpAddress}/lookup?topic=orders`
  await until('the topic is registered', async () => (await fetch(lookup)).ok)
  return { flag: `--lookupd-http-address=${lookupd.httpAddress}`, nsqd }
}

test('--json prints each message on one line, with exact headers and binary bodies', async (t) => {
  const nsqd = await startNsqd(t)
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  const id = await producer.publishForId('orders', 'two\nlines')
  await producer.publish('orders', Buffer.of(0xff), {
    headers: { n: new RawJson('9007199254740993') },
  })
  const flag = `--nsqd-tcp-address=${nsqd.tcpAddress}`
  const { code, out } = await spawnTsq('tail', 'orders', '--json', '-n=2', flag)
  const [first = '', second = '', ...rest] = out.split('\n')
  assert.deepEqual([code, rest], [0, ['']])
  const { timestampNs, headers: _, ...fields } = JSON.parse(first) as Record<string, unknown>
  assert.match(String(timestampNs), /^\d{19}$/)
  const node = nsqd.tcpAddress
  assert.deepEqual(fields, { topic: 'orders', node, id, attempts: 1, body: 'two\nlines' })
  assert.match(second, /"bodyBase64":"\/w==","headers":\{"n":9007199254740993\}\}$/)
})

test('a closed pipe is a success, and finishes no message', async (t) => {
  const { flag, nsqd } = await startWithBacklog(t)
  const { code, err } = await tsqIntoClosedPipe('tail', 'orders', '--channel=billing', flag)
  assert.equal(code, 0, err)
  assert.doesNotMatch(err, /EPIPE|backlog/)
  assert.equal(nsqd.broker.find('orders')?.channels.get('billing' as never)?.own.pendingCount, 3)
})

test('it prints the backlog of a topic without channels, and takes nothing', async (t) => {
  const { flag, nsqd } = await startWithBacklog(t)
  const direct = `--nsqd-tcp-address=${nsqd.tcpAddress}`
  for (const flags of [[flag], [direct], [flag, '--since=1h']]) {
    const { code, out } = await spawnTsq('tail', 'orders', '-n=2', ...flags)
    assert.deepEqual([code, out], [0, 'a\nb\n'])
  }
  assert.equal((await spawnTsq('tail', 'orders', '--channel=c', '-n=3', flag)).out, 'a\nb\nc\n')
})

test('it refuses an ephemeral channel that would take the backlog', async (t) => {
  const { flag, nsqd } = await startWithBacklog(t)
  const { code, err } = await spawnTsq('tail', 'orders', '--channel=c#ephemeral', '-n=1', flag)
  assert.equal(code, 1)
  assert.match(err, /topic orders has no channel on \S+, so this tail would take its messages/)
  assert.equal(nsqd.broker.find('orders')?.stats().depth, 3)
})

test('it finds the cluster through the variable that the other commands share', async (t) => {
  const { flag } = await startWithBacklog(t)
  const env = { ...process.env, TSQ_CLI_LOOKUPD_HTTP_ADDRESS: flag.split('=')[1] }
  const child = spawn(
    process.execPath,
    [scriptOf('tsq'), 'tail', 'orders', '--channel=c', '-n=3'],
    { env },
  )
  t.after(() => child.kill())
  assert.equal(String(Buffer.concat(await child.stdout.toArray())), 'a\nb\nc\n')
})
