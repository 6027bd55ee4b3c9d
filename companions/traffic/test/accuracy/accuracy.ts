// Compares the sniffer's events with the counts of real clients and of nsqd. For a long run:
// node companions/traffic/dist/test/accuracy/accuracy.js --messages=1000000

import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { batch, Client, type Frame, parseNumber, Random, until } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import type { Awaited, SnifferCounts } from './listener.ts'

const LISTENER = path.resolve(import.meta.dirname, 'listener.js')
const BATCH = 20
const READY = 50
const TOPICS = 5
const TIMEOUT_MS = 60_000
/** No stall lasts this long, so only the messages that are meant to time out do. */
const PATIENT_MS = 900_000
const FORGETFUL_MS = 1_000
const FORGOTTEN = 10
const PROBES = 5
const HOLD_MS = 10
/** The sniffer's clock is not the client's. */
const CLOCK_ERROR_US = 1_000
const NO_ID = '0'.repeat(16)

/** What happens to a message at its first delivery, with probabilities. A redelivery is finished. */
const ACTIONS = { finish: 0.95, requeue: 0.02, touch: 0.01, hold: 0.02 } as const
type Action = keyof typeof ACTIONS

export interface Plan {
  readonly messages: number
  readonly connections: number
  readonly perSecond: number
  readonly seed: number
}

export interface Report {
  readonly deliveries: number
  readonly timeouts: number
  /** The sniffer's latencies minus the client's, in microseconds. */
  readonly difference: { readonly min: number; readonly median: number; readonly p99: number }
}

/** What the clients did. */
class ClientLog {
  readonly counts: Record<string, number> = {}
  /** From delivery to FIN in microseconds, by id. */
  readonly latencies = new Map<string, number>()

  add(kind: string, count = 1): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + count
  }
}

function consume(client: Client, message: Frame, log: ClientLog): void {
  const action = message.attempts > 1 ? 'finish' : (message.text as Action)
  log.add('deliver')
  const finish = (): void => {
    client.finish(message)
    log.add('fin')
  }
  if (action === 'requeue') {
    client.command(`REQ ${message.id} 10`)
    log.add('req')
  } else if (action === 'hold') {
    const begin = performance.now()
    setTimeout(() => {
      finish()
      log.latencies.set(message.id, (performance.now() - begin) * 1_000)
    }, HOLD_MS)
  } else {
    if (action === 'touch') {
      client.command(`TOUCH ${message.id}`)
      log.add('touch')
    }
    finish()
  }
}

async function publish(
  client: Client,
  random: Random,
  count: number,
  topic: string,
  log: ClientLog,
): Promise<void> {
  const actions = Array.from({ length: count }, (): string => {
    let left = random.next()
    return Object.entries(ACTIONS).find(([, share]) => (left -= share) < 0)?.[0] ?? 'finish'
  })
  const [first = 'finish', second = 'finish', ...others] = actions
  const responses = [
    await client.publish(topic, first),
    await client.request(`DPUB ${topic} 20`, second),
    ...(others.length === 0 ? [] : [await client.request(`MPUB ${topic}`, batch(others))]),
  ]
  assert.deepEqual(new Set(responses), new Set(['OK']))
  log.add('pub', Math.max(2, count))
}

async function connect(address: string, msgTimeoutMs: number): Promise<Client> {
  const client = await Client.open(address)
  const settings = { feature_negotiation: true, msg_timeout: msgTimeoutMs }
  await client.request('IDENTIFY', JSON.stringify(settings))
  return client
}

/** A round trip: when it returns, nsqd has read all that the consumer sent before. */
async function failFin(client: Client, log: ClientLog): Promise<void> {
  client.command(`FIN ${NO_ID}`)
  assert.match(await client.response(), /^E_FIN_FAILED/)
  log.add('error')
}

/** Takes messages and never responds. Returns the id of each delivery, all of which time out. */
async function forget(client: Client, log: ClientLog): Promise<string[]> {
  const ids: string[] = []
  client.onMessage = ({ id }) => void ids.push(id)
  const bodies = Array.from({ length: FORGOTTEN }, () => 'x')
  assert.equal(await client.request('MPUB forgotten', batch(bodies)), 'OK')
  await client.subscribe('forgotten', 'ch', FORGOTTEN)
  await until('all are delivered', () => new Set(ids).size === FORGOTTEN)
  client.command('RDY 0')
  await failFin(client, log)
  log.add('pub', FORGOTTEN)
  log.add('deliver', ids.length)
  return ids
}

/**
 * Finishes messages one at a time. Returns, by id, the bounds of the latency on the wire in microseconds: at least the
 * time that the client held the message, at most the time from its publish to a round trip after its FIN.
 */
async function probe(client: Client, log: ClientLog): Promise<Map<string, [number, number]>> {
  const bounds = new Map<string, [number, number]>()
  await client.subscribe('probed', 'ch', 1)
  for (let n = 0; n < PROBES; n++) {
    const publishedMs = performance.now()
    assert.equal(await client.publish('probed', 'x'), 'OK')
    const [message] = await client.take(1)
    const takenMs = performance.now()
    await sleep(HOLD_MS)
    const heldMs = performance.now() - takenMs
    client.finish(message!)
    await failFin(client, log)
    bounds.set(message!.id, [heldMs * 1_000, (performance.now() - publishedMs) * 1_000])
    for (const kind of ['pub', 'deliver', 'fin']) log.add(kind)
  }
  return bounds
}

async function countsOf(listener: ChildProcess, awaited: Awaited): Promise<SnifferCounts> {
  listener.send(awaited)
  return ((await once(listener, 'message')) as [SnifferCounts])[0]
}

/** Throws if the sniffer's events differ from what happened. */
export async function compare(plan: Plan): Promise<Report> {
  await using nsqd = await TestNsqd.start()
  const listener = fork(LISTENER, [nsqd.process.tcpAddress])
  try {
    return await run(plan, nsqd, listener)
  } finally {
    listener.kill()
  }
}

async function run(plan: Plan, nsqd: TestNsqd, listener: ChildProcess): Promise<Report> {
  const { messages, connections, perSecond, seed } = plan
  const [address] = (await once(listener, 'message')) as [string]
  const random = new Random(seed)
  const log = new ClientLog()
  const clients = await Promise.all(
    Array.from({ length: connections }, async (_, index) => {
      const client = await connect(address, PATIENT_MS)
      client.onMessage = (message) => consume(client, message, log)
      // The first ones publish.
      if (index >= TOPICS) await client.subscribe(`truth-${index % TOPICS}`, 'ch', READY)
      return client
    }),
  )
  const begin = performance.now()
  for (let sent = 0; sent < messages; sent += BATCH) {
    const index = random.below(TOPICS)
    const count = Math.min(BATCH, messages - sent)
    await publish(clients[index]!, random, count, `truth-${index}`, log)
    const ahead = (sent / perSecond) * 1_000 - (performance.now() - begin)
    if (ahead > 1) await sleep(ahead)
  }
  await until('all is finished', () => log.counts['fin'] === log.counts['pub'], {
    timeoutMs: TIMEOUT_MS,
    everyMs: 50,
  })
  for (const client of clients.slice(TOPICS)) await failFin(client, log)
  const [forgetful, probing] = [
    await connect(address, FORGETFUL_MS),
    await connect(address, PATIENT_MS),
  ]
  const forgotten = await forget(forgetful, log)
  const bounds = await probe(probing, log)
  const { httpAddress } = nsqd.process
  await until(
    'nsqd has timed them out',
    async () => (await statsOf(httpAddress)).timeout_count >= forgotten.length,
    { everyMs: 50 },
  )
  const stats = await statsOf(httpAddress)
  // The sniffer infers no timeout on a closed connection.
  await countsOf(listener, { closes: 0, timeouts: FORGOTTEN })
  for (const client of [...clients, forgetful, probing]) client.close()
  const closes = connections + 2
  const collected = await countsOf(listener, { closes, timeouts: FORGOTTEN })

  const { counts } = log
  for (const kind of ['pub', 'deliver', 'req', 'touch', 'error']) {
    assert.equal(collected.counts[kind], counts[kind], kind)
  }
  // The FINs for an unknown id are reported too.
  assert.equal(collected.counts['fin'], counts['fin']! + counts['error']!, 'fin')
  assert.equal(collected.counts['close'], closes)
  assert.deepEqual(new Set(collected.timedOut), new Set(forgotten))
  assert.ok(collected.timedOut.length <= forgotten.length, 'a timeout is reported twice')
  for (const [id, [least, most]] of bounds) {
    const us = collected.latencies[id]!
    assert.ok(
      us > least - CLOCK_ERROR_US && us < most + CLOCK_ERROR_US,
      `${us} µs, not ${least} to ${most}`,
    )
  }
  assert.deepEqual(stats, {
    message_count: counts['pub'],
    requeue_count: counts['req'],
    timeout_count: forgotten.length,
  })
  const differences = [...log.latencies].map(([id, own]) => collected.latencies[id]! - own)
  assert.ok(
    differences.every((us) => !Number.isNaN(us)),
    'a latency is missing',
  )
  differences.sort((a, b) => a - b)
  const at = (share: number): number =>
    Math.round(differences[Math.floor(share * differences.length)]!)
  const difference = { min: at(0), median: at(0.5), p99: at(0.99) }
  return { deliveries: counts['deliver']!, timeouts: forgotten.length, difference }
}

type Counters = Record<'message_count' | 'requeue_count' | 'timeout_count', number>

async function statsOf(address: string): Promise<Counters> {
  const response = await fetch(`http://${address}/stats?format=json`)
  const { topics } = (await response.json()) as {
    readonly topics: readonly { readonly channels: readonly Counters[] }[]
  }
  const channels = topics.flatMap((topic) => topic.channels)
  const sum = (name: keyof Counters): number =>
    channels.reduce((total, channel) => total + channel[name], 0)
  return {
    message_count: sum('message_count'),
    requeue_count: sum('requeue_count'),
    timeout_count: sum('timeout_count'),
  }
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      messages: { type: 'string', default: '1000000' },
      rate: { type: 'string', default: '10000' },
      seed: { type: 'string', default: '1' },
    },
  })
  const plan: Plan = {
    messages: parseNumber(values.messages),
    connections: 50,
    perSecond: parseNumber(values.rate),
    seed: parseNumber(values.seed),
  }
  process.stdout.write(`${JSON.stringify({ ...plan, ...(await compare(plan)) })}\n`)
}
