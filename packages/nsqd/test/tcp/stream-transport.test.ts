import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type Duplex, duplexPair } from 'node:stream'
import { type TestContext, test } from 'node:test'

import { Broker, MemoryFiles, SILENT_LOGGER } from '@tsq/broker'
import { silentLogger, withDefaults } from '@tsq/daemon'
import { encodeResponse } from '@tsq/protocol'
import { seededRandom, sized } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import { type Sessions, sessionsFor } from '../../src/session/sessions.ts'
import { SystemClock } from '../../src/system/system-clock.ts'
import { StreamTransport } from '../../src/tcp/stream-transport.ts'

const OK = encodeResponse('OK')

/** Sessions over a broker in memory, without a server. */
function openSessions(t: TestContext): { broker: Broker; sessions: Sessions } {
  const options = withDefaults(nsqdOptions, { dataPath: '/', ackAfter: 'write' }, nsqdRules)
  const clock = new SystemClock()
  const broker = new Broker(
    { ...options, prefersNear: false },
    { files: new MemoryFiles(clock), clock, random: seededRandom(), logger: SILENT_LOGGER },
  )
  const sessions = sessionsFor(broker, { options, logger: silentLogger(), clock })
  t.after(() => broker.close())
  return { broker, sessions }
}

async function read(stream: Duplex, bytes: number): Promise<Buffer> {
  for (;;) {
    const got = stream.read(bytes) as Buffer | null
    if (got !== null) return got
    await once(stream, 'readable')
  }
}

test('a session over a duplex pair answers a PUB, and ends with its peer', async (t) => {
  const { broker, sessions } = openSessions(t)
  const [client, server] = duplexPair()
  const { remoteAddress } = sessions.open(new StreamTransport(server))
  assert.equal(remoteAddress, '@')
  client.write(Buffer.concat([Buffer.from('  V2PUB t\n'), sized('in memory')]))
  assert.deepEqual(await read(client, OK.length), OK)
  assert.equal(broker.find('t')?.stats().messageCount, 1)
  client.end()
  client.resume()
  await once(client, 'end')
  assert.equal(sessions.size, 0)
})

test('an IPv4 peer on a dual-stack port is reported with its IPv4 address', (t) => {
  const { sessions } = openSessions(t)
  const [, server] = duplexPair()
  const accepted = Object.assign(server, { remoteAddress: '::ffff:10.1.2.3', remotePort: 5 })
  const { remoteAddress, identity } = sessions.open(new StreamTransport(accepted))
  assert.equal(remoteAddress, '10.1.2.3:5')
  assert.equal(identity.clientId, '10.1.2.3')
  server.destroy()
})

test('sessions over duplex pairs end when all are closed', async (t) => {
  const { sessions } = openSessions(t)
  const [client, server] = duplexPair()
  sessions.open(new StreamTransport(server))
  client.write(Buffer.concat([Buffer.from('  V2PUB t\n'), sized('a')]))
  await read(client, OK.length)
  client.resume()
  client.on('end', () => client.end())
  await sessions.close()
  assert.equal(sessions.size, 0)
  assert.ok(server.destroyed)
})
