import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'

import { Client, type Frame, int32, isHeartbeat, sized, until } from '@tsq/testing'

import { runNsqd } from '../support/nsqd.ts'

const MIB = 1024 * 1024
const MAGIC_TIMEOUT_MS = 10_000

async function subscriber(
  address: string,
  topic: string,
  ready: number,
  heartbeatMs = 60_000,
): Promise<Client> {
  const client = await Client.open(address)
  client.command('IDENTIFY', `{"heartbeat_interval":${heartbeatMs}}`)
  client.command(`SUB ${topic} c`)
  for (let i = 0; i < 2; i++) assert.equal((await client.next()).text, 'OK')
  client.command(`RDY ${ready}`)
  return client
}

async function publish(address: string, topic: string, ...bodies: string[]): Promise<void> {
  const client = await Client.open(address)
  for (const body of bodies) {
    client.command(`PUB ${topic}`, body)
    assert.equal((await client.next()).text, 'OK')
  }
  client.close()
}

void suite('session timing', { concurrency: true }, () => {
  void test('a message for a quiet channel arrives at once, whatever the ready count', async (t) => {
    const { tcpAddress } = await runNsqd(t)
    const client = await subscriber(tcpAddress, 'quiet', 100)
    await sleep(50)
    await publish(tcpAddress, 'quiet', 'now')
    await client.until(() => client.frames.length > 0, 1_000)
    assert.deepEqual(
      client.frames.map(({ type, text }) => `${type} ${text}`),
      ['message now'],
    )
    client.close()
  })

  void test('heartbeats come while the client answers, and a silent one is closed after two intervals', async (t) => {
    const { tcpAddress } = await runNsqd(t)
    const startMs = performance.now()
    const [responsive, silent, halfway] = await Promise.all([
      subscriber(tcpAddress, 'beats', 1, 1_000),
      subscriber(tcpAddress, 'beats', 1, 1_000),
      subscriber(tcpAddress, 'beats', 1, 1_000),
    ])
    halfway.send('PUB t\n\0\0\0\x05fou')
    const answering = setInterval(() => responsive.command('NOP'), 300)
    await Promise.all([silent.ended(), halfway.ended()])
    clearInterval(answering)
    const tookMs = performance.now() - startMs
    assert.ok(tookMs > 1_900, `closed after ${tookMs} ms`)
    assert.equal(responsive.isEnded, false)
    assert.ok(responsive.frames.length > 0 && responsive.frames.every(isHeartbeat))
    assert.ok(halfway.frames.every(isHeartbeat), 'half a command is closed without an answer')
    responsive.command('PUB beats', 'still here')
    const responses = [await responsive.next(), await responsive.next()]
    assert.deepEqual(responses.map(({ text }) => text).toSorted(), ['OK', 'still here'])
    responsive.close()
  })

  void test('a body may arrive slowly, within the heartbeat deadline', async (t) => {
    const { tcpAddress } = await runNsqd(t)
    const client = await subscriber(tcpAddress, 'slow-body', 1, 1_000)
    client.send('PUB slow-body\n\0\0\0\x03')
    for (const byte of 'abc') {
      await sleep(300)
      client.send(byte)
    }
    const responses = [await client.next(), await client.next()]
    assert.deepEqual(responses.map(({ text }) => text).toSorted(), ['OK', 'abc'])
    client.close()
  })
})

void test('a connection that sends no magic is closed after ten seconds', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const client = await Client.open(tcpAddress, '  V')
  // Once a later connection is answered, the server has accepted this one.
  const later = await Client.open(tcpAddress)
  await assertResponsive(later)
  t.mock.timers.tick(MAGIC_TIMEOUT_MS - 1)
  await assertResponsive(later)
  assert.equal(client.isEnded, false)
  t.mock.timers.tick(1)
  t.mock.timers.reset()
  await client.ended()
  assert.deepEqual(client.frames, [])
  later.close()
})

/** Waits for an answer without a timer. */
async function assertResponsive(client: Client): Promise<void> {
  client.command('PUB answered', 'x')
  while (client.frames.length === 0) await nextTurn()
  assert.equal(client.frames.shift()?.text, 'OK')
}

void test('the client can read a fatal error even if it sent more after the invalid command', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  for (const bad of ['NONSENSE\n', 'PUB a/b\n', 'PUB t\n\x7f\xff\xff\xff', 'MPUB t\n\0\0\0\0']) {
    const client = await Client.open(tcpAddress)
    client.send(bad)
    for (let i = 0; i < 16; i++) {
      client.send(Buffer.alloc(MIB / 16, 'x'))
      await nextTurn()
    }
    await client.ended()
    const [frame] = client.frames
    assert.equal(frame?.type, 'error')
    assert.match(frame.text, /^E_/)
    assert.equal(client.frames.length, 1)
  }
})

void test('bodies that are declared but never sent take no memory', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const open = (): Promise<Client[]> =>
    Promise.all(Array.from({ length: 200 }, () => Client.open(tcpAddress)))
  // The first connections allocate memory for code and pools.
  for (const client of await open()) client.close()
  const clients = await open()
  await sleep(50)
  const before = process.memoryUsage()
  for (const [i, client] of clients.entries()) {
    if (i % 3 === 0) client.send(Buffer.concat([Buffer.from('IDENTIFY\n'), int32(MIB / 16)]))
    if (i % 3 === 1) client.send(Buffer.concat([Buffer.from('PUB t\n'), int32(MIB)]))
    if (i % 3 === 2) {
      client.send(Buffer.concat([Buffer.from('MPUB t\n'), int32(5 * MIB), int32(1_000_000)]))
    }
    client.send('ten bytes.')
  }
  await sleep(200)
  const after = process.memoryUsage()
  const grown = after.arrayBuffers + after.heapUsed - before.arrayBuffers - before.heapUsed
  assert.ok(grown < 20 * MIB, `memory grew by ${grown} bytes`)
  assert.ok(after.rss - before.rss < 20 * MIB, `the process grew by ${after.rss - before.rss}`)
  // Connections whose ten bytes were not an invalid message size stay open.
  assert.ok(clients.filter(({ isEnded }) => !isEnded).length >= 133)
  for (const client of clients) client.close()
})

void test('an MPUB whose messages exceed --max-body-size is refused, whatever it declared', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const client = await Client.open(tcpAddress)
  client.send(Buffer.concat([Buffer.from('MPUB t\n'), int32(5 * MIB), int32(1_000_000)]))
  const message = sized(Buffer.alloc(MIB, 'x'))
  for (let i = 0; i < 6 && !client.isEnded; i++) client.send(message)
  const { text } = await client.next()
  assert.equal(text, `E_BAD_BODY MPUB body too big ${5 * message.length + 4} > ${5 * MIB}`)
  await client.ended()
})

void test('a very large batch is published over several turns and acknowledged once', async (t) => {
  const nsqd = await runNsqd(t)
  const count = 300_000
  const [busy, other] = [await Client.open(nsqd.tcpAddress), await Client.open(nsqd.tcpAddress)]
  const body = Buffer.concat([int32(count), Buffer.from('\0\0\0\x01m'.repeat(count), 'latin1')])
  busy.command('MPUB many', body)
  await until('it has begun', () => nsqd.broker.find('many') !== undefined)
  await assertResponsive(other)
  assert.equal(busy.frames.length, 0)
  assert.equal((await busy.next()).text, 'OK')
  busy.command('PUB many', 'one more')
  assert.equal((await busy.next()).text, 'OK')
  assert.equal(nsqd.broker.find('many')!.stats().messageCount, count + 1)
  for (const client of [busy, other]) client.close()
})

void test('above --connection-bytes, the connection with the largest buffers is closed', async (t) => {
  const limitBytes = 20 * MIB
  const { tcpAddress } = await runNsqd(t, { connectionBytes: limitBytes })
  const small = await Client.open(tcpAddress)
  small.send(Buffer.concat([Buffer.from('PUB t\n'), int32(4), Buffer.from('two')]))
  const large = await Promise.all(Array.from({ length: 8 }, () => Client.open(tcpAddress)))
  // Each stays within its own limits and stops just before the end of its command.
  const header = Buffer.concat([Buffer.from('MPUB t\n'), int32(5 * MIB), int32(4)])
  for (const client of large) {
    client.send(header)
    for (let i = 0; i < 3; i++) client.send(sized(Buffer.alloc(MIB, 'x')))
  }
  const closed = (): number => large.filter(({ isEnded }) => isEnded).length
  await until('enough are closed', () => (large.length - closed()) * 3 * MIB <= limitBytes)
  small.send('!')
  assert.equal((await small.next()).text, 'OK')
  for (const client of [small, ...large]) client.close()
})

void test('a client that publishes to itself gets the response before the message', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const client = await subscriber(tcpAddress, 'self', 100)
  for (let i = 0; i < 50; i++) {
    client.command('PUB self', String(i))
    assert.equal((await client.next()).text, 'OK')
    assert.equal((await client.next()).text, String(i))
  }
  client.close()
})

void test('an overlong line closes the connection, however much more is sent', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const client = await Client.open(tcpAddress)
  for (let i = 0; i < 64 && !client.isEnded; i++) {
    client.send(Buffer.alloc(64 * 1024, 'q'))
    await nextTurn()
  }
  await client.ended()
  assert.deepEqual(client.frames, [])
})

void test('a consumer that does not read delays no consumer on its own or another channel', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const stuck = await subscriber(tcpAddress, 'busy', 50)
  stuck.socket.pause()
  const good = await subscriber(tcpAddress, 'busy', 2_500)
  const body = 'x'.repeat(100_000)
  const count = 200
  await publish(tcpAddress, 'busy', ...Array.from({ length: count }, () => body))
  const bystander = await Client.open(tcpAddress)
  await assertResponsive(bystander)
  // The stuck consumer holds at most its ready count. The other one gets the remaining messages.
  const got: Frame[] = []
  while (got.length < count - 50) {
    const frame = await good.next()
    got.push(frame)
    good.command(`FIN ${frame.id}`)
  }
  assert.ok(got.every(({ text }) => text.length === body.length))
  for (const client of [stuck, good, bystander]) client.close()
})

void test('nsqd stops reading from a client that reads no responses', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const flood = await subscriber(tcpAddress, 'flood', 0)
  flood.socket.pause()
  const before = process.memoryUsage().rss
  const commands = Buffer.from('FIN 0123456789abcdef\n'.repeat(50_000))
  for (let i = 0; i < 40; i++) flood.send(commands)
  await sleep(500)
  const waiting = flood.socket.writableLength
  assert.ok(waiting > 20 * MIB, `${waiting} bytes were left with the client`)
  const grown = process.memoryUsage().rss - before
  assert.ok(grown < 120 * MIB, `the process, client and all, grew by ${grown}`)
  const other = await Client.open(tcpAddress)
  await assertResponsive(other)
  for (const client of [flood, other]) client.close()
})

void test('messages in flight on a lost connection are immediately redelivered to another consumer', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  const first = await subscriber(tcpAddress, 'torn', 10)
  await publish(tcpAddress, 'torn', 'a', 'b', 'c')
  for (let i = 0; i < 3; i++) await first.next()
  const second = await subscriber(tcpAddress, 'torn', 10)
  first.socket.resetAndDestroy()
  const again = [await second.next(), await second.next(), await second.next()]
  assert.deepEqual(
    again.map(({ text, attempts }) => `${attempts} ${text}`),
    ['2 a', '2 b', '2 c'],
  )
  second.close()
})

void test('only a valid publish creates a topic, unlike in nsqd 1.3.0', async (t) => {
  const nsqd = await runNsqd(t)
  for (const bad of ['MPUB made\n\0\0\0\0', 'MPUB made\n\0\0\0\x08\0\0\0\x01\0\0\0\0']) {
    const client = await Client.open(nsqd.tcpAddress)
    client.send(bad)
    assert.equal((await client.next()).type, 'error')
    client.close()
  }
  assert.equal(nsqd.broker.size, 0)
})

void test('a sample rate of 30 delivers about 30 of 100, not 31 as nsqd 1.3.0 would, and the rest is gone', async (t) => {
  const nsqd = await runNsqd(t)
  const client = await Client.open(nsqd.tcpAddress)
  client.command('IDENTIFY', '{"sample_rate":30}')
  client.command('SUB sampled c')
  client.command('RDY 2500')
  const count = 5_000
  const sizes = Buffer.from('\0\0\0\x01m'.repeat(count), 'latin1')
  client.command('MPUB sampled', Buffer.concat([int32(count), sizes]))
  await client.until(() => client.frames.filter(({ text }) => text === 'OK').length === 3)
  const [topic] = nsqd.broker.list()
  const [channel] = topic!.channels.values()
  await until('the whole sample has arrived', () => {
    const { depth, inFlightCount } = channel!.stats()
    return depth === 0 && inFlightCount > 0 && inFlightCount === client.messages.length
  })
  const delivered = client.frames.filter(({ type }) => type === 'message').length
  const share = delivered / count
  assert.ok(share > 0.25 && share < 0.35, `${share} were delivered`)
  assert.equal(channel!.stats().depth, 0)
  assert.equal(channel!.stats().inFlightCount, delivered)
  client.close()
})
