// What the stored-data fixtures contain, and how to run the commands of a checkout on them.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'

import { Consumer, type Message } from '@tsq/client'
import { DaemonProcess, until } from '@tsq/testing'

import { FIXTURES } from './archives/fixture.ts'

export const THIS_CHECKOUT = path.resolve(import.meta.dirname, '../../..')
/** Long enough that nothing in a fixture comes due or expires. */
export const TEN_YEARS_MS = 3_650 * 86_400_000
export const CLUSTER_WAIT = { timeoutMs: 90_000, everyMs: 100 }
export const ORDERS = Array.from({ length: 40 }, (_, id) =>
  JSON.stringify({ id, note: 'é'.repeat(100) }),
)
export const SETTINGS = {
  retain_for: '3650d',
  dedupe_by: 'json:/id',
  order_by: 'key',
  max_attempts: 1,
  max_depth: '20GB',
}
/** What remains of the orders in the compacted fixture. */
export const DEFERRED_IDS = [2, 18, 33]
export const DEAD_ORDERS = ['{"id":40}', '{"id":41}']
export const RECORDED = [
  { t: '1700000000000001000', cmd: 'PUB', topic: 'a', answer: 'OK', messages: [{ body: 'one' }] },
  {
    t: '1700000001000002000',
    cmd: 'MPUB',
    topic: 'b',
    answer: 'OK',
    messages: [{ body: 'two' }, { base64: '/wA=' }],
  },
  {
    t: '1700000002000003000',
    cmd: 'DPUB',
    topic: 'a',
    answer: 'E_INVALID',
    defer_ms: 5,
    messages: [{ body: 'three' }],
  },
  {
    t: '1700000003000004000',
    cmd: 'PUB_EXT',
    topic: 'a',
    answer: 'OK',
    messages: [{ headers: { trace: 'x' }, body: 'four' }],
  },
]

export const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, i) => from + i)

/** Checks run the bundle from `npm run build`, which starts in less than half the CPU time of the separate modules. */
export const commandOf = (checkout: string): string =>
  path.resolve(checkout, checkout === THIS_CHECKOUT ? 'dist' : 'packages', 'tsq/bin/tsq.js')

export function tsq(checkout: string, args: readonly string[], input = '', cwd = '.'): string {
  return execFileSync(process.execPath, [commandOf(checkout), ...args], {
    input,
    cwd,
    encoding: 'utf8',
    stdio: 'pipe',
  })
}

/** Starts a command that a test has to interrupt or to serve. */
export function spawnTsq(
  checkout: string,
  args: readonly string[],
  nodeFlags: readonly string[] = [],
): DaemonProcess {
  return new DaemonProcess([process.execPath, ...nodeFlags, commandOf(checkout), ...args], [])
}

/** The flag of Node that kills a process right before it writes text that matches the pattern. */
export function killBeforeWriting(pattern: RegExp): string {
  const script = new URL('kill-before-writing.js', import.meta.url)
  script.searchParams.set('pattern', pattern.source)
  return `--import=${script.href}`
}

export async function untilKilled(child: DaemonProcess): Promise<void> {
  await until('the process ends', () => !child.isRunning, CLUSTER_WAIT)
  assert.equal((await child.ended).signal, 'SIGKILL', child.output)
}

export async function startNsqd(
  checkout: string,
  dataPath: string,
  flags: readonly string[] = [],
  nodeFlags: readonly string[] = [],
): Promise<DaemonProcess> {
  const nsqd = new DaemonProcess([
    process.execPath,
    ...nodeFlags,
    commandOf(checkout),
    'nsqd',
    `--data-path=${dataPath}`,
    '--node-id=1',
    '--tcp-address=127.0.0.1:0',
    '--http-address=127.0.0.1:0',
    '--max-bytes-per-file=4096',
    `--max-req-timeout=${TEN_YEARS_MS}ms`,
    ...flags,
  ])
  await nsqd.listening()
  return nsqd
}

/** @param store the flag that selects LevelDB's folder or a PostgreSQL database. */
export async function startFeeds(
  checkout: string,
  nsqd: DaemonProcess,
  store: string,
): Promise<DaemonProcess> {
  const feeds = new DaemonProcess(
    [
      process.execPath,
      commandOf(checkout),
      'feeds',
      store,
      `--config=${path.join(FIXTURES, 'feeds.toml')}`,
      `--nsqd-tcp-address=${nsqd.tcpAddress}`,
      '--http-address=127.0.0.1:0',
    ],
    ['HTTP'],
  )
  await feeds.listening()
  return feeds
}

export async function post(daemon: DaemonProcess, url: string, body?: string): Promise<void> {
  const { status, text } = await daemon.post(url, body)
  assert.ok(status < 300, `${url}: ${status} ${text}`)
}

export async function getJson<T>(daemon: DaemonProcess, url: string): Promise<T> {
  return JSON.parse(await daemon.requestOk('GET', url)) as T
}

export async function createChannel(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
): Promise<void> {
  await post(nsqd, `/topic/create?topic=${topic}`)
  await post(nsqd, `/channel/create?topic=${topic}&channel=${channel}`)
}

/** @param scope the query that names a topic or a channel. */
export async function setSettings(
  nsqd: DaemonProcess,
  scope: string,
  settings: object,
): Promise<void> {
  await nsqd.requestOk('PUT', `/topic/settings?${scope}`, JSON.stringify(settings))
}

/** Shows that a fixture has what it is meant to have. */
export function assertStored(dataPath: string, topic: string, field: string): void {
  const state = JSON.parse(readFileSync(path.join(dataPath, 'topics', topic, 'topic.json'), 'utf8'))
  assert.ok(field in state, `the topic.json of ${topic} has no ${field}`)
}

export async function readFeed(
  feeds: DaemonProcess,
  feed: string,
): Promise<Record<string, unknown>[]> {
  return (
    JSON.parse(await feeds.get(`/api/v1.0/feed/${feed}`)) as { results: Record<string, unknown>[] }
  ).results
}

interface ChannelStats {
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly paused: boolean
}

export async function channelStats(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
): Promise<ChannelStats | undefined> {
  return JSON.parse(await nsqd.get(`/stats?format=json&topic=${topic}&channel=${channel}`))
    .topics[0]?.channels[0]
}

/** Consumes everything that is due, and at least `count` messages. Returns the bodies, each after its key if it has one. */
export async function drain(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
  count = 1,
): Promise<string[]> {
  const received: string[] = []
  await using consumer = new Consumer({ topic, channel, nsqd: nsqd.tcpAddress, headers: true })
  consumer.run((message) => void received.push((message.key ?? '') + message.text()))
  let stats: ChannelStats | undefined
  await until(`${topic}/${channel} is empty`, async () => {
    stats = await channelStats(nsqd, topic, channel)
    return received.length >= count && stats?.depth === 0 && stats.in_flight_count === 0
  }).catch((error: Error) => {
    const seen = JSON.stringify({ received, stats })
    throw new Error(`${error.message}; ${seen}`, { cause: error })
  })
  return received
}

/** Consumes `count` orders from the channel `billing`, and finishes those that `answer` leaves unanswered. */
export async function handle(
  nsqd: DaemonProcess,
  topic: string,
  count: number,
  respond: (message: Message, id: number) => void,
): Promise<void> {
  await using consumer = new Consumer({ topic, channel: 'billing', nsqd: nsqd.tcpAddress })
  let handled = 0
  consumer.run((message) => {
    respond(message, message.json<{ id: number }>().id)
    handled += 1
  })
  await until('all are handled', () => handled === count)
}

interface Peeked {
  readonly id: string
  readonly body: string
  readonly attempts: number
  readonly timestamp_ns: string
  readonly due?: number
  readonly headers?: Readonly<Record<string, string>>
}

/** The first 100 messages in that state. */
export async function peek(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
  state: 'waiting' | 'deferred',
): Promise<Peeked[]> {
  const { messages } = await getJson<{
    messages: (Omit<Peeked, 'body'> & { body_base64: string })[]
  }>(nsqd, `/peek?topic=${topic}&channel=${channel}&state=${state}&limit=100`)
  return messages.map((one) => ({
    ...one,
    body: Buffer.from(one.body_base64, 'base64').toString(),
  }))
}

export async function deferredBodies(
  nsqd: DaemonProcess,
  topic: string,
  channel: string,
): Promise<string[]> {
  return (await peek(nsqd, topic, channel, 'deferred')).map(({ body }) => body)
}
