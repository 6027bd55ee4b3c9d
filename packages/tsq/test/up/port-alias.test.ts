import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { test } from 'node:test'

import { claimPort, listen, openPortAlias } from '@tsq/daemon'

import { freePorts } from '../../src/up/free-ports.ts'
import { natsPorts } from '../../src/up/options.ts'

test('NATS moves only where it would take the ports of feeds', () => {
  assert.deepEqual(natsPorts(0, 4100), { tcp: 4183, route: 4184, http: 4182, alias: 4180 })
  assert.deepEqual(natsPorts(1, 4100), { tcp: 4280, route: 4281, http: 4282 })
})

test('an alias forwards until its port is claimed, and keeps its connections', async () => {
  const host = '127.0.0.1'
  await using echo = createServer((socket) => socket.on('error', () => {}).pipe(socket))
  await listen(echo, `${host}:0`)
  const [port = 0] = await freePorts(host, 1)
  const address = `${host}:${port}`
  using _alias = await openPortAlias(address, { host, port: (echo.address() as AddressInfo).port })
  const client = connect(port, host)
  const echoes = async (text: string): Promise<void> => {
    client.write(text)
    assert.equal(String(await once(client, 'data')), text)
  }
  await echoes('before')
  await claimPort(address, port)
  await using claimant = createServer()
  await listen(claimant, address)
  await echoes('after')
})
