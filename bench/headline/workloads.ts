// The README's workloads. All but the last are those of `defaults/`.

import { until } from '@tsq/testing'

import { runNsqBench, type Target, type Tools, WORKS } from '../defaults/workloads.ts'

/** The defaults of `bench_writer` and `bench_reader`. */
const TOPIC = 'sub_bench'
const CHANNEL = 'ch'
/** For each second of reading, the backlog is written for this many. */
const FILL_FACTOR = 3

export interface Headline {
  readonly id: string
  /** As in the README. */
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

async function request({ http }: Target, method: string, url: string): Promise<string> {
  const response = await fetch(`http://${http}${url}`, { method })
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

/** `bench_reader` divides by the time for which it was told to run, so the backlog must outlast that. */
async function readBacklog(target: Target, tools: Tools, seconds: number): Promise<number> {
  const readSeconds = seconds * 0.4
  await request(target, 'POST', `/topic/create?topic=${TOPIC}`)
  await request(target, 'POST', `/channel/create?topic=${TOPIC}&channel=${CHANNEL}`)
  await runNsqBench(tools.writer, target, readSeconds * FILL_FACTOR, '-batch-size=200')
  // NSQ moves messages from the topic to the channel in the background.
  const isMoved = async (): Promise<boolean> => (await depthsOf(target)).topic === 0
  await until('the channel has the backlog', isMoved, { timeoutMs: 120_000, everyMs: 100 })
  const { perSecond } = await runNsqBench(tools.reader, target, readSeconds, '-rdy=2500')
  if ((await depthsOf(target)).channel > 0) return perSecond
  throw new Error('the backlog ran out, so the rate would be too low; raise FILL_FACTOR')
}

export const HEADLINES: readonly Headline[] = [
  fromDefaults('mpub', 'Publish in batches'),
  fromDefaults('pub', 'Publish singly, 2 connections'),
  fromDefaults('http', 'Publish over HTTP'),
  // With RDY 1, `bench_reader` never flushes its FIN. This one uses go-nsq, and ends after a number of messages.
  fromDefaults('sub', 'Consume, one in flight', 0.4),
  { id: 'backlog', name: 'Consume, 2,500 in flight', measure: readBacklog },
]
