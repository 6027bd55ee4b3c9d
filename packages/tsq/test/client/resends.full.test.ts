// A busy pool stores each message once, although its nsqd is killed and its connections are cut.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'

import { NsqdProcess, TempFolder, until } from '@tsq/testing'

import { Consumer, ProducerPool } from '../../src/index.ts'

const PADDING = ' '.repeat(200)
const ROUNDS = 6
const BURSTS_PER_ROUND = 4

test('kills and cut connections neither lose nor double a publish', async (t) => {
  using folder = new TempFolder('resends')
  const start = () => NsqdProcess.start({ dataPath: folder.path, killsOnDispose: true })
  let nsqd = await start()
  t.after(() => nsqd.end('SIGKILL'))
  await nsqd.createTopic('t', 'c')

  // The proxy withholds responses before each fault, so that some stored messages are sent again.
  const sockets = new Set<Socket>()
  let withheld: number | undefined
  let restarting: Promise<unknown> = Promise.resolve()
  const relay = async (client: Socket): Promise<void> => {
    client.on('error', () => {})
    await restarting
    const server = connect(Number(nsqd.tcpAddress.split(':')[1]), '127.0.0.1')
    sockets.add(client.pipe(server))
    server.on('data', (bytes) => (withheld === undefined ? client.write(bytes) : withheld++))
    server.on('error', () => {}).on('close', () => client.destroy())
    client.on('close', () => server.destroy())
  }
  const proxy = createServer((client) => void relay(client))
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())

  await using pool = new ProducerPool({
    nsqd: `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    reconnectMaxMs: 1_000,
  })
  pool.on('error', () => {})
  let count = 0
  const next = (): string => `${count++}${PADDING}`
  let duplicates = 0
  for (let round = 0; round < ROUNDS; round++) {
    await pool.publish('t', next())
    withheld = 0
    const publishes: Promise<void>[] = []
    for (let burst = 0; burst < BURSTS_PER_ROUND; burst++) {
      const options = burst % 2 === 0 ? undefined : { headers: { tenant: 'x' } }
      for (let i = 0; i < 500; i++) publishes.push(pool.publish('t', next(), options))
      publishes.push(pool.publishMany('t', Array.from({ length: 1_500 }, next), options))
    }
    await until('nsqd has responded', () => withheld! > 0)
    if (round % 2 === 0) restarting = nsqd.end('SIGKILL').then(async () => (nsqd = await start()))
    for (const socket of sockets) socket.destroy()
    withheld = undefined
    await Promise.all(publishes)
    duplicates += (await nsqd.topic('t'))!.duplicate_count ?? 0
  }
  assert.ok(duplicates > 0)

  assert.equal((await nsqd.channel('t', 'c'))!.depth, count)
  const received = new Set<number>()
  await using consumer = new Consumer({
    nsqd: nsqd.tcpAddress,
    topic: 't',
    channel: 'c',
    maxInFlight: 2_000,
  })
  consumer.run((message) => void received.add(Number(message.body.toString())))
  await until('every message has arrived', () => received.size === count)
})
