// The workloads of docs/benchmarks.md#from-a-fresh-start. All but the last two are those of `defaults/`.

import { Random, until } from '@tsq/testing'

import {
  runGoConsumer,
  runNsqBench,
  type Target,
  type Tools,
  WORKS,
} from '../defaults/workloads.ts'

/** The defaults of `bench_writer` and `bench_reader`. */
const TOPIC = 'sub_bench'
const CHANNEL = 'ch'
/** For each second of reading, the backlog is written for this many. */
const FILL_FACTOR = 3
const KEYS = 1_000
const KEYED_BATCH = 1_000
/** The keyed backlog, for each second asked for. */
const KEYED_PER_SECOND = 60_000
const KEYED_IN_FLIGHT = 2_500

export interface Headline {
  readonly id: string
  /** As in that table. */
  readonly name: string
  /** Returns messages per second. */
  measure(target: Target, tools: Tools, seconds: number): Promise<number>
}

/** @param share of the seconds. */
function fromDefaults(id: string, name: string, share = 1): Headline {
  const work = WORKS.find((one) => one.id === id)!
  return {
    id,
    name,
    async measure(target, tools, seconds) {
      await work.prepare?.(target, tools, seconds * share)
      return (await work.run(target, tools, seconds * share)).perSecond
    },
  }
}

async function request(
  { http }: Target,
  method: string,
  url: string,
  body: string | null = null,
): Promise<string> {
  const response = await fetch(`http://${http}${url}`, { method, body })
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`)
  return response.text()
}

async function depthsOf(target: Target): Promise<{ topic: number; channel: number }> {
  const { topics } = JSON.parse(await request(target, 'GET', '/stats?format=json')) as {
    topics: [{ depth: number; channels: [{ depth: number }] }]
  }
  return { topic: topics[0].depth, channel: topics[0].channels[0].depth }
}

/** @throws if NSQ has messages on disk. */
export async function checkInMemory(target: Target): Promise<void> {
  if (!/"backend_depth":[1-9]/.test(await request(target, 'GET', '/stats?format=json'))) return
  throw new Error("NSQ's queue in memory overflowed to disk; lower --seconds")
}

/** NSQ moves messages from the topic to the channel in the background. */
function untilChannelHasBacklog(target: Target): Promise<void> {
  const isMoved = async (): Promise<boolean> => (await depthsOf(target)).topic === 0
  return until('the channel has the backlog', isMoved, { timeoutMs: 120_000, everyMs: 100 })
}

/** `bench_reader` divides by the time for which it was told to run, so the backlog must outlast that. */
async function readBacklog(target: Target, tools: Tools, seconds: number): Promise<number> {
  const readSeconds = seconds * 0.4
  await request(target, 'POST', `/topic/create?topic=${TOPIC}`)
  await request(target, 'POST', `/channel/create?topic=${TOPIC}&channel=${CHANNEL}`)
  await runNsqBench(tools.writer, target, readSeconds * FILL_FACTOR, '-batch-size=200')
  await untilChannelHasBacklog(target)
  const { perSecond } = await runNsqBench(tools.reader, target, readSeconds, '-rdy=2500')
  if ((await depthsOf(target)).channel > 0) return perSecond
  throw new Error('the backlog ran out, so the rate would be too low; raise FILL_FACTOR')
}

/** NSQ cannot order messages, so it delivers the same backlog in any order. */
async function readInOrder(target: Target, tools: Tools, seconds: number): Promise<number> {
  const scope = 'topic=bench&channel=c'
  await request(target, 'POST', '/topic/create?topic=bench')
  await request(target, 'POST', `/channel/create?${scope}`)
  if (isTsq(await request(target, 'GET', '/info'))) {
    await request(target, 'PUT', `/topic/settings?${scope}`, '{"order_by":"json:/customer"}')
  }
  const random = new Random(1)
  const body = (): string => `${`{"customer":${random.below(KEYS)},"note":"`.padEnd(198, 'x')}"}`
  const messages = seconds * KEYED_PER_SECOND
  for (let sent = 0; sent < messages; sent += KEYED_BATCH) {
    const batch = Array.from({ length: KEYED_BATCH }, body)
    await request(target, 'POST', '/mpub?topic=bench', batch.join('\n'))
  }
  await untilChannelHasBacklog(target)
  return (await runGoConsumer(target, tools, KEYED_IN_FLIGHT, messages)).perSecond
}

function isTsq(info: string): boolean {
  return 'features' in (JSON.parse(info) as object)
}

export const HEADLINES: readonly Headline[] = [
  fromDefaults('mpub', 'Publish in batches'),
  fromDefaults('pub', 'Publish singly, 2 connections'),
  fromDefaults('http', 'Publish over HTTP'),
  // With RDY 1, `bench_reader` never flushes its FIN. This one uses go-nsq, and ends after a number of messages.
  fromDefaults('sub', 'Consume, one in flight', 0.4),
  { id: 'backlog', name: 'Consume, 2,500 in flight', measure: readBacklog },
  { id: 'ordered', name: 'Consume in order, 1,000 keys (NSQ: no order)', measure: readInOrder },
]
