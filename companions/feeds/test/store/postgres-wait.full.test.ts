// How long the service waits for PostgreSQL at startup (docs/reference/limits.md).

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, Socket } from 'node:net'
import { afterEach, mock, test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { formatListenAddress, listen, StartupError } from '@tsq/daemon'
import { findFreePort, scriptOf } from '@tsq/testing'

import { PostgresStore } from '../../src/store/postgres.ts'

afterEach(() => mock.timers.reset())

test('a PostgreSQL that does not respond fails the start after 5 s', async (t) => {
  const server = createServer()
  t.after(() => server.close())
  const address = formatListenAddress(await listen(server, '127.0.0.1:0'))
  mock.timers.enable({ apis: ['setTimeout'] })
  const opened = PostgresStore.open(`postgres://u@${address}/d?sslmode=disable`).catch(
    (error: unknown) => error,
  )
  const [socket] = (await once(server, 'connection')) as [Socket]
  await once(socket, 'data')
  const destroy = t.mock.method(Socket.prototype, 'destroy')
  mock.timers.tick(4_999)
  await settled()
  assert.equal(destroy.mock.callCount(), 0)
  mock.timers.tick(1)
  assert.notEqual(destroy.mock.callCount(), 0)
  const error = await opened
  assert.ok(error instanceof StartupError)
  assert.match(error.message, /^failed to open postgres-url: .*timeout/)
})

test('the service exits with 1 if PostgreSQL refuses the connection', async () => {
  const [postgres, nsqd] = [await findFreePort(), await findFreePort()]
  const flags = [
    `--postgres-url=postgres://u@127.0.0.1:${postgres}/d`,
    `--nsqd-tcp-address=127.0.0.1:${nsqd}`,
    '--http-address=127.0.0.1:0',
  ]
  const { status, stderr } = spawnSync(process.execPath, [scriptOf('tsq'), 'feeds', ...flags], {
    encoding: 'utf8',
  })
  assert.equal(status, 1)
  assert.match(stderr, /failed to open postgres-url: .*ECONNREFUSED/)
})
