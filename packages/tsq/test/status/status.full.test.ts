import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import type { Clock } from '@tsq/broker'
import { clusterStatus } from '@tsq/admin'
import { lockDataPath } from '@tsq/daemon'
import { runCommand } from '@tsq/daemon/command'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { CapturedIo, Client, findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { commands } from '../../src/commands.ts'
import { inspector } from '../../src/status/inspect.ts'
import type { Report } from '../../src/status/report.ts'
import { stateFile } from '../../src/up/cluster.ts'
import { upOptions } from '../../src/up/options.ts'
import { startNsqd, tsq, tsqWith } from '../support/tsq.ts'

const at = (address: string) => `--nsqd-http-address=${address}`

async function statusOf(...flags: string[]) {
  const { code, out } = await tsq('status', '--json', ...flags)
  const report = JSON.parse(out) as Report
  assert.equal(code, report.ok ? 0 : 1)
  assert.ok(report.findings.every(({ cause, next }) => cause !== '' && next !== ''))
  return { ...report, codes: report.findings.map((one) => `${one.level} ${one.code}`) }
}

test('a notice leaves a cluster healthy, and says what to do', async (t) => {
  const nsqd = await startNsqd(t)
  nsqd.broker.topic('orders' as never).setPaused(true)
  const { code, out } = await tsq('status', at(nsqd.httpAddress))
  assert.equal(code, 0)
  assert.match(out, /^NODE +HEALTH +UP +CLOCK +DISK-FREE +REPLICATION\n127\S+ +OK /)
  assert.match(
    out,
    /^notice: topic orders is paused\n {2}.*without an end\. To resume: tsq topic unpause orders\n/m,
  )
  assert.match(out, /\nhealthy, \d notices?\n$/)
})

for (const hasChannel of [true, false])
  test(`--max-unconsumed fails the command once a backlog has had no consumer for that long, ${hasChannel ? 'with' : 'without'} a channel`, async (t) => {
    const nsqd = await startNsqd(t)
    await fetch(`http://${nsqd.httpAddress}/pub?topic=t`, { method: 'POST', body: 'm' })
    if (hasChannel)
      await fetch(`http://${nsqd.httpAddress}/channel/create?topic=t&channel=c`, { method: 'POST' })
    const levelOf = async (...flags: string[]) =>
      (await statusOf(at(nsqd.httpAddress), ...flags)).codes.filter((one) =>
        one.endsWith('NO_CONSUMER'),
      )
    await levelOf()
    const { clock } = nsqd.broker
    const now = clock.now.bind(clock)
    let aheadMs = 20_000
    t.mock.method(clock, 'now', () => now() + aheadMs)
    assert.deepEqual(await levelOf('--max-unconsumed=5m'), ['notice NO_CONSUMER'])
    aheadMs = 300_000
    assert.deepEqual(await levelOf('--max-unconsumed=5m'), ['error NO_CONSUMER'])
    assert.deepEqual(await levelOf(), ['notice NO_CONSUMER'])
  })

test('a node that does not respond is listed, and fails the command', async (t) => {
  const [nsqd, gone] = [await startNsqd(t), `127.0.0.1:${await findFreePort()}`]
  const { ok, nodes, codes } = await statusOf(at(nsqd.httpAddress), at(gone))
  assert.deepEqual(
    [ok, codes[0], nodes.map(({ address, health }) => [address, health])],
    [
      false,
      'error UNREACHABLE',
      [
        [nsqd.httpAddress, 'OK'],
        [gone, 'unreachable'],
      ],
    ],
  )
})

test('similar notices share a line, and are only counted beside an error', async (t) => {
  const [nsqd, gone] = [await startNsqd(t), `127.0.0.1:${await findFreePort()}`]
  for (let i = 0; i < 5; i++) nsqd.broker.topic(`t${i}` as never).setPaused(true)
  const textOf = async (...flags: string[]) =>
    (await tsq('status', at(nsqd.httpAddress), ...flags)).out
  const folded = await textOf(at(gone))
  assert.match(
    folded,
    /^error: .*\n.*\n\nnot shown: .*PAUSED \(5\)\n.*--all\.\n\nok to stop.*\n1 error, /m,
  )
  assert.doesNotMatch(folded, /^notice/m)
  assert.deepEqual((await textOf()).match(/^notice: topic.*/gm), [
    'notice: topic t0 is paused (and 4 more of this kind)',
  ])
  assert.equal((await textOf(at(gone), '--all')).match(/^notice: topic/gm)!.length, 5)
})

test('a node whose clock differs is named', async (t) => {
  const [right, wrong] = [await startNsqd(t), await startNsqd(t)]
  t.mock.method(wrong.broker.clock as Required<Clock>, 'systemMs', () => Date.now() + 3_600_000)
  const { ok, findings } = await statusOf(at(right.httpAddress), at(wrong.httpAddress))
  assert.deepEqual([ok, findings[0]!.code], [false, 'CLOCK_DIFFERENCE'])
  assert.ok(findings[0]!.cause.startsWith(`The clock of ${wrong.httpAddress} is 60 min ahead`))
})

test('a warning about tsq up is exit code 1, whatever address the environment has', async (t) => {
  const [right, wrong] = [await startNsqd(t), await startNsqd(t)]
  t.mock.method(wrong.broker.clock as Required<Clock>, 'systemMs', () => Date.now() + 3_600_000)
  using folder = new TempFolder('status')
  const data = path.join(folder.path, upOptions.data.default)
  mkdirSync(data)
  const lock = await lockDataPath(data)
  const daemons = [right, wrong].map(({ httpAddress }, i) => ({
    name: `nsqd-${i + 1}`,
    state: 'up',
    host: '127.0.0.1',
    http: Number(httpAddress.split(':')[1]),
  }))
  writeFileSync(stateFile(data), JSON.stringify({ pid: process.pid, daemons }))
  const before = process.cwd()
  process.chdir(folder.path)
  try {
    const env = { TSQ_CLI_NSQD_HTTP_ADDRESS: `127.0.0.1:${await findFreePort()}` }
    const plain = await tsqWith({ env }, 'status')
    assert.equal(plain.code, 1, plain.out)
    assert.match(plain.out, /^nsqd-1 +OK [^]*\n1 warning\b.*\n$/)
    const { ok, codes } = await statusOf()
    assert.deepEqual([ok, codes[0]], [false, 'warning CLOCK_DIFFERENCE'])
    assert.deepEqual((await statusOf(at(right.httpAddress))).daemons, [])
  } finally {
    process.chdir(before)
    await lock.release()
  }
})

test('on the default ports it finds a plain nsqd, or a tsq up with any folder', async (t) => {
  using folder = new TempFolder('status')
  mkdirSync(folder.at('nsqd-1'))
  const nsqd = await startNsqd(t, undefined, { dataPath: folder.at('nsqd-1') })
  // A test cannot listen on the default ports, so this node stands in for what is found there.
  const found = { lookupds: [], nsqds: [nsqd.httpAddress] }
  const options = { lookupds: [], nsqds: [], data: '', nsqdSecretFile: '', nsqdCaFile: '' }
  const inspect = inspector(
    { options, isGiven: () => false } as never,
    { wholeCluster: false, maxUnconsumedMs: 0 },
    (given) => clusterStatus({ ...given, servers: given.servers ?? found }),
  )
  const daemons = [{ name: 'nsqd-1', state: 'up', host: '127.0.0.1', http: nsqd.httpPort }]
  writeFileSync(stateFile(folder.path), JSON.stringify({ pid: process.pid, daemons }))
  const lock = await lockDataPath(folder.path)
  const supervised = await inspect()
  await lock.release()
  assert.deepEqual([supervised.ok, supervised.daemons.length], [true, 1])
  const plain = await inspect()
  assert.deepEqual([plain.ok, plain.daemons, plain.nodes.length], [true, [], 1])
  await nsqd.close()
})

test('without tsq up, an address in the environment counts like a flag', async (t) => {
  const nsqd = await startNsqd(t)
  const env = { TSQ_CLI_NSQD_HTTP_ADDRESS: nsqd.httpAddress }
  const plain = await tsqWith({ env }, 'status')
  assert.equal(plain.code, 0, plain.out)
  await nsqd.close()
  assert.equal((await tsqWith({ env }, 'status')).code, 1)
})

test('tsq ok-to-stop fails while a node is down, and can wait for it', async (t) => {
  const [first, second, down] = [
    await startNsqd(t),
    await startNsqd(t),
    `127.0.0.1:${await findFreePort()}`,
  ]
  const words = ['ok-to-stop', at(first.httpAddress), at(second.httpAddress), at(down)]
  const late = await tsq(...words, '--wait=50ms', '--json')
  assert.deepEqual(
    [late.code, JSON.parse(late.out)],
    [1, { ok: false, reasons: [`no answer from ${down}`], caveats: [] }],
  )
  const io = new CapturedIo({})
  const waiting = runCommand(commands, [...words, '--wait=1m'], io)
  await until('it waits', () => io.outcome.err.includes(`waiting: no answer from ${down}`))
  await startNsqd(t, undefined, { httpAddress: down })
  await waiting
  assert.equal(io.outcome.code, 0)
  assert.match(
    io.outcome.out,
    /^ok to stop one machine: yes \(the messages and schedules of its local topics wait .*share a host/,
  )
})

test('nodes that nsqlookupd hides, and those that are named beside it, are asked too', async (t) => {
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
    inactiveProducerTimeoutMs: 1,
  })
  const flag = `--lookupd-http-address=${lookupd.httpAddress}`
  const [nsqd, port] = [await startNsqd(t), await findFreePort()]
  const orphan = `http://${lookupd.httpAddress}/topic/create?topic=orders`
  assert.ok((await fetch(orphan, { method: 'POST' })).ok)
  assert.ok(
    (await statusOf(flag, at(nsqd.httpAddress))).codes.includes('notice TOPIC_WITHOUT_NODE'),
  )

  using frozen = await Client.open(lookupd.tcpAddress, '  V1')
  const identity = { broadcast_address: '127.0.0.1', tcp_port: 1, http_port: port, version: '1' }
  const body = Buffer.from(JSON.stringify(identity))
  frozen.send(Buffer.concat([Buffer.from('IDENTIFY\n'), Buffer.of(0, 0, 0, body.length), body]))
  const get = async (route: string) => (await fetch(`http://${lookupd.httpAddress}${route}`)).text()
  const isHidden = async () => {
    return (await get('/debug')).includes('client::') && (await get('/nodes')).includes('[]}')
  }
  await until('it is connected and hidden', isHidden)
  const { ok, nodes } = await statusOf(flag, at(nsqd.httpAddress))
  assert.deepEqual(
    [ok, nodes.at(-1)!.address, nodes.at(-1)!.health],
    [false, `127.0.0.1:${port}`, 'unreachable'],
  )
})

test('a node that is named beside nsqlookupd counts once, or is reported as not registered', async (t) => {
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
  })
  const flag = `--lookupd-http-address=${lookupd.httpAddress}`
  const listed = await startNsqd(t, undefined, { nsqlookupdTcpAddresses: [lookupd.tcpAddress] })
  const alias = at(listed.httpAddress.replace('127.0.0.1', 'localhost'))
  await until('it has registered', async () => (await statusOf(flag)).nodes.length === 1)
  const once = await statusOf(flag, alias)
  assert.deepEqual(
    once.nodes.map(({ address }) => address),
    [listed.httpAddress],
  )
  assert.ok(!once.codes.includes('notice NOT_REGISTERED'))

  const stray = await startNsqd(t)
  const gone = `127.0.0.1:${await findFreePort()}`
  const { nodes, findings } = await statusOf(flag, alias, at(stray.httpAddress), at(gone))
  assert.equal(nodes.length, 3)
  const { cause } = findings.find(({ code }) => code === 'NOT_REGISTERED')!
  assert.ok(cause.startsWith(`nsqlookupd does not list ${stray.httpAddress}, so`), cause)
  assert.ok(!(await statusOf(at(stray.httpAddress))).codes.includes('notice NOT_REGISTERED'))
})

test('finding no node is never healthy', async () => {
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
  })
  const flag = `--lookupd-http-address=${lookupd.httpAddress}`
  const empty = await statusOf(flag)
  await lookupd.close()
  assert.deepEqual(empty.codes, ['error NO_NODES'])
  const down = await statusOf(flag)
  assert.deepEqual([down.codes, down.lookupds[0]!.health], [['error UNREACHABLE'], 'unreachable'])
  using folder = new TempFolder('status')
  const none = await statusOf(`--data=${folder.path}`)
  assert.deepEqual([none.codes, none.daemons], [['error NO_CLUSTER'], []])
})

test('a node with a backlog is not called healthy if its advertised TCP port is closed', async (t) => {
  const lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
    broadcastAddress: '127.0.0.1',
  })
  t.after(() => lookupd.close())
  const options = { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }
  const open = await startNsqd(t, 1, options)
  const closed = await startNsqd(t, 2, { ...options, broadcastTcpPort: await findFreePort() })
  for (const { httpAddress } of [open, closed])
    await fetch(`http://${httpAddress}/pub?topic=t`, { method: 'POST', body: 'm' })
  const look = () => tsq('status', `--lookupd-http-address=${lookupd.httpAddress}`)
  await until('both are registered', async () => (await look()).out.includes('2 nodes answered'))
  const { code, out } = await look()
  assert.equal(code, 0)
  assert.ok(out.endsWith(`not checked: whether consumers can reach ${closed.httpAddress}\n`), out)
})

void test('a topic is not said to have no node while a node has yet to open its replicated topics', async () => {
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
  })
  const replicateTo = `--replicate-to=nats://127.0.0.1:${await findFreePort()}`
  await using nsqd = await NsqdProcess.start({
    flags: [replicateTo, '--replicate-assume-synced', '--node-id=1'],
  })
  const orphan = `http://${lookupd.httpAddress}/topic/create?topic=orders`
  assert.ok((await fetch(orphan, { method: 'POST' })).ok)
  const { out } = await tsq(
    'status',
    '--all',
    `--lookupd-http-address=${lookupd.httpAddress}`,
    at(nsqd.httpAddress),
  )
  assert.match(out, /not checked: .*replication on/)
  assert.doesNotMatch(out, /no running nsqd has/)
})
