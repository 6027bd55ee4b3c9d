import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { test } from 'node:test'

import { sized, until } from '@tsq/testing'

import { Proxy } from '../../src/capture/proxy.ts'
import { CollectedStream } from '../support/collected.ts'
import { frame } from '../support/sample-capture.ts'

async function listening(onConnection: (socket: Socket) => void) {
  const server = createServer(onConnection).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return { server, address: `127.0.0.1:${port}` }
}

function collected() {
  const connections: { client: CollectedStream; nsqd: CollectedStream }[] = []
  const failures: Error[] = []
  const options = {
    listen: '127.0.0.1:0',
    onBytes: () => {},
    onFailure: (error: Error) => void failures.push(error),
    onConnection: () => {
      const one = { client: new CollectedStream(), nsqd: new CollectedStream() }
      connections.push(one)
      return { fromClient: one.client, fromNsqd: one.nsqd }
    },
  }
  return { connections, failures, options }
}

function connectTo(address: string): Socket {
  const [host, port] = address.split(':')
  return connect(Number(port), host)
}

test('the proxy forwards and reports every byte', async () => {
  const ok = frame(0, 'OK')
  const nsqd = await listening((socket) => {
    socket.on('error', () => {})
    socket.on('data', () => socket.write(ok))
  })
  const { connections, options } = collected()
  const proxy = await Proxy.start({ ...options, to: nsqd.address })
  const client = connectTo(proxy.address)
  const sent = Buffer.concat([Buffer.from('  V2PUB a\n'), sized('x'.repeat(100_000))])
  client.write(sent)
  const [response] = (await once(client, 'data')) as [Buffer]
  assert.ok(response.subarray(0, ok.length).equals(ok))
  await until('all bytes are reported', () => connections[0]!.client.all.length === sent.length)
  assert.ok(connections[0]!.client.all.equals(sent))
  client.end()
  await until('the end is reported', () => connections[0]!.client.ended === 'fin')
  await proxy[Symbol.asyncDispose]()
  await until('nsqd is gone too', () => connections[0]!.nsqd.ended !== undefined)
  nsqd.server.close()
})

test('if nsqd is unreachable, the proxy reports it and closes the client', async () => {
  const gone = await listening(() => {})
  gone.server.close()
  const { failures, options } = collected()
  const proxy = await Proxy.start({ ...options, to: gone.address })
  const client = connectTo(proxy.address)
  client.on('error', () => {})
  client.resume()
  await once(client, 'close')
  assert.match(failures[0]!.message, /ECONNREFUSED/)
  await proxy[Symbol.asyncDispose]()
})
