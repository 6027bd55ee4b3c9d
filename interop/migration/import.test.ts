// Data paths written by nsqd 1.3.0 under load, stopped cleanly or killed, and then opened by ours. The expected
// messages come from nsqd 1.3.0 itself, started on a copy.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { batch, Client, DaemonProcess, scriptOf } from '@tsq/testing'
import { buildReference } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const BATCH = 50
const BATCHES = 160
const HOUR_MS = 3_600_000
const QUIET_MS = 300
const TIMEOUT_MS = 60_000
/** Small, so that messages are in memory and in many files. */
const LIMITS = ['--mem-queue-size=300', '--max-bytes-per-file=100000', '--sync-every=100']

/** An nsqd on a data path that outlives it. */
async function start(
  t: TestContext,
  command: readonly string[],
  dataPath: string,
  flags: readonly string[] = [],
): Promise<DaemonProcess> {
  const listening = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  const nsqd = new DaemonProcess([...command, `--data-path=${dataPath}`, ...listening, ...flags])
  t.after(() => nsqd.end('SIGKILL'))
  await nsqd.listening()
  return nsqd
}

async function post(nsqd: DaemonProcess, pathAndQuery: string): Promise<void> {
  assert.equal((await nsqd.post(pathAndQuery)).status, 200, pathAndQuery)
}

/** Bodies of all sizes. The leading number identifies each, and determines the rest. */
function bodyOf(number: number): Buffer {
  const size = number % 997 === 0 ? 60_000 : 20 + ((number * 37) % 300)
  const body = Buffer.alloc(size, 97 + (number % 26))
  body.write(`${number}:`)
  return body
}

function numberOf(text: string): number {
  const number = Number.parseInt(text, 10)
  assert.ok(text === bodyOf(number).toString('latin1'), `message ${number} is not whole`)
  return number
}

/** Publishes and consumes at once; leaves messages in every state there is. */
async function load(nsqd: DaemonProcess): Promise<void> {
  for (const topic of ['orders', 'held', 'waiting'])
    await post(nsqd, `/topic/create?topic=${topic}`)
  for (const channel of ['billing', 'audit', 'mailing#ephemeral']) {
    await post(nsqd, `/channel/create?topic=orders&channel=${encodeURIComponent(channel)}`)
  }
  await post(nsqd, '/channel/create?topic=held&channel=c')
  await post(nsqd, '/channel/pause?topic=orders&channel=audit')
  const billing = await Client.open(nsqd.tcpAddress)
  assert.equal(await billing.request('SUB orders billing'), 'OK')
  let seen = 0
  billing.onMessage = ({ id }) => {
    seen += 1
    if (seen % 10 === 0) billing.command(`REQ ${id} ${seen % 20 === 0 ? 0 : HOUR_MS}`)
    else if (seen % 17 !== 0) billing.command(`FIN ${id}`)
  }
  billing.command('RDY 400')
  const producer = await Client.open(nsqd.tcpAddress)
  let number = 0
  for (let i = 0; i < BATCHES; i++) {
    const bodies = Array.from({ length: BATCH }, () => bodyOf(number++))
    assert.equal(await producer.request('MPUB orders', batch(bodies)), 'OK')
    if (i === BATCHES / 2) {
      await post(nsqd, '/channel/create?topic=orders&channel=late')
      await post(nsqd, '/topic/pause?topic=held')
    }
    if (i % 4 === 0) {
      const delayed = await producer.request(`DPUB orders ${HOUR_MS}`, bodyOf(number++))
      assert.equal(delayed, 'OK')
    }
    if (i % 2 === 0)
      assert.equal(await producer.request('MPUB held', batch(bodies.slice(0, 10))), 'OK')
    if (i % 8 === 0) assert.equal(await producer.request('MPUB waiting', batch(bodies)), 'OK')
    // So that the consumer gets some of it meanwhile, and not all.
    if (i % 10 === 0) await sleep(5)
  }
  await post(nsqd, '/topic/pause?topic=orders')
  assert.equal(
    await producer.request('MPUB orders', batch([bodyOf(number++), bodyOf(number++)])),
    'OK',
  )
}

interface Stats {
  readonly topics: readonly {
    readonly topic_name: string
    readonly paused: boolean
    readonly depth: number
    readonly channels: readonly {
      readonly channel_name: string
      readonly paused: boolean
      readonly depth: number
      readonly in_flight_count: number
      readonly deferred_count: number
    }[]
  }[]
}

async function statsOf(nsqd: DaemonProcess): Promise<Stats> {
  return JSON.parse(await nsqd.get('/stats?format=json')) as Stats
}

/** Topics and channels, and what is paused. */
function shapeOf({ topics }: Stats): string[] {
  return topics.flatMap((topic) => [
    `${topic.topic_name} ${topic.paused}`,
    ...topic.channels.map(
      ({ channel_name: name, paused }) => `${topic.topic_name}/${name} ${paused}`,
    ),
  ])
}

/** Drains a channel. Returns the attempts of each message, by number. */
async function drain(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
): Promise<Map<number, number>> {
  const client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request(`SUB ${topic} ${channel}`), 'OK')
  const got = new Map<number, number>()
  let lastMs = performance.now()
  client.onMessage = ({ id, text, attempts }) => {
    lastMs = performance.now()
    got.set(numberOf(text), attempts)
    client.command(`FIN ${id}`)
  }
  client.command('RDY 1000')
  const giveUpMs = performance.now() + TIMEOUT_MS
  for (;;) {
    await sleep(50)
    const { topics } = await statsOf(nsqd)
    const own = topics.find(({ topic_name: name }) => name === topic)!
    const {
      depth,
      in_flight_count: inFlight,
      deferred_count: deferred,
    } = own.channels.find(({ channel_name: name }) => name === channel)!
    const isQuiet = performance.now() - lastMs > QUIET_MS
    if (isQuiet && own.depth + depth + inFlight + deferred === 0) break
    assert.ok(performance.now() < giveUpMs, `${topic}/${channel} is not empty`)
  }
  client.close()
  return got
}

const CHANNELS = [
  ['orders', 'billing'],
  ['orders', 'audit'],
  ['orders', 'late'],
  ['held', 'c'],
  ['waiting', 'first'],
] as const

/** Unpauses and drains everything. */
async function drainAll(nsqd: DaemonProcess): Promise<Map<string, Map<number, number>>> {
  await post(nsqd, '/channel/create?topic=waiting&channel=first')
  for (const topic of ['orders', 'held']) await post(nsqd, `/topic/unpause?topic=${topic}`)
  await post(nsqd, '/channel/unpause?topic=orders&channel=audit')
  const got = new Map<string, Map<number, number>>()
  for (const [topic, channel] of CHANNELS) {
    got.set(`${topic}/${channel}`, await drain(nsqd, topic, channel))
  }
  return got
}

/** The files of nsqd 1.x and what is in them. */
function oldFiles(dataPath: string): Record<string, string> {
  const names = readdirSync(dataPath).filter(
    (name) => !name.startsWith('.tsq-warnings') && statSync(join(dataPath, name)).isFile(),
  )
  return Object.fromEntries(
    names.map((name) => {
      const content = readFileSync(join(dataPath, name))
      return [name, createHash('sha256').update(content).digest('hex')]
    }),
  )
}

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'tsq-import-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

async function runTsq(...args: string[]): Promise<{ code: number; output: string }> {
  return await new Promise((resolve) => {
    execFile(process.execPath, [scriptOf('tsq'), ...args], (error, stdout, stderr) => {
      resolve({ code: Number(error?.code ?? 0), output: stdout + stderr })
    })
  })
}

async function comeOver(t: TestContext, reference: string, signal: 'SIGTERM' | 'SIGKILL') {
  const dataPath = temporaryFolder(t)
  const old = await start(t, [reference], dataPath, LIMITS)
  await load(old)
  if (process.platform === 'linux') {
    const refused = await runTsq('import', dataPath)
    assert.equal(refused.code, 1)
    assert.match(refused.output, /is in use by another nsqd \(process \d+\)/)
  }
  await old.end(signal)
  const before = oldFiles(dataPath)
  const copy = temporaryFolder(t)
  cpSync(dataPath, copy, { recursive: true })

  const checking = await start(t, [reference], copy, LIMITS)
  const wantedShape = shapeOf(await statsOf(checking))
  const wanted = await drainAll(checking)
  await checking.end('SIGTERM')

  const ours = await start(t, [process.execPath, scriptOf('nsqd')], dataPath)
  const log = ours.output
  const shape = shapeOf(await statsOf(ours))
  const got = await drainAll(ours)
  await ours.end('SIGTERM')
  assert.deepEqual(oldFiles(dataPath), before)
  const checked = await runTsq('check', dataPath)
  assert.equal(checked.code, 0, checked.output)
  return { shape, wantedShape, got, wanted, log }
}

describe('a data path of nsqd 1.3.0', () => {
  it('after a graceful shutdown is imported with every message, state and attempt count', async (t) => {
    const reference = await prepareOrSkip(t, () => buildReference('nsqd'))
    if (reference === undefined) return
    const { shape, wantedShape, got, wanted, log } = await comeOver(t, reference, 'SIGTERM')
    assert.deepEqual(shape, wantedShape)
    assert.ok(!/hold no readable message/.test(log), log)
    for (const [channel, numbers] of wanted) {
      t.diagnostic(`${channel}: ${numbers.size} messages`)
      assert.deepEqual(sorted(got.get(channel)!), sorted(numbers), channel)
    }
    assert.ok(wanted.get('orders/audit')!.size === BATCH * BATCHES + BATCHES / 4 + 2)
  })

  it('after a kill is imported with everything that nsqd itself can read', async (t) => {
    const reference = await prepareOrSkip(t, () => buildReference('nsqd'))
    if (reference === undefined) return
    const { shape, wantedShape, got, wanted } = await comeOver(t, reference, 'SIGKILL')
    assert.deepEqual(shape, wantedShape)
    for (const [channel, numbers] of wanted) {
      const ours = got.get(channel)!
      const lost = [...numbers.keys()].filter((number) => !ours.has(number))
      t.diagnostic(`${channel}: ${numbers.size} messages, ours ${ours.size}`)
      assert.deepEqual(lost, [], channel)
    }
    assert.ok(wanted.get('orders/audit')!.size > 0)
  })
})

function sorted(numbers: ReadonlyMap<number, number>): [number, number][] {
  return [...numbers].toSorted(([a], [b]) => a - b)
}
