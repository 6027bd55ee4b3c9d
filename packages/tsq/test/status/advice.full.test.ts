// Follows the advice of `tsq status` on real nodes, and runs its commands as they are printed.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { createServer, type Socket } from 'node:net'
import path from 'node:path'
import { test, type TestContext } from 'node:test'

import { testAdvice } from '@tsq/admin/testing'
import type { Clock } from '@tsq/broker'
import { Consumer } from '@tsq/broker/testing'
import { hashPassword } from '@tsq/daemon'
import type { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { Client, findFreePort, makeCertificates, TempFolder, until } from '@tsq/testing'

import { authorityCertificate } from '../../src/cluster/certificates.ts'
import { Queue } from '../../src/index.ts'
import { checkDaemons, daemonFindings } from '../../src/status/daemons.ts'
import type { Report } from '../../src/status/report.ts'
import { startNsqd, tsq, wordsOf } from '../support/tsq.ts'

const at = (address: string) => `--nsqd-http-address=${address}`

async function findingsAt(...flags: string[]) {
  return (JSON.parse((await tsq('status', '--json', ...flags)).out) as Report).findings
}

async function post(nsqd: Nsqd, target: string, body = ''): Promise<void> {
  const response = await fetch(`http://${nsqd.httpAddress}${target}`, { method: 'POST', body })
  assert.equal(response.status, 200, await response.text())
}

/** Nodes without NATS that have the topic `t` and its channel `c`. */
async function fleet(t: TestContext, count = 1) {
  const lookupd = await Nsqlookupd.start({ tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' })
  const flag = `--lookupd-http-address=${lookupd.httpAddress}`
  const registering = { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }
  const nodes: Nsqd[] = []
  for (let i = 0; i < count; i++) nodes.push(await startNsqd(t, undefined, registering))
  t.after(() => lookupd.close())
  const listed = async (route: string, expected: number) => {
    const response = await fetch(`http://${lookupd.httpAddress}${route}`)
    return ((await response.json()) as { producers?: unknown[] }).producers?.length === expected
  }
  await until('all have registered', () => listed('/nodes', count))
  for (const node of nodes) {
    await post(node, '/topic/create?topic=t')
    await post(node, '/channel/create?topic=t&channel=c')
  }
  if (count > 0) await until('all have the topic', () => listed('/lookup?topic=t', count))
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await tsq(...wordsOf(line), flag)
    assert.equal(code, 0, `${line}: ${err}`)
    return out
  }
  return { nodes, lookupd, registering, flag, run, listed, look: () => findingsAt(flag) }
}

/** One node with a consumer, on a clock that the test can advance. */
async function consumed(t: TestContext, settings: string, consumerSettings = {}) {
  const all = await fleet(t)
  const nsqd = all.nodes[0]!
  if (settings !== '') await all.run(`topic set t ${settings}`)
  const { clock } = nsqd.broker
  const now = clock.now.bind(clock)
  let aheadMs = 0
  t.mock.method(clock, 'now', () => now() + aheadMs)
  const channel = nsqd.broker.find('t')!.channels.get('c' as never)!
  const consumer = new Consumer(channel, { msgTimeoutMs: 900_000, ...consumerSettings })
  const publish = (...bodies: string[]) => post(nsqd, '/mpub?topic=t', bodies.join('\n'))
  /** Calls `each` every `seconds`, and lets nsqd take a sample after it. */
  const rounds = async (count: number, seconds: number, each?: () => unknown) => {
    for (let i = 0; i < count; i++) {
      aheadMs += seconds * 1_000
      await each?.()
      await (await fetch(`http://${nsqd.httpAddress}/stats?format=json`)).text()
    }
  }
  const failAll = () => consumer.take().forEach((one) => consumer.requeue(one, 0))
  return { ...all, nsqd, channel, consumer, publish, rounds, failAll }
}

const keyed = (count: number, keys: number) =>
  Array.from({ length: count }, (_, i) => `{"k":${i % keys}}`)

// ---- Differences between nodes ----

testAdvice('TOPIC_MISSING.create', async (follow, t) => {
  const { nodes, run, look, flag, registering, listed } = await fleet(t)
  await startNsqd(t, undefined, { ...registering, autoCreateTopics: false })
  await until('it has registered', () => listed('/nodes', 2))
  const unknown = (await look()).find(({ code }) => code === 'TOPIC_MISSING')
  assert.equal(unknown?.level, 'notice', 'the topic may be meant for one node')
  // As if the other node had been cut off from the command.
  await post(nodes[0]!, '/topic/create?topic=t&cluster=true')
  assert.equal((await tsq('status', '--check', flag)).code, 1)
  assert.match((await tsq('ok-to-stop', flag)).out, /a node lacks a topic/)
  await follow(look, async ({ level, commands }) => {
    assert.equal(level, 'warning')
    assert.deepEqual(commands.slice(0, 2), ['topic create t', 'channel create t c'])
    for (const command of commands.slice(0, 2)) await run(command)
  })
})

testAdvice('CHANNEL_MISSING.create', async (follow, t) => {
  const { nodes, run, look, flag } = await fleet(t, 2)
  await post(nodes[0]!, '/channel/create?topic=t&channel=audit')
  assert.equal((await tsq('status', flag)).code, 0, 'no message is missed yet')
  await post(nodes[1]!, '/pub?topic=t', 'm')
  await follow(look, async ({ level, cause, commands }) => {
    assert.equal(level, 'warning')
    assert.ok(cause.startsWith(`channel audit of t is missing on ${nodes[1]!.httpAddress},`), cause)
    await run(commands[0]!)
  })
})

test('a node that has missed the replacement of a channel causes a warning', async (t) => {
  const { nodes, flag } = await fleet(t, 2)
  for (const node of nodes) await post(node, '/channel/create?topic=t&channel=old')
  await post(nodes[0]!, '/channel/create?topic=t&channel=new')
  await post(nodes[0]!, '/channel/delete?topic=t&channel=old')
  await post(nodes[1]!, '/pub?topic=t', 'm')
  const { code, out } = await tsq('status', flag)
  assert.equal(code, 1)
  assert.match(out, /^warning: .*new of t is missing/m)
})

test('channels that each node has for itself, and ephemeral ones, leave a cluster healthy', async (t) => {
  const { nodes, flag } = await fleet(t, 2)
  for (const [i, node] of nodes.entries()) {
    await post(node, `/channel/create?topic=t&channel=host${i}`)
    await post(node, '/pub?topic=t', 'm')
  }
  await post(nodes[0]!, '/channel/create?topic=t&channel=tail%23ephemeral')
  const { code, out } = await tsq('status', '--all', flag)
  assert.deepEqual(
    [code, out.match(/\S+(?= of t is missing)/g)?.toSorted()],
    [0, ['host0', 'host1']],
  )
})

testAdvice('SETTINGS_DIFFER.named', async (follow, t) => {
  const { nodes, run, look } = await fleet(t, 2)
  const one = at(nodes[0]!.httpAddress)
  await tsq('topic', 'set', 't', 'max_attempts=7', one)
  await tsq('channel', 'set', 't', 'c', 'rate=7', one)
  await follow(look, async ({ commands: [show, ...changes] }) => {
    assert.match(await run(show!), /max_attempts.*7/)
    for (const change of changes) await run(change.replaceAll('<value>', '7'))
  })
})

for (const target of ['topic=t', 'topic=t&channel=c']) {
  const pause = `/${target.includes('channel') ? 'channel' : 'topic'}/pause?${target}`

  testAdvice('PAUSED.everywhere', async (follow, t) => {
    const { nodes, run, look } = await fleet(t, 2)
    for (const node of nodes) await post(node, pause)
    await follow(look, ({ commands }) => run(commands[0]!))
  })

  testAdvice('PAUSED.partly', async (follow, t) => {
    const { nodes, run, look } = await fleet(t, 2)
    await post(nodes[0]!, pause)
    await follow(look, async ({ cause, commands: [resume, pauseAll] }) => {
      assert.ok(cause.endsWith(`on ${nodes[0]!.httpAddress}, but not on ${nodes[1]!.httpAddress}`))
      await run(pauseAll!)
      assert.match((await look()).find(({ code }) => code === 'PAUSED')!.cause, /is paused$/)
      await run(resume!)
    })
  })
}

for (const restores of [true, false]) {
  testAdvice('TOPIC_RECREATED.settings', async (follow, t) => {
    const { nodes, run, look } = await fleet(t)
    await run('topic set t max_attempts=5')
    await run('channel set t c rate=7')
    await run('topic delete t --yes')
    await post(nodes[0]!, '/pub?topic=t', 'm')
    await follow(look, async ({ commands: [accept, ...restore] }) => {
      for (const line of restores ? restore : [accept!]) await run(line)
    })
  })
}

testAdvice('CLOCK_DIFFERENCE.synchronize', async (follow, t) => {
  const { nodes, look } = await fleet(t, 2)
  const { mock } = t.mock.method(
    nodes[1]!.broker.clock as Required<Clock>,
    'systemMs',
    () => Date.now() + 60_000,
  )
  await follow(look, () => mock.restore())
})

// ---- Consumers ----

testAdvice('ORDER_BOTTLENECK.batching', async (follow, t) => {
  const { nsqd, run, look, publish, rounds, channel, consumer } = await consumed(
    t,
    'order_by=json:/k',
  )
  // A limit on waiting must not hide the diagnosis.
  await run('topic set t alert_after=10m')
  consumer.leave()
  using client = await Client.open(nsqd.tcpAddress)
  client.command('IDENTIFY', '{"user_agent":"nsq_to_file/1.3.0 go-nsq/1.1.0","msg_timeout":900000}')
  await client.next()
  await client.subscribe('t', 'c', 200)
  await publish(...keyed(100, 5))
  await rounds(8, 10, () => client.command('NOP'))
  await follow(look, async ({ level, commands }) => {
    assert.equal(level, 'warning')
    await run(commands[0]!)
    await until('it has them all', () => channel.stats().inFlightCount === 100)
  })
})

testAdvice('ORDER_BOTTLENECK.one_per_key', async (follow, t) => {
  const { run, look, publish, rounds, consumer, channel } = await consumed(t, 'order_by=json:/k')
  await publish(...keyed(100, 5))
  await rounds(4, 30, () => consumer.finishAll())
  await follow(look, async ({ level, commands }) => {
    assert.equal(level, 'notice')
    await run(commands[0]!)
    await rounds(1, 30, () => consumer.finishAll())
    assert.equal(channel.own.pendingCount, 0)
  })
})

testAdvice('DELIVERY_STALLED.rate', async (follow, t) => {
  const { run, look, publish, rounds, consumer } = await consumed(t, 'rate=1')
  await publish(...keyed(200, 1))
  await rounds(3, 10, () => consumer.finishAll())
  await follow(look, async ({ commands }) => {
    await run(commands[0]!)
    await rounds(1, 1, () => consumer.finishAll())
  })
})

testAdvice('DELIVERY_STALLED.blocked_key', async (follow, t) => {
  const { run, look, publish, rounds, consumer, failAll } = await consumed(t, 'order_by=json:/k')
  await publish(...keyed(2, 1))
  await rounds(8, 10, failAll)
  await follow(look, async ({ commands }) => {
    await run(commands[0]!)
    failAll()
    await until('the next one comes', () => consumer.newest.attempts === 1)
    consumer.finishAll()
  })
})

for (const postpones of [true, false]) {
  testAdvice('DELIVERY_STALLED.failing', async (follow, t) => {
    const { run, look, publish, rounds, consumer } = await consumed(
      t,
      'max_attempts=10 retry=1m..10m',
    )
    const traffic = (isFailing: boolean) => async () => {
      await publish('m')
      for (const one of consumer.take()) {
        if (isFailing) consumer.requeue(one, 0)
        else consumer.finish(one)
      }
    }
    await rounds(8, 10, traffic(true))
    await follow(look, async ({ level, commands }) => {
      assert.equal(level, 'error')
      if (postpones) await run(commands[0]!)
      await rounds(8, 10, traffic(postpones))
    })
  })
}

testAdvice('CLIENT_GAVE_UP.attempts', async (follow, t) => {
  const { run, look, publish, rounds, consumer } = await consumed(t, '', { mayDiscard: true })
  const poison = async () => {
    await publish('m')
    await rounds(8, 1, () => {
      for (const one of consumer.take()) {
        if (one.attempts > 5) consumer.finish(one)
        else consumer.requeue(one, 0)
      }
    })
  }
  await poison()
  await follow(look, async ({ commands }) => {
    await run(commands[0]!)
    await rounds(1, 3_600)
    await poison()
  })
})

testAdvice('DEAD_LETTERS.list', async (follow, t) => {
  const { nsqd, run, look, publish, failAll } = await consumed(t, 'max_attempts=1')
  await publish('m')
  failAll()
  await until('it is stored', () => nsqd.broker.find('t.c.dead')?.stats().messageCount === 1)
  await follow(look, async ({ commands }) => {
    assert.match(await run(commands[0]!), /requeued/)
    await run('dead return t c --yes')
  })
})

for (const [id, body] of [
  ['POINTER_UNMATCHED.similar', '{"Customer":1}'],
  ['POINTER_UNMATCHED.absent', 'not JSON'],
] as const) {
  testAdvice(id, async (follow, t) => {
    const { run, look, publish } = await consumed(t, 'order_by=json:/customer')
    const traffic = () => publish(...Array.from({ length: 10 }, () => body))
    await traffic()
    await follow(look, async ({ commands }) => {
      await run(commands[0]!)
      await traffic()
    })
  })
}

testAdvice('FILTER_FIELD_MISSING.correct', async (follow, t) => {
  const { run, look, publish } = await consumed(t, 'retain_for=1h')
  await run('channel set t c filter=json:/type=paid')
  await publish('{"Type":"paid"}')
  await follow(look, ({ commands }) => run(commands[0]!))
})

testAdvice('MESSAGES_UNMATCHED.compare', async (follow, t) => {
  const { nsqd, run, look, publish, rounds } = await consumed(t, '')
  await run('channel set t c filter=json:/type=paid')
  const info = t.mock.method(nsqd.broker.find('t')!.logger, 'info')
  await publish('{"type":"paid"}', '{"type":"Paid"}')
  await follow(look, async ({ cause, commands }) => {
    assert.match(cause, /1 message that no channel's filter accepted/)
    const logged = info.mock.calls.filter((call) => /no channel's filter/.test(call.arguments[0]))
    assert.equal(logged.length, 1)
    await run(commands[0]!)
    await run('channel set t c filter=json:/type=paid,Paid')
    await publish('{"type":"Paid"}')
    await rounds(1, 3_600)
  })
})

// ---- Reaching the cluster ----

testAdvice('NO_CLUSTER.absent', async (follow, t) => {
  using folder = new TempFolder('status')
  const nsqd = await startNsqd(t)
  let flag = `--data=${folder.path}`
  await follow(
    () => findingsAt(flag),
    () => (flag = at(nsqd.httpAddress)),
  )
})

testAdvice('NO_NODES.start', async (follow, t) => {
  const { look, registering, listed } = await fleet(t, 0)
  await follow(look, async () => {
    await startNsqd(t, undefined, registering)
    await until('it has registered', () => listed('/nodes', 1))
  })
})

testAdvice('NOT_REGISTERED.register', async (follow, t) => {
  const { flag, lookupd, listed } = await fleet(t)
  const stray = await startNsqd(t)
  await follow(
    () => findingsAt(flag, at(stray.httpAddress)),
    async () => {
      const url = `http://${stray.httpAddress}/config/nsqlookupd_tcp_addresses`
      await fetch(url, { method: 'PUT', body: JSON.stringify([lookupd.tcpAddress]) })
      await until('it has registered', () => listed('/nodes', 2))
    },
  )
})

testAdvice('TOPIC_WITHOUT_NODE.start', async (follow, t) => {
  const { lookupd, run, look } = await fleet(t)
  await fetch(`http://${lookupd.httpAddress}/topic/create?topic=gone`, { method: 'POST' })
  await follow(look, ({ commands }) => run(`${commands[0]} gone --yes`))
})

testAdvice('UNREACHABLE.closed', async (follow, t) => {
  const httpAddress = `127.0.0.1:${await findFreePort()}`
  await follow(
    () => findingsAt(at(httpAddress)),
    () => startNsqd(t, undefined, { httpAddress }),
  )
})

testAdvice('CERTIFICATE_EXPIRING.nsqd', async (follow, t) => {
  // The test kit's certificates last for two days.
  const { cert, key } = makeCertificates()
  const nsqd = await startNsqd(t, undefined, { tlsCert: cert, tlsKey: key, httpsAddress: '' })
  const info = t.mock.method(nsqd.logger, 'info')
  await follow(
    () => findingsAt(at(nsqd.httpAddress)),
    async () => {
      writeFileSync(cert, authorityCertificate(key))
      await until('the reload', () =>
        info.mock.calls.some((call) => call.arguments[0].startsWith('TLS: reloaded')),
      )
    },
  )
})

testAdvice('UNREACHABLE.certificate', async (follow, t) => {
  const { cert, key, ca } = makeCertificates()
  const tls = { tlsCert: cert, tlsKey: key, httpsAddress: '127.0.0.1:0' }
  const flags = [at(`https://${(await startNsqd(t, undefined, tls)).httpsAddress}`)]
  await follow(
    () => findingsAt(...flags),
    () => flags.push(`--nsqd-tls-root-ca-file=${ca}`),
  )
})

testAdvice('UNREACHABLE.silent', async (follow, t) => {
  const sockets: Socket[] = []
  const frozen = createServer((socket) => sockets.push(socket))
  const port = await findFreePort()
  await once(frozen.listen(port, '127.0.0.1'), 'listening')
  const httpAddress = `127.0.0.1:${port}`
  await follow(
    () => findingsAt(at(httpAddress)),
    async () => {
      for (const socket of sockets) socket.destroy()
      await once(frozen.close(), 'close')
      await startNsqd(t, undefined, { httpAddress })
    },
  )
})

testAdvice('UNAUTHORIZED.secret', async (follow, t) => {
  using folder = new TempFolder('status')
  const users = [{ name: 'ann', password_hash: await hashPassword('a long password') }]
  const nsqd = await startNsqd(t, undefined, { users, httpAuth: true })
  const flags = [at(nsqd.httpAddress)]
  await follow(
    () => findingsAt(...flags),
    () => {
      const file = path.join(folder.path, 'secret')
      writeFileSync(file, 'ann:a long password')
      flags.push(`--nsqd-secret-file=${file}`)
    },
  )
})

testAdvice('NOT_ASKED.ask', async (follow, t) => {
  const other = await startNsqd(t)
  const replication = { state: 'open', peers: [{ address: other.httpAddress, home: 'other' }] }
  const replicated = createHttpServer((_, response) =>
    response.end(JSON.stringify({ health: 'OK', replication })),
  )
  const port = await findFreePort()
  await once(replicated.listen(port, '127.0.0.1'), 'listening')
  t.after(() => replicated.close())
  const flags = [at(`127.0.0.1:${port}`)]
  await follow(
    () => findingsAt(...flags),
    () => flags.push('--whole-cluster'),
  )
})

testAdvice('PROCESS_UNHEALTHY.restart', async (follow, t) => {
  const http = await findFreePort()
  const daemon = { name: 'nsqd-1', state: 'up', host: '127.0.0.1', http } as never
  await follow(
    async () => daemonFindings(await checkDaemons([daemon])),
    () => startNsqd(t, undefined, { httpAddress: `127.0.0.1:${http}` }),
  )
})

const FAR = '2099-01-01T00:00:00.000Z'

for (const target of ['topic set t', 'channel set t c']) {
  testAdvice('PAUSED.hold', async (follow, t) => {
    const { run, look } = await fleet(t, 2)
    await run(`${target} hold_until=${FAR}`)
    await follow(look, ({ level, cause, commands }) => {
      assert.match(`${level} ${cause}`, /^notice channel c of t .* until 2099-.*an operator/)
      return run(commands[0]!)
    })
  })
}

testAdvice('PAUSED.hold', async (follow, t) => {
  const { nodes, run, look } = await fleet(t)
  await using queue = new Queue('mail', { connection: nodes[0]!.httpAddress })
  await queue.hold(new Date(FAR))
  await queue.add({})
  await follow(look, ({ level, cause, commands }) => {
    assert.match(`${level} ${cause}`, /^warning .* 1 message waiting: an application/)
    return run(commands[0]!)
  })
})

testAdvice('PAUSED.configured_hold', async (follow, t) => {
  const nsqd = await startNsqd(t, undefined, { topics: [{ match: 't', hold_until: FAR }] })
  const flag = at(nsqd.httpAddress)
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=c')
  await follow(
    () => findingsAt(flag),
    ({ commands }) => tsq(...wordsOf(commands[0]!), flag),
  )
})

test('an error of nsqlookupd is shown', async (t) => {
  const { lookupd, flag } = await fleet(t)
  lookupd.logger.error('TCP: accept failed')
  const { code, out } = await tsq('status', flag)
  assert.equal(code, 1)
  assert.match(out, /^warning: nsqlookupd \S+ logged 1 error.*: TCP: accept failed$/m)
})
