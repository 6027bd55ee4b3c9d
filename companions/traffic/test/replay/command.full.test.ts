import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { after, afterEach, test, type TestContext } from 'node:test'

import { Client, DaemonProcess, scriptOf, TempFolder, until, whyNoCapture } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import { Command } from '../support/command.ts'
import { runVerb } from '../support/verbs.ts'
import { writeRecording } from '../support/write-recording.ts'
import { publish } from './support/recorded.ts'

const LOOKUPD = scriptOf('nsqlookupd')

const nsqd = await TestNsqd.start()
after(() => nsqd[Symbol.asyncDispose]())
afterEach(() =>
  fetch(`http://${nsqd.process.httpAddress}/topic/delete?topic=orders`, { method: 'POST' }),
)

/** A recording of `count` publishes, a millisecond apart. */
function recordingOf(folder: TempFolder, count: number): string {
  const publishes = Array.from({ length: count }, (_, index) => publish(index + 1, index))
  return writeRecording(folder.at('orders.tsqrec'), publishes)
}

async function countOf(node: TestNsqd, topic = 'orders'): Promise<number> {
  const text = await node.process.get(`/stats?format=json&topic=${topic}`)
  const { topics } = JSON.parse(text) as { topics: { message_count: number }[] | null }
  return topics?.[0]?.message_count ?? 0
}

test('Ctrl-C waits for responses, and --state resumes from there', async () => {
  using folder = new TempFolder('replay')
  const file = recordingOf(folder, 3_000)
  const words = [`--to=${nsqd.process.tcpAddress}`, `--state=${folder.at('state')}`, file]
  using first = new Command('replay', ...words)
  await until('some are published', async () => (await countOf(nsqd)) > 100)
  first.signal('SIGINT')
  assert.equal(await first.end(), 0, first.stderr)
  const before = await countOf(nsqd)
  assert.ok(before < 3_000, `${before}`)
  const second = await runVerb(['replay', '--speed=max', ...words])
  assert.equal(second.status, 0, second.stderr)
  assert.match(second.stdout, new RegExp(`3,000 recorded, ${before.toLocaleString('en')} left out`))
  assert.equal(await countOf(nsqd), 3_000)
  const other = await runVerb(['replay', '--map=orders=copies', ...words])
  assert.equal(other.status, 1)
  assert.match(other.stderr, /belongs to another replay/)
})

test('each replay and each round of --loop is stored, although its messages have ids', async () => {
  using folder = new TempFolder('replay')
  const ids = ['order-1', 'order-1', 'x'.repeat(256), 'ffffffff-1111-8111-9111-111174737100']
  const lines = ids.map((id, i) => {
    const messages = [{ headers: { '##id': id }, body: 'x' }]
    return JSON.stringify({
      t: `${i + 1}000`,
      cmd: 'PUB_EXT',
      topic: 'orders',
      answer: 'OK',
      messages,
    })
  })
  writeFileSync(folder.at('lines'), lines.join('\n'))
  const to = `--to=${nsqd.process.tcpAddress}`
  const replay = await runVerb(['replay', to, '--loop=3', '--speed=max', folder.at('lines')])
  assert.equal(replay.status, 0, replay.stderr)
  assert.equal(await countOf(nsqd), 9)
  for (const [flags, count] of [
    [[], 12],
    [['--keep-ids'], 15],
    [['--keep-ids'], 15],
  ] as const) {
    const again = await runVerb(['replay', to, ...flags, '--speed=max', folder.at('lines')])
    assert.deepEqual([again.status, await countOf(nsqd)], [0, count], again.stderr)
  }
})

test('topics that are renamed to one keep their ids apart, also when the replay resumes', async () => {
  using folder = new TempFolder('replay')
  const messages = [{ headers: { '##id': 'order-1' }, body: 'x' }]
  const lines = ['created', 'paid'].map((topic) =>
    JSON.stringify({ t: '1000', cmd: 'PUB_EXT', topic, answer: 'OK', messages }),
  )
  writeFileSync(folder.at('lines'), lines.join('\n'))
  const state = folder.at('state')
  const flags = ['--map=created=orders', '--map=paid=orders', `--state=${state}`, '--speed=max']
  for (let run = 0; run < 2; run++) {
    const to = `--to=${nsqd.process.tcpAddress}`
    const replay = await runVerb(['replay', to, ...flags, folder.at('lines')])
    assert.deepEqual([replay.status, await countOf(nsqd)], [0, 2], replay.stderr)
    // As if the replay had been killed before it saved its progress.
    const saved = JSON.parse(readFileSync(state, 'utf8')) as object
    writeFileSync(state, JSON.stringify({ ...saved, done: {} }))
  }
})

test('a replay keeps the digits of a 64-bit id in a header', async () => {
  using folder = new TempFolder('replay')
  const message = '{"headers":{"order":9007199254740993},"body":"x"}'
  const line = `{"t":"1000","cmd":"PUB_EXT","topic":"orders","answer":"OK","messages":[${message}]}`
  writeFileSync(folder.at('lines'), line)
  const replay = await runVerb(['replay', `--to=${nsqd.process.tcpAddress}`, folder.at('lines')])
  assert.equal(replay.status, 0, replay.stderr)
  assert.match(await nsqd.process.get('/peek?topic=orders'), /"order":9007199254740993/)
})

/** The headers of a channel's messages, in the order of their ids. */
async function peek(channel: string): Promise<unknown[]> {
  const text = await nsqd.process.get(`/peek?topic=orders&channel=${channel}`)
  const { messages } = JSON.parse(text) as { messages: { id: string; headers: object }[] }
  return messages.toSorted((one, other) => (one.id < other.id ? -1 : 1)).map((one) => one.headers)
}

test('a publish to one channel reaches only that channel, in order, also from a cut recording', async () => {
  using folder = new TempFolder('replay')
  const { tcpAddress, httpAddress } = nsqd.process
  for (const route of [
    'topic/create?',
    'channel/create?channel=billing&',
    'channel/create?channel=mail&',
  ])
    await fetch(`http://${httpAddress}/${route}topic=orders`, { method: 'POST' })
  const headers = [{ n: '1' }, { name: 'é', '##key': 'k', '##ttl': '3600000' }, { n: '3' }]
  const lines = ['', 'billing', ''].map((channel, n) => {
    const messages = [{ body: 'x', headers: headers[n] }]
    return JSON.stringify({
      t: '1000',
      http: true,
      topic: 'orders',
      channel,
      cmd: 'PUB_EXT',
      messages,
    })
  })
  writeFileSync(folder.at('lines'), lines.join('\n'))
  const file = folder.at('cut.tsqrec')
  const cut = await runVerb(['recording', 'cut', folder.at('lines'), `--output=${file}`])
  assert.equal(cut.status, 0, cut.stderr)
  const flags = [
    `--to=${tcpAddress}`,
    `--to-http=${httpAddress}`,
    '--speed=max',
    '--middleware=cat',
  ]
  const replay = await runVerb(['replay', ...flags, file])
  assert.equal(replay.status, 0, replay.stdout + replay.stderr)
  assert.deepEqual(await peek('billing'), headers)
  assert.deepEqual(await peek('mail'), [headers[0], headers[2]])
})

/** Returns a port that leads to nsqd, and occupies the next one with a server that is not an HTTP API. */
async function forwardTcpOnly(t: TestContext, tcpAddress: string): Promise<number> {
  for (;;) {
    const proxy = createServer((client) => {
      const server = connect(Number(tcpAddress.split(':')[1]), '127.0.0.1')
      pipeline(client, server, client, () => {})
    })
    const other = createServer((socket) => socket.destroy())
    t.after(() => [proxy, other].forEach((server) => server.close()))
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const { port } = proxy.address() as AddressInfo
    const isFree = await once(other.listen(port + 1, '127.0.0.1'), 'listening').catch(() => false)
    if (isFree !== false) return port
  }
}

test('a publish to one channel goes to the topic, and is reported, if there is no HTTP API', async (t) => {
  using folder = new TempFolder('replay')
  const port = await forwardTcpOnly(t, nsqd.process.tcpAddress)
  const line = { t: '1000', http: true, topic: 'orders', channel: 'billing', cmd: 'PUB' }
  writeFileSync(folder.at('lines'), JSON.stringify({ ...line, messages: [{ body: 'x' }] }))
  const replay = await runVerb(['replay', `--to=127.0.0.1:${port}`, folder.at('lines')])
  assert.equal(replay.status, 0, replay.stdout + replay.stderr)
  assert.match(replay.stdout, /reached every channel.*--to-http\): 1\n/)
  assert.equal(await countOf(nsqd), 1)
})

test('a dry run reports a --transform that fails, and still succeeds', async () => {
  using folder = new TempFolder('replay')
  writeFileSync(folder.at('bad.mjs'), `export default () => { throw new Error('no database') }`)
  const flags = ['--dry-run', `--transform=${folder.at('bad.mjs')}`]
  const replay = await runVerb(['replay', ...flags, recordingOf(folder, 3)])
  assert.equal(replay.status, 0, replay.stderr)
  assert.equal(replay.stderr.match(/would fail: --transform: Error: no database/g)?.length, 1)
  assert.match(replay.stdout, /^3 messages/m)
})

test('a dry run counts what the real run publishes, and leaves --state as it is', async () => {
  using folder = new TempFolder('replay')
  const module = folder.at('odd.mjs')
  writeFileSync(
    module,
    `export default (one) => one.bodies[0].at(-1) % 2 ? { ...one, topic: 'odd' } : null`,
  )
  const flags = [
    `--to=${nsqd.process.tcpAddress}`,
    `--transform=${module}`,
    '--loop=2',
    '--speed=max',
    '--rate=1000',
  ]
  const words = [...flags, `--state=${folder.at('state')}`, recordingOf(folder, 10)]
  const output = async (...more: string[]) => {
    const replay = await runVerb(['replay', ...words, ...more])
    assert.equal(replay.status, 0, replay.stderr)
    return replay.stdout + replay.stderr
  }
  assert.match(await output('--dry-run'), /^odd +10 .*\n\n10 messages, at least 8 ms\n/m)
  assert.ok(!existsSync(folder.at('state')))
  await output()
  assert.equal(await countOf(nsqd, 'odd'), 10)
  assert.match(await output('--dry-run'), /^0 messages/m)
  assert.match(await output('--dry-run', '--skip=1ms'), /would fail: .* belongs to another replay/)
})

test('a second Ctrl-C abandons outstanding responses', async () => {
  using folder = new TempFolder('replay')
  const published = new AbortController()
  // It answers IDENTIFY, and nothing else.
  const silent = createServer((socket) => {
    socket.on('error', () => {})
    socket.on('data', (bytes) => {
      if (bytes.includes('IDENTIFY')) socket.write('\0\0\0\x06\0\0\0\0OK')
      else if (bytes.includes('PUB orders')) published.abort()
    })
  }).listen(0, '127.0.0.1')
  try {
    await once(silent, 'listening')
    const { port } = silent.address() as AddressInfo
    using replay = new Command('replay', `--to=127.0.0.1:${port}`, recordingOf(folder, 60_000))
    if (!published.signal.aborted) await once(published.signal, 'abort')
    replay.signal('SIGINT')
    await replay.waitForStderr('waiting for outstanding responses')
    replay.signal('SIGINT')
    assert.equal(await replay.end(), 1, replay.stderr)
    const [, due, acked, refused, givenUp] =
      / ([\d,]+) +([\d,]+) +([\d,]+) +([\d,]+) +[\d,]+\n/.exec(replay.stdout) ?? []
    assert.deepEqual([acked, refused, givenUp], ['0', '0', due], replay.stdout)
  } finally {
    silent.close()
  }
})

test('a killed replay misses nothing when it resumes', async () => {
  using folder = new TempFolder('replay')
  const file = recordingOf(folder, 4_000)
  const state = folder.at('state')
  const words = [`--to=${nsqd.process.tcpAddress}`, `--state=${state}`, file]
  using first = new Command('replay', ...words)
  await until(
    'a state is kept',
    () => existsSync(state) && readFileSync(state, 'utf8').includes('[[1,'),
  )
  first.signal('SIGKILL')
  await first.end()
  const second = await runVerb(['replay', '--speed=max', ...words])
  assert.equal(second.status, 0, second.stderr)
  using client = await Client.open(nsqd.process.tcpAddress)
  await client.subscribe('orders', 'all', 2_500)
  const bodies = new Set<string>()
  while (bodies.size < 4_000) {
    for (const frame of await client.take(1)) {
      bodies.add(frame.text)
      client.finish(frame)
    }
  }
})

test('publishes are split among the nsqds that nsqlookupd lists', async () => {
  using folder = new TempFolder('replay')
  const flags = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  const lookupd = new DaemonProcess([process.execPath, LOOKUPD, ...flags])
  try {
    await lookupd.listening()
    const registered = [
      `--lookupd-tcp-address=${lookupd.tcpAddress}`,
      '--broadcast-address=127.0.0.1',
    ]
    await using one = await TestNsqd.start(...registered)
    await using other = await TestNsqd.start(...registered)
    await until('both are registered', async () => {
      const { producers } = JSON.parse(await lookupd.get('/nodes')) as { producers: unknown[] }
      return producers.length === 2
    })
    const words = [`--lookupd-http-address=${lookupd.httpAddress}`, '--speed=max']
    const replay = await runVerb(['replay', ...words, recordingOf(folder, 300)])
    assert.equal(replay.status, 0, replay.stderr)
    const counts = [await countOf(one), await countOf(other)]
    assert.deepEqual(
      counts.toSorted((a, b) => a - b),
      [100, 200],
    )
  } finally {
    await lookupd.stop()
  }
})

test('--live mirrors publishes to the target', { skip: whyNoCapture() }, async () => {
  await using production = await TestNsqd.start()
  await using staging = await TestNsqd.start()
  const to = staging.process.tcpAddress
  // It captures its own publishes too, and must not replay them.
  const ports = `--port=${production.process.tcpPort},${staging.process.tcpPort}`
  using live = new Command('replay', '--live', ports, `--to=${to}`)
  await live.waitForStderr('captures')
  using producer = await Client.open(production.process.tcpAddress)
  using other = await Client.open(to)
  for (let i = 0; i < 50; i++) await producer.publish('orders', `order ${i}`)
  await other.publish('orders', 'of staging')
  await until('staging has it', async () => (await countOf(staging)) >= 51)
  await producer.publish('orders', 'the last one')
  live.signal('SIGINT')
  assert.equal(await live.end(), 0, live.stderr)
  assert.match(live.stdout, /51 +51 +0 +0 +0\n/)
  assert.equal(await countOf(staging), 52)
})
