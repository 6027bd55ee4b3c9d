import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

/** A stub nsqd with one topic and a replication state that the test sets. */
export interface StubNsqd extends AsyncDisposable {
  readonly address: string
  /** The replication state in `/stats`; undefined for an nsqd that does not replicate. */
  replication: object | undefined
}

/** @param host `localhost` or `127.0.0.1`, so that two nodes can have different names. */
export async function startStubNsqd(host: string, topic: string): Promise<StubNsqd> {
  const server = createServer((request, response) => {
    const isStats = request.url?.startsWith('/stats') === true
    response.setHeader('Content-Type', 'application/json')
    response.end(JSON.stringify(isStats ? stats() : info()))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const stub: StubNsqd = {
    address: `${host}:${port}`,
    replication: undefined,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      server.close()
      await once(server, 'close')
    },
  }
  const info = (): object => ({
    version: '1.3.0',
    broadcast_address: host,
    hostname: host,
    http_port: port,
    tcp_port: port - 1,
    start_time: 1,
  })
  const stats = (): object => {
    const { replication } = stub
    const isReplicated = replication === undefined ? {} : { replicated: true }
    const counts = { depth: 12, backend_depth: 0, message_count: 4_000, paused: false }
    const channel = {
      ...counts,
      channel_name: 'billing',
      in_flight_count: 3,
      deferred_count: 0,
      requeue_count: 0,
      timeout_count: 0,
      client_count: 1,
      clients: [],
    }
    return {
      version: '1.3.0',
      health: 'OK',
      start_time: 1,
      topics: [{ ...counts, topic_name: topic, channels: [channel], ...isReplicated }],
      producers: null,
      ...(replication === undefined ? {} : { replication }),
    }
  }
  return stub
}
