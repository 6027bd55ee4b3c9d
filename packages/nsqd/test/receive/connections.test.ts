import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { test } from 'node:test'

import { ConnectionMemory, silentLogger } from '@tsq/daemon'
import { until } from '@tsq/testing'

import { Listeners } from '../../src/listeners.ts'
import { sessionsFor } from '../../src/session/sessions.ts'
import { maxWaitingRequests, shareDescriptors } from '../../src/system/descriptors.ts'
import { runNsqd } from '../support/nsqd.ts'

test('the number of waiting requests follows the descriptors that TCP leaves', () => {
  const [low, high] = [shareDescriptors(1_024, 0), shareDescriptors(20_000, 0)]
  assert.deepEqual(
    [maxWaitingRequests(low, 0), maxWaitingRequests(high, 0), maxWaitingRequests(high, high.tcp)],
    [168, 7_284, 1_821],
  )
})

test("HTTP borrows half of TCP's connections, but only while it has consumers", async (t) => {
  const { broker, options } = await runNsqd(t)
  const logger = silentLogger()
  const httpConsumers = { size: 0 }
  const sessions = sessionsFor(broker, { options, logger })
  const listeners = new Listeners({
    refusals: { turnedAway() {} },
    options,
    logger,
    clock: broker.clock,
    tls: undefined,
    descriptors: { segmentFiles: 1, maxSegmentFiles: 1, http: 2, tcp: 6 },
    openFiles: { setLimit: () => {} },
    memory: new ConnectionMemory(2 ** 20),
    sessions,
    httpConsumers,
  })
  await listeners.open([])
  t.after(() => listeners.close(Promise.resolve()))
  /** Opens connections, and waits until all but `kept` are closed. */
  const expectKept = async (port: number, count: number, kept: number): Promise<Socket[]> => {
    const sockets: Socket[] = []
    while (sockets.length < count) {
      const socket = connect(port, '127.0.0.1').on('error', () => {})
      t.after(() => socket.destroy())
      sockets.push(socket.resume())
      await once(socket, 'connect')
    }
    const open = (): number => sockets.filter(({ destroyed }) => !destroyed).length
    await until(`${kept} connections are left`, () => open() === kept)
    return sockets
  }
  const http = listeners.http!
  for (const socket of await expectKept(http.port, 8, 2)) socket.destroy()
  await until('they have closed', () => http.connectionCount === 0)
  httpConsumers.size = 1
  await expectKept(http.port, 8, 5)
  assert.equal(http.connectionCount, 5)
  await expectKept(listeners.tcp!.port, 6, 3)
  assert.equal(sessions.size, 3)
})
