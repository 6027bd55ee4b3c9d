import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'

import { checkPorts, type Probe } from '../../src/up/port-conflicts.ts'

const DEFAULTS = {
  bind: '127.0.0.1',
  basePort: 4100,
  nsqd: 1,
  nsqlookupd: 1,
  gossip: false,
  nsqadmin: true,
  replicated: false,
  demo: 'none',
} as const

async function probed(changes: Partial<Parameters<typeof checkPorts>[0]>): Promise<string[]> {
  const addresses: string[] = []
  await checkPorts({ ...DEFAULTS, ...changes }, async (host, port) => {
    addresses.push(`${host} ${port}`)
    return false
  })
  return addresses
}

async function portsOf(changes: Parameters<typeof probed>[0]): Promise<string> {
  return (await probed(changes)).map((address) => address.split(' ')[1]).join(' ')
}

const nsq: Probe = async (_, port) => port === 4150 || port === 4161

test('every port on which another program listens is named, with its daemon', async () => {
  await assert.rejects(
    checkPorts(DEFAULTS, nsq),
    /address already in use: 127\.0\.0\.1:4150 \(nsqd-1\), 127\.0\.0\.1:4161 \(nsqlookupd-1\)\..*--base-port/,
  )
})

test('only the ports that the cluster will use are probed', async () => {
  assert.equal(await portsOf({}), '4150 4151 4160 4161 4171')
  assert.equal(await portsOf({ basePort: 0 }), '')
  assert.equal(
    await portsOf({ nsqd: 2, gossip: true, nsqadmin: false, demo: 'feeds' }),
    '4150 4151 4152 4250 4251 4252 4190 4191',
  )
  assert.equal(
    await portsOf({ nsqlookupd: 0, nsqadmin: false, replicated: true }),
    '4150 4151 4183 4182 4184 4280 4282 4281 4380 4382 4381',
  )
})

test('a wildcard bind is probed on the loopback addresses', async () => {
  assert.equal((await probed({ bind: '0.0.0.0' }))[0], '127.0.0.1 4150')
  assert.deepEqual((await probed({ bind: '::' })).slice(0, 2), ['127.0.0.1 4150', '::1 4150'])
  assert.equal((await probed({ bind: '127.0.0.2' }))[0], '127.0.0.2 4150')
})

test('a listener on the wildcard address is found without binding', async () => {
  await using other = createServer((socket) => socket.destroy())
  await once(other.listen(0, '0.0.0.0'), 'listening')
  const { port } = other.address() as AddressInfo
  const layout = { ...DEFAULTS, basePort: port - 71, nsqd: 0, nsqlookupd: 0 }
  await assert.rejects(checkPorts(layout), new RegExp(`127.0.0.1:${port} \\(nsqadmin\\)`))
})
