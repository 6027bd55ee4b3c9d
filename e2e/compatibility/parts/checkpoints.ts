// Every section of a checkpoint, in format 1, in a whole frame and in frames of changes. Three channels have the same messages
// in the same states, and each is saved in one of these forms.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { checkpointSections } from '@tsq/broker/testing'
import { Consumer } from '@tsq/client'
import { type DaemonProcess, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  getJson,
  peek,
  post,
  range,
  setSettings,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
} from '../scenario.ts'

const TOPIC = 'states'
const FLAGS = ['--max-bytes-per-file=1048576']
const CHANNELS = ['plain', 'whole', 'changes']
/** One deferred message and those that it holds back. They make a channel too large for format 1. */
const FILLER = range(0, 1_030).map((n) => bodyOf('filler', n))
const HELD = range(0, 3).map((n) => bodyOf('held', n))
const AHEAD = range(0, 3).map((n) => bodyOf('ahead', n))
const IN_FLIGHT = bodyOf('in flight')
const RETRIED = bodyOf('retried')
const FINISHED = bodyOf('finished')
const DELAYED = bodyOf('delayed')
const REJECTED = bodyOf('rejected')

/** A key, and a position within it. */
function bodyOf(key: string, n = 0): string {
  return JSON.stringify([key, n])
}

const scopeOf = (channel: string): string => `topic=${TOPIC}&channel=${channel}`

/** What none of the checkpoints in these copies of the part has. */
export function missingSections(folders: readonly string[]): string[] {
  assert.ok(folders.length > 0)
  const sections = folders.flatMap((folder) => {
    const topic = path.join(folder, 'topics', TOPIC)
    const files = readdirSync(topic).filter((file) => file.endsWith('.channel'))
    return files.flatMap((file) => checkpointSections(readFileSync(path.join(topic, file))))
  })
  const used = new Set(sections.flatMap(([name, isUsed]) => (isUsed ? name : [])))
  const forms = ['format 1', 'whole frame', 'frame of changes'].map((form) => `${form}: cursor`)
  return [...new Set([...forms, ...sections.map(([name]) => name)])].filter(
    (name) => !used.has(name),
  )
}

/** Defers the first message of the keys that hold others back, and leaves one message in flight. */
function startConsumer(nsqd: DaemonProcess, channel: string, seen: string[]): Consumer {
  const consumer = new Consumer({
    topic: TOPIC,
    channel,
    nsqd: nsqd.tcpAddress,
    maxInFlight: 10,
    concurrency: 10,
    closeTimeoutMs: 1,
  })
  // Closing it abandons that message.
  consumer.on('error', () => undefined)
  consumer.run(async (message) => {
    const body = message.text()
    seen.push(`${channel} ${body} ${message.attempts}`)
    if (body === IN_FLIGHT) await new Promise(() => undefined)
    else if (body === REJECTED) message.deadLetter('rejected')
    else if (body === RETRIED && message.attempts === 1) message.requeue(0, { backoff: false })
    else if (body !== FINISHED) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  return consumer
}

export async function writeCheckpoints(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder, FLAGS)
  const publish = (...bodies: string[]): Promise<void> =>
    post(nsqd, `/mpub?topic=${TOPIC}`, bodies.join('\n'))
  const untilCounts = (channel: string, deferred: number, inFlight: number): Promise<void> =>
    until(`${channel} has ${deferred} deferred messages`, async () => {
      const stats = await channelStats(nsqd, TOPIC, channel)
      return stats?.deferred_count === deferred && stats.in_flight_count === inFlight
    })
  const seen: string[] = []
  await createChannel(nsqd, TOPIC, 'changes')
  await setSettings(nsqd, `topic=${TOPIC}`, { order_by: 'json:/0' })
  await using changes = startConsumer(nsqd, 'changes', seen)
  await publish(...FILLER, FINISHED)
  await until('the filler is held', () => seen.length === 2)
  const file = path.join(folder, 'topics', TOPIC, 'changes.channel')
  const isFrame = (): boolean => readFileSync(file, 'latin1').startsWith('TSQC0002')
  await until('the channel is saved as a frame', isFrame)

  await createChannel(nsqd, TOPIC, 'plain')
  await using plain = startConsumer(nsqd, 'plain', seen)
  await post(nsqd, `/pub?topic=${TOPIC}&defer=${TEN_YEARS_MS}`, DELAYED)
  await publish(...HELD, IN_FLIGHT, RETRIED, REJECTED, FINISHED)
  await until('all are delivered', () => seen.length === 2 + 2 * 6)
  await untilCounts('changes', 4, 1)
  await untilCounts('plain', 3, 1)
  for (const channel of ['changes', 'plain']) await post(nsqd, `/channel/pause?${scopeOf(channel)}`)
  await Promise.all([changes.close(), plain.close()])
  // An ordered channel reads ahead. Without the order its cursor stays, and so the cancelled message is ahead of it.
  await setSettings(nsqd, `topic=${TOPIC}`, { order_by: null })
  await publish(...AHEAD)
  const waiting = await peek(nsqd, TOPIC, 'plain', 'waiting')
  const { id } = waiting.find(({ body }) => body === AHEAD[1])!
  await post(nsqd, `/message/cancel?topic=${TOPIC}&id=${id}`)

  // A copy is saved whole, and so is a channel after a seek. This one has then been paused already.
  await createChannel(nsqd, TOPIC, 'whole')
  await post(nsqd, `/channel/pause?${scopeOf('whole')}`)
  await post(nsqd, `/channel/seek?${scopeOf('whole')}&to=channel:changes`)
  await nsqd.end('SIGKILL')
  assert.deepEqual(missingSections([folder]), [])
}

/** Returns each body with its attempts, sorted by key. */
async function receive(nsqd: DaemonProcess, channel: string, count: number): Promise<string[]> {
  const received: [key: string, text: string][] = []
  await using consumer = new Consumer({
    topic: TOPIC,
    channel,
    nsqd: nsqd.tcpAddress,
    maxInFlight: 500,
    concurrency: 1,
  })
  consumer.run((message) => {
    received.push([message.json<[string]>()[0], `${message.text()} ${message.attempts}`])
  })
  await until(`${channel} has delivered ${count} messages`, async () => {
    if (received.length < count) return false
    const stats = await channelStats(nsqd, TOPIC, channel)
    return stats?.depth === 0 && stats.in_flight_count === 0
  })
  return received.toSorted(([a], [b]) => a.localeCompare(b)).map(([, text]) => text)
}

/** A dead letter names the epoch of its channel, so the stored one and a new one must agree. */
async function assertEpoch(nsqd: DaemonProcess, channel: string): Promise<void> {
  await using consumer = new Consumer({ topic: TOPIC, channel, nsqd: nsqd.tcpAddress })
  consumer.run((message) => message.deadLetter('rejected'))
  let epochs: string[] = []
  await until('there is a second dead letter', async () => {
    const { messages } = await getJson<{ messages: { headers: Record<string, string> }[] }>(
      nsqd,
      `/dead/list?${scopeOf(channel)}`,
    )
    epochs = messages.map(({ headers }) => headers['##dead_id']!.split('/')[1]!)
    return epochs.length === 2
  })
  assert.equal(epochs[1], epochs[0])
}

const firstTime = (bodies: string[]): string[] => bodies.map((body) => `${body} 1`)
const fillerOf = (channel: string): string[] => (channel === 'plain' ? [] : FILLER)

export async function checkCheckpoints(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, FLAGS)
  for (const channel of CHANNELS) {
    assert.equal((await channelStats(nsqd, TOPIC, channel))?.paused, true, channel)
    const deferred = await peek(nsqd, TOPIC, channel, 'deferred')
    assert.deepEqual(deferred.map(({ body, attempts }) => `${body} ${attempts}`).toSorted(), [
      `${DELAYED} 0`,
      ...firstTime([...fillerOf(channel).slice(0, 1), HELD[0]!]),
      `${RETRIED} 2`,
    ])
    for (const { due, timestamp_ns: publishedNs } of deferred) {
      assert.ok(Math.abs(due! - Number(publishedNs) / 1e6 - TEN_YEARS_MS) < 60_000, `due at ${due}`)
    }
    await post(nsqd, `/channel/unpause?${scopeOf(channel)}`)
    const held = [...fillerOf(channel).slice(1), ...HELD.slice(1)]
    const due = [...firstTime([AHEAD[0]!, AHEAD[2]!, ...held]), `${IN_FLIGHT} 2`]
    assert.deepEqual(await receive(nsqd, channel, due.length), due, channel)
  }
  await post(nsqd, `/pub?topic=${TOPIC}`, REJECTED)
  for (const channel of ['plain', 'changes']) await assertEpoch(nsqd, channel)
}
