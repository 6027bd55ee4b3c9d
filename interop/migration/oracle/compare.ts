// tsq must deliver from one copy of a data path what a restarted NSQ delivers from another.

import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'

import { Nsqd } from '@tsq/nsqd'
import { Client, Random, TempFolder, type TopicStats, until } from '@tsq/testing'

import { startNsq } from './nsq.ts'
import { runWorkload } from './workload.ts'

const LAST_BODY = 'last'

type Addresses = Pick<Nsqd, 'tcpAddress' | 'httpAddress'>

interface Delivery {
  readonly body: string
  /** Its timestamp and attempts. */
  readonly details: string
}

export interface Outcome {
  readonly messages: number
  readonly badFiles: number
  /** Messages that only tsq has delivered: see {@link takeUnrecorded}. */
  readonly rescued: number
}

/** @throws if tsq and NSQ differ after the seed's workload. */
export async function checkSeed(seed: number): Promise<Outcome> {
  using folder = new TempFolder('import-oracle')
  const wasKilled = await runWorkload(folder.at('data'), new Random(seed))
  return await compare(folder.at('data'), wasKilled)
}

/** Compares tsq on a data path of NSQ with NSQ on a copy. */
export async function compare(dataPath: string, wasKilled: boolean): Promise<Outcome> {
  using copy = new TempFolder('import-oracle')
  cpSync(dataPath, copy.path, { recursive: true })
  const unrecorded = takeUnrecorded(copy.path)
  // Without a memory queue NSQ delivers in order, so that a last message can mark the end.
  await using nsq = await startNsq(copy.path, ['--mem-queue-size=0'])
  await using tsq = await Nsqd.start({
    dataPath,
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
  })
  assert.deepEqual(await shapeOf(tsq), await shapeOf(nsq))
  let messages = 0
  let rescued = 0
  for (const { topic_name: topic, channels } of await topicsOf(nsq)) {
    const names = channels.length > 0 ? channels.map((one) => one.channel_name) : ['first']
    for (const nsqd of [nsq, tsq]) {
      await post(nsqd, `/channel/create?topic=${topic}&channel=${names[0]}`)
      await post(nsqd, `/topic/unpause?topic=${topic}`)
      await post(nsqd, `/pub?topic=${topic}`, LAST_BODY)
    }
    for (const channel of names) {
      const queue = `${topic}:${channel}`
      const mayBeRescued = (body: string): boolean =>
        wasKilled && [topic, queue].some((name) => unrecorded.get(name)?.includes(body))
      const wanted = await consume(nsq, topic, channel, false)
      const got = await consume(tsq, topic, channel, true)
      const bodies = new Set(got.map(({ body }) => body))
      assert.equal(bodies.size, got.length, `${queue} has duplicates`)
      const lost = wanted.filter(({ body }) => !bodies.has(body))
      assert.deepEqual(lost, [], `${queue} lacks messages`)
      // After a kill NSQ may have a message twice. tsq delivers one of the copies.
      const known = new Set(wanted.map(({ body, details }) => body + details))
      const extra = got.filter(({ body, details }) => !known.has(body + details))
      const wrong = extra.filter(({ body }) => !mayBeRescued(body))
      assert.deepEqual(wrong, [], `${queue} has messages that NSQ does not deliver`)
      messages += got.length
      rescued += extra.length
    }
  }
  const badFiles = readdirSync(dataPath).filter((name) => name.endsWith('.bad')).length
  return { messages, badFiles, rescued }
}

/**
 * Removes the data files that no meta file covers, and returns their content by queue.
 *
 * NSQ was killed before it recorded them. It then loses their acknowledged messages, which tsq may
 * deliver. It also writes over such a file while it reads it, and could lose the last message.
 */
function takeUnrecorded(dataPath: string): Map<string, string> {
  const contents = new Map<string, string>()
  for (const name of readdirSync(dataPath)) {
    const [, queue, number] = /^(.+)\.diskqueue\.(\d+)\.dat$/.exec(name) ?? []
    if (queue === undefined) continue
    const meta = join(dataPath, `${queue}.diskqueue.meta.dat`)
    const writeFile = existsSync(meta) ? Number(readFileSync(meta, 'latin1').split(/[\n,]/)[3]) : -1
    if (Number(number) <= writeFile) continue
    contents.set(queue, (contents.get(queue) ?? '') + readFileSync(join(dataPath, name), 'latin1'))
    rmSync(join(dataPath, name))
  }
  return contents
}

async function post({ httpAddress }: Addresses, target: string, body = ''): Promise<void> {
  const response = await fetch(`http://${httpAddress}${target}`, { method: 'POST', body })
  assert.equal(response.status, 200, `${target}: ${await response.text()}`)
}

async function topicsOf({ httpAddress }: Addresses): Promise<readonly TopicStats[]> {
  const response = await fetch(`http://${httpAddress}/stats?format=json&include_mem=false`)
  return ((await response.json()) as { topics: readonly TopicStats[] | null }).topics ?? []
}

async function isEmpty(nsqd: Addresses, topic: string, channel: string): Promise<boolean> {
  const { channels } = (await topicsOf(nsqd)).find((one) => one.topic_name === topic)!
  const stats = channels.find((one) => one.channel_name === channel)!
  return stats.depth + stats.in_flight_count + stats.deferred_count === 0
}

/** Topics and channels, and which of them are paused. */
async function shapeOf(nsqd: Addresses): Promise<string[]> {
  return (await topicsOf(nsqd)).flatMap(({ topic_name: topic, paused, channels }) => [
    `${topic} ${paused}`,
    ...channels.map((channel) => `${topic}:${channel.channel_name} ${channel.paused}`),
  ])
}

/** @param hasExactDepth false for NSQ, whose depths can be wrong after a kill. */
async function consume(
  nsqd: Addresses,
  topic: string,
  channel: string,
  hasExactDepth: boolean,
): Promise<Delivery[]> {
  await post(nsqd, `/channel/unpause?topic=${topic}&channel=${channel}`)
  const client = await Client.open(nsqd.tcpAddress)
  try {
    const deliveries: Delivery[] = []
    let hasLast = false
    client.onMessage = (message): void => {
      const { text: body, timestampNs, attempts } = message
      if (body === LAST_BODY) hasLast = true
      else deliveries.push({ body, details: `at ${timestampNs}, attempt ${attempts}` })
      client.finish(message)
    }
    await client.request('IDENTIFY', '{"output_buffer_size":-1}')
    await client.subscribe(topic, channel, 200)
    await client.until(() => hasLast, 60_000)
    if (hasExactDepth) await until('an empty channel', () => isEmpty(nsqd, topic, channel))
    return deliveries
  } finally {
    client.close()
  }
}
