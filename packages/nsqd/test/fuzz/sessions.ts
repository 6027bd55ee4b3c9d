import assert from 'node:assert/strict'

import { MemoryBroker } from '@tsq/broker/testing'
import { ConnectionMemory, silentLogger, withDefaults } from '@tsq/daemon'
import { MAGIC_V2 } from '@tsq/protocol'
import { damage, oddCommands, type Random, SMALL_LIMITS } from '@tsq/testing'

import { nsqdOptions } from '../../src/options/options.ts'
import { sessionsFor } from '../../src/session/sessions.ts'
import { FakeTransport } from './fake-transport.ts'

const MIB = 1024 * 1024
/** Published messages are never consumed, so each broker serves only this many connections. */
const CONNECTIONS = 200
const CONCURRENCY = 4
/** Longer than a peer may take to close. */
const CLOSED_MS = 2_000

const options = withDefaults(nsqdOptions, {
  ...SMALL_LIMITS,
  ackAfter: 'write',
  tailBytes: 4 * MIB,
  tailBytesPerTopic: MIB,
  memQueueSize: 100,
})

/**
 * Opens many connections to one broker. Each sends valid and invalid commands in random pieces. Returns the number of
 * commands.
 */
export function fuzzSessions(random: Random): number {
  const broker = new MemoryBroker({ ...options, dataPath: '/data' })
  const memory = new ConnectionMemory(options.connectionBytes)
  const logger = Object.assign(silentLogger(), { error: (text: string) => assert.fail(text) })
  const sessions = sessionsFor(broker, { options, logger, memory })
  let commands = 0
  for (let i = 0; i < CONNECTIONS; i += CONCURRENCY) {
    const peers = Array.from({ length: CONCURRENCY }, () => {
      const transport = new FakeTransport(broker.clock)
      sessions.open(transport)
      const sent = oddCommands(random)
      commands += sent.length
      const magic = random.chance(0.98) ? Buffer.from(MAGIC_V2) : random.bytes(4)
      return { transport, left: Buffer.concat([magic, damage(random, Buffer.concat(sent))]) }
    })
    while (peers.some(({ left }) => left.length > 0)) {
      const peer = random.pick(peers)
      const length = random.between(1, random.pick([40, 4_000, 100_000]))
      if (!peer.transport.isPaused) {
        peer.transport.send(peer.left.subarray(0, length))
        peer.left = peer.left.subarray(length)
      }
      if (random.chance(0.3) || peer.transport.isPaused) broker.run()
      if (random.chance(0.02)) broker.advance(random.pick([10, 1_000]))
    }
    for (const { transport } of peers) transport.shut()
    broker.run()
    broker.advance(CLOSED_MS)
    for (const { transport } of peers) assert.ok(transport.isClosed, 'a connection was not closed')
  }
  assert.equal(sessions.size, 0)
  assert.equal(memory.heldBytes, 0)
  const { pool } = broker.logContext
  assert.ok(pool.allocatedBytes <= 2 * options.tailBytes, `the pool has ${pool.allocatedBytes}`)
  return commands
}
