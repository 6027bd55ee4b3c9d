// Gives every address option of the libraries each spelling, and each of tsq's ports.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test, type TestContext } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { until } from '@tsq/testing'

import { Admin, Consumer, Producer, ProducerPool, Queue } from '../../src/index.ts'
import { Reader, Writer } from '../../src/nsqjs.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

const NAMES = {
  nsqdTcp: "nsqd's TCP port",
  nsqdHttp: "nsqd's HTTP port",
  lookupdTcp: "nsqlookupd's TCP port",
  lookupdHttp: "nsqlookupd's HTTP port",
  web: 'the port of the web UI',
}
type Port = keyof typeof NAMES
type Ports = Record<Port, string>

async function startAll(t: TestContext): Promise<Ports> {
  const local = '127.0.0.1:0'
  const broadcastAddress = '127.0.0.1'
  const lookupd = await Nsqlookupd.start({
    tcpAddress: local,
    httpAddress: local,
    broadcastAddress,
  })
  const nsqd = await startNsqd(t, undefined, { nsqlookupdTcpAddresses: [lookupd.tcpAddress] })
  const lookupdHttp = lookupd.httpAddress
  const web = await Nsqadmin.start({ httpAddress: local, lookupdHttpAddresses: [lookupdHttp] })
  t.after(() => Promise.all([web.close(), lookupd.close()]))
  const listTopics = () => tsq('topic', 'list', `--lookupd-http-address=${lookupdHttp}`)
  await until('nsqd has registered', async () => (await listTopics()).code === 0)
  return {
    nsqdTcp: nsqd.tcpAddress,
    nsqdHttp: nsqd.httpAddress,
    lookupdTcp: lookupd.tcpAddress,
    lookupdHttp,
    web: web.httpAddress,
  }
}

const ignore = (): void => {}

async function publish(producer: Producer | ProducerPool): Promise<void> {
  await using closing = producer as Producer
  await closing.on('error', ignore).publish('t', 'x')
}

async function subscribe(servers: object): Promise<void> {
  await using consumer = new Consumer({ topic: 't', channel: 'c', ...servers })
  await consumer.on('error', ignore).ready()
}

async function list(servers: object): Promise<void> {
  using admin = new Admin(servers)
  await admin.listTopics()
}

async function add(connection: never): Promise<void> {
  await using queue = new Queue('q', { connection })
  await queue.on('error', ignore).on('warning', ignore).add(1)
}

async function run(...args: string[]): Promise<void> {
  const { code, out, err } = await tsq(...args)
  if (code !== 0) throw new Error(out + err)
}

/** Each option with the ports that it takes, and a call that reaches the server. */
const OPTIONS: Record<string, [Port[], (address: never, ports: Ports) => Promise<void>]> = {
  'Producer nsqd': [['nsqdTcp'], async (nsqd) => publish(new Producer({ nsqd }))],
  'ProducerPool nsqd': [['nsqdTcp'], async (nsqd) => publish(new ProducerPool({ nsqd }))],
  'ProducerPool lookupd': [
    ['lookupdHttp'],
    async (lookupd) => publish(new ProducerPool({ lookupd })),
  ],
  'Consumer nsqd': [['nsqdTcp'], (nsqd) => subscribe({ nsqd })],
  'Consumer lookupd': [['lookupdHttp'], (lookupd) => subscribe({ lookupd })],
  'Admin nsqd': [['nsqdHttp'], (nsqd) => list({ nsqd })],
  'Admin lookupd': [['lookupdHttp'], (lookupd) => list({ lookupd })],
  'Queue connection': [['nsqdHttp', 'lookupdHttp'], add],
  'Queue address': [['nsqdHttp', 'lookupdHttp'], (address) => add({ address } as never)],
  'Queue tcpAddress': [
    ['nsqdTcp'],
    (tcpAddress, { nsqdHttp }) => add({ address: nsqdHttp, tcpAddress } as never),
  ],
  'tsq pub': [['nsqdTcp'], (at: string) => run('pub', 't', 'x', `--nsqd-tcp-address=${at}`)],
  'tsq topic list, nsqd': [
    ['nsqdHttp'],
    (at: string) => run('topic', 'list', `--nsqd-http-address=${at}`),
  ],
  'tsq topic list, nsqlookupd': [
    ['lookupdHttp'],
    (at: string) => run('topic', 'list', `--lookupd-http-address=${at}`),
  ],
}

test('every address option takes every ordinary spelling', async (t) => {
  const ports = await startAll(t)
  for (const [name, [[port], call]] of Object.entries(OPTIONS)) {
    const at = ports[port!]
    const spellings = [`${at}/`, ` HTTP://${at}/\n`, `nsq://${at}`, new URL(`http://${at}`)]
    const takesList = !/^Producer nsqd|tcpAddress/.test(name)
    for (const address of [...spellings, ...(takesList ? [`tcp://${at}/, ${at}`] : [])])
      await assert.doesNotReject(call(address as never, ports), `${name}: ${String(address)}`)
    await assert.rejects(call('redis://127.0.0.1:1' as never, ports), /to another system/, name)
  }
})

test('a wrong port fails without a timeout, and the error names the right one', async (t) => {
  const ports = await startAll(t)
  for (const [name, [right, call]] of Object.entries(OPTIONS)) {
    for (const port of Object.keys(NAMES) as Port[]) {
      if (right.includes(port)) continue
      const message = await call(ports[port] as never, ports).then(() => 'it works', String)
      const [found = '', advice = ''] = message.split('; use ')
      const context = `${name} at ${port}: ${message}`
      assert.ok(found.includes(`${ports[port]} is ${NAMES[port]}`), context)
      const knowsNumber = port === 'nsqdHttp' && right.includes('nsqdTcp')
      const expected = knowsNumber
        ? `its TCP port, ${ports.nsqdTcp.split(':')[1]}`
        : NAMES[right[0]!]
      assert.ok(advice.includes(expected), context)
      assert.doesNotMatch(message, /tried for|not ready after/, context)
    }
  }
})

test('a right address beside a wrong one is used', async (t) => {
  const { nsqdTcp, nsqdHttp, lookupdHttp, web } = await startAll(t)
  await publish(new ProducerPool({ nsqd: [nsqdHttp, nsqdTcp] }))
  await publish(new ProducerPool({ lookupd: [web, lookupdHttp] }))
  await publish(new ProducerPool({ nsqd: nsqdTcp, lookupd: web }))
  await subscribe({ lookupd: [nsqdHttp, lookupdHttp] })
})

test('tsq/nsqjs takes URLs too', async (t) => {
  const { nsqdTcp, lookupdHttp } = await startAll(t)
  await publish(new Producer({ nsqd: nsqdTcp }))
  const clients = [
    new Writer('http://127.0.0.1/', nsqdTcp.split(':')[1]!),
    new Reader('t', 'c', { nsqdTCPAddresses: `tcp://${nsqdTcp}/` }),
    new Reader('t', 'c', { lookupdHTTPAddresses: [`HTTP://${lookupdHttp}/`] }),
  ]
  for (const client of clients) {
    client.connect()
    await once(client as Writer, 'ready')
    await client.close()
  }
})
