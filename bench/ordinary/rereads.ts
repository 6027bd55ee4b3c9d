// How much nsqd reads from its files to deliver a backlog out of log order.

import { readFileSync } from 'node:fs'

import { type NsqdProcess, Random, until } from '@tsq/testing'

import { startNsqd } from '../nsqd.ts'
import { startable } from '../targets.ts'
import { Connection } from './connection.ts'

const BATCH = 2_000
const TEXT = 'x'.repeat(1_000)
const DRAIN_LIMIT_MS = 600_000

export interface Backlog {
  readonly count: number
  readonly setting: 'order_by' | 'fair_by'
  keyOf(n: number, random: Random): number
  /** If set, each message is requeued once, for a random time up to this. */
  readonly retryMs?: number
}

export const BACKLOGS = {
  'ordered-retries': { count: 20_000, setting: 'order_by', keyOf: (n) => n >> 1, retryMs: 5_000 },
  'skewed-tenants': {
    count: 800_000,
    setting: 'fair_by',
    keyOf: (_, random) => Math.floor(10_000 ** random.next()),
  },
} satisfies Record<string, Backlog>

export interface Drained {
  /** Includes compaction, and the few bytes that come from the consumer. */
  readonly readBytes: number
  readonly deliveredBytes: number
  readonly seconds: number
}

export async function drain(program: string, backlog: Backlog, folder: string): Promise<Drained> {
  const target = { name: program, isPeer: false, ...startable(program, ['--ack-after=write']) }
  await using nsqd = await startNsqd(target, folder)
  const random = new Random(1)
  await fill(nsqd, backlog, random)
  using consumer = await Connection.open(nsqd.tcpPort)
  const { count, retryMs } = backlog
  const [before, startMs] = [bytesReadBy(nsqd), performance.now()]
  let deliveredBytes = 0
  let finished = 0
  consumer.onMessage = ({ id, attempts, frameBytes }): void => {
    deliveredBytes += frameBytes
    const isRetried = retryMs !== undefined && attempts === 1
    if (!isRetried) finished += 1
    consumer.send(isRetried ? `REQ ${id} ${random.below(retryMs)}\n` : `FIN ${id}\n`)
  }
  consumer.send('SUB t c\nRDY 500\n')
  const isOver = (): boolean => finished >= count || consumer.failure !== undefined
  await until('the backlog is drained', isOver, { timeoutMs: DRAIN_LIMIT_MS })
  if (finished !== count) throw new Error(consumer.failure ?? 'a message was delivered twice')
  const seconds = (performance.now() - startMs) / 1_000
  return { readBytes: bytesReadBy(nsqd) - before, deliveredBytes, seconds }
}

async function fill(nsqd: NsqdProcess, backlog: Backlog, random: Random): Promise<void> {
  const request = async (method: string, path: string, body: string): Promise<void> => {
    const signal = AbortSignal.timeout(DRAIN_LIMIT_MS)
    const response = await fetch(`http://${nsqd.httpAddress}${path}`, { method, body, signal })
    const text = await response.text()
    if (!response.ok) throw new Error(`${path}: ${text}`)
  }
  await request('PUT', '/topic/settings?topic=t', JSON.stringify({ [backlog.setting]: 'json:/k' }))
  await nsqd.createTopic('t', 'c')
  for (let n = 0; n < backlog.count; n += BATCH) {
    const lineOf = (_: unknown, i: number): string =>
      `{"k":${backlog.keyOf(n + i, random)},"text":"${TEXT}"}`
    await request('POST', '/mpub?topic=t', Array.from({ length: BATCH }, lineOf).join('\n'))
  }
}

function bytesReadBy({ pid }: NsqdProcess): number {
  return Number(/^rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))![1])
}
