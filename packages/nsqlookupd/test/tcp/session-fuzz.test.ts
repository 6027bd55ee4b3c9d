import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { test } from 'node:test'

import { ConnectionMemory, silentLogger } from '@tsq/daemon'
import { MAGIC_V1 } from '@tsq/protocol'
import { damage, ManualTimers, oddLookupCommands, Random, SEED } from '@tsq/testing'

import { Registry } from '../../src/registry/registry.ts'
import { Counters } from '../../src/stats/counters.ts'
import { DEFAULT_LIMITS } from '../../src/tcp/limits.ts'
import { PeerSession } from '../../src/tcp/session.ts'
import { FakeClock } from '../support/fake-clock.ts'

/** `TSQ_FUZZ_CONNECTIONS=500000 node --test …` goes on for longer. */
const CONNECTIONS = Number(process.env['TSQ_FUZZ_CONNECTIONS'] ?? 2_000)
const MAX_REGISTRATIONS = 1_000

/** A socket whose peer reads everything at once. */
class QuietSocket extends EventEmitter {
  readonly writableLength = 0
  isClosed = false

  write(responses: Buffer): boolean {
    assert.ok(!responses.includes('internal error'), 'a command met a defect')
    return true
  }

  end(responses: Buffer): void {
    this.write(responses)
    this.destroy()
  }

  destroySoon(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.emit('close')
  }

  pause(): void {}
  resume(): void {}
}

test('malformed, fragmented commands close the connection and leave no state', () => {
  const limits = {
    inactiveProducerTimeoutMs: 1_000,
    tombstoneLifetimeMs: 1_000,
    maxRegistrationsPerPeer: 100,
    maxRegistrations: MAX_REGISTRATIONS,
  }
  const registry = new Registry(limits, new FakeClock())
  const memory = new ConnectionMemory(1024 * 1024)
  const host = {
    registry,
    memory,
    counters: new Counters(),
    logger: silentLogger(),
    limits: DEFAULT_LIMITS,
    timers: new ManualTimers(),
    self: { broadcastAddress: 'here', tcpPort: 1, httpPort: 2, httpsPort: 0 },
    sessionClosed: () => undefined,
  }
  for (let seed = SEED; seed < SEED + CONNECTIONS; seed++) {
    const random = new Random(seed)
    const socket = new QuietSocket()
    // It has all that a session uses of one.
    const session = new PeerSession(socket as unknown as Socket, host)
    const magic = random.chance(0.98) ? Buffer.from(MAGIC_V1) : random.bytes(4)
    let left = Buffer.concat([magic, damage(random, Buffer.concat(oddLookupCommands(random)))])
    while (left.length > 0 && !socket.isClosed) {
      const length = random.between(1, random.pick([10, 500, 50_000]))
      socket.emit('data', left.subarray(0, length))
      left = left.subarray(length)
    }
    if (!socket.isClosed) socket.emit('end')
    assert.ok(socket.isClosed, `seed ${seed}: the connection has no end`)
    assert.equal(session.node, undefined)
    assert.equal(memory.heldBytes, 0)
    assert.ok(registry.registrationCount <= MAX_REGISTRATIONS)
  }
})
