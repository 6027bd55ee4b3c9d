import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { test } from 'node:test'

import * as pg from 'pg'

import { PostgresPool } from '../src/pool.ts'

test('connections have 5 s to close', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let socket!: Socket
  /** Its only connection never ends by itself. */
  class Pool {
    constructor({ stream }: { stream: () => Socket }) {
      socket = stream()
    }
    on(): void {}
    end = () => once(socket, 'close')
  }
  const context = {
    library: { ...pg, Pool },
    config: { client: {} },
    targets: { clientClass: () => pg.Client },
    name: 'test',
  }
  const closed = new PostgresPool(context as never, { size: 1, timeoutMs: 30_000 }).close()
  t.mock.timers.tick(4_999)
  assert.equal(socket.destroyed, false)
  t.mock.timers.tick(1)
  assert.equal(socket.destroyed, true)
  await closed
})
