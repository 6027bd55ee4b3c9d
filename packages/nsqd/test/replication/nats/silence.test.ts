import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { watchSilence } from '../../../src/replication/nats/silence.ts'

function watched(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const server = { inMsgs: 0, answers: true, silences: 0, close: () => {} }
  const connection = {
    stats: () => ({ inMsgs: server.inMsgs, inBytes: 0, outMsgs: 0, outBytes: 0 }),
    flush: () => new Promise<void>((resolve) => server.answers && resolve()),
    closed: () => new Promise<void>((resolve) => (server.close = resolve)),
  }
  watchSilence(connection, () => (server.silences += 1))
  const pass = async (ms: number, messages = 0) => {
    for (let atMs = 0; atMs < ms; atMs += 500) {
      server.inMsgs += messages
      await Promise.resolve()
      t.mock.timers.tick(500)
    }
  }
  return { server, pass }
}

test('a server is not silent while it answers pings, or while messages delay its pongs', async (t) => {
  const { server, pass } = watched(t)
  await pass(10_000)
  server.answers = false
  await pass(10_000, 1)
  assert.equal(server.silences, 0)
})

test('a frozen server is reported within three seconds, until the connection closes', async (t) => {
  const { server, pass } = watched(t)
  await pass(1_000, 1)
  server.answers = false
  await pass(2_000)
  assert.equal(server.silences, 0)
  await pass(500)
  assert.equal(server.silences, 1)
  await pass(2_000)
  server.close()
  await pass(10_000)
  assert.equal(server.silences, 2)
})
