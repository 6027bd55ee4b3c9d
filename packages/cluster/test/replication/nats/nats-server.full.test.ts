import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { test } from 'node:test'

import { silentLogger, StartupError } from '@tsq/daemon'

import { connectNats, type NatsLink } from '../../../src/replication/nats/nats.ts'
import { parseNatsAddress } from '../../../src/replication/nats/nats-server.ts'

const GOOD = { version: '2.15.3', max_payload: 1_048_576, jetstream: true }

/** The error from connecting to this server alone. */
async function connectTo(greeting: string, signal?: AbortSignal): Promise<NatsLink> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    sockets.push(socket)
    socket.on('error', () => {})
    socket.write(greeting)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { readonly port: number }
  try {
    return await connectNats({
      servers: [`nats://127.0.0.1:${port}`],
      credentials: '',
      tls: {},
      monitor: [],
      name: 'test',
      logger: silentLogger(),
      ...(signal === undefined ? {} : { signal }),
    })
  } finally {
    for (const socket of sockets) socket.destroy()
    server.close()
  }
}

function greetingOf(info: object): string {
  return `INFO ${JSON.stringify({ ...GOOD, ...info })}\r\n`
}

test('an unsuitable server is refused with the remedy', async () => {
  const cases: readonly [object, RegExp][] = [
    [{ version: '2.15.2' }, /is nats-server 2\.15\.2; replicated topics need 2\.15\.3 or later/],
    [{ version: '2.9.30' }, /need 2\.15\.3/],
    [{ version: '1.20.9' }, /need 2\.15\.3/],
    [
      { jetstream: undefined },
      /has no JetStream.*disk has been full.*restart it.*add a jetstream block/,
    ],
    [{ max_payload: 1_000 }, /takes no more than 1000 bytes at once: set max_payload to 65536/],
  ]
  for (const [info, expected] of cases) {
    await assert.rejects(connectTo(greetingOf(info)), (error: Error) => {
      assert.ok(error instanceof StartupError)
      assert.match(error.message, expected)
      return true
    })
  }
})

test('newer, silent and non-NATS servers are retried until the abort', async () => {
  const newer = ['2.15.10', '3.0.0-RC.1'].map((version) => greetingOf({ version }))
  const greetings = ['', 'SSH-2.0-OpenSSH\r\n', ...newer]
  const tried = greetings.map((greeting) => connectTo(greeting, AbortSignal.timeout(300)))
  for (const result of await Promise.allSettled(tried)) {
    assert.ok(result.status === 'rejected' && (result.reason as Error).name === 'AbortError')
  }
})

test('addresses are parsed in NATS URL syntax', () => {
  for (const [text, url] of [
    ['nats://a.example:4333', 'nats://a.example:4333'],
    ['tls://10.0.0.1', 'tls://10.0.0.1:4222'],
    ['nats-1:4222', 'nats://nats-1:4222'],
    ['nats://[::1]:4222', 'nats://[::1]:4222'],
  ] as const) {
    assert.equal(parseNatsAddress(text)?.url, url)
  }
  for (const bad of ['', 'http://a:4222', 'nats://@a:4222', 'a:0', 'a:70000', 'a b']) {
    assert.equal(parseNatsAddress(bad), undefined, bad)
  }
})
