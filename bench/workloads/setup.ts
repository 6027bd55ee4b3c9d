// The setup of a workload: a warm nsqd, and optionally a backlog.

import { setTimeout as sleep } from 'node:timers/promises'
import { type NsqdProcess, resetPeak } from '@tsq/testing'
import { drive } from '../drive.ts'
import type { PublisherResult } from '../generators/job.ts'
import { startNsqd } from '../nsqd.ts'
import type { Options } from '../options.ts'
import { CHANNEL, consumers, publishers } from './jobs.ts'
import type { Measurement, RepeatableWorkload, Run } from './workload.ts'

const WARM_UP_TOPIC = 'warm-up'
const WARM_UP_MESSAGES = 100_000
const WARM_UP_SINGLES = 2_000
const BACKLOG_SECONDS = 300
const SETTLE_LIMIT_MS = 60_000
const POLL_MS = 50

/** Starts an nsqd and warms up its JIT with every kind of command. */
export async function startWarm(run: Run): Promise<NsqdProcess> {
  const nsqd = await startNsqd(run.target, run.folder)
  try {
    await warmUp(nsqd, run.options)
    await resetPeak(nsqd.pid)
    return nsqd
  } catch (error) {
    await nsqd[Symbol.asyncDispose]()
    throw error
  }
}

/** Adds a `measure` that starts an nsqd for each run. */
export function onWarmNsqd(workload: Omit<RepeatableWorkload, 'measure'>): RepeatableWorkload {
  return {
    ...workload,
    async measure(run: Run): Promise<Measurement> {
      await using nsqd = await startWarm(run)
      return await workload.measureOn(nsqd, run.options)
    },
  }
}

async function warmUp(nsqd: NsqdProcess, options: Options): Promise<void> {
  const base = { ...options, processes: 1 }
  const batches = { topic: WARM_UP_TOPIC, connections: 2, seconds: 1 }
  const messages = Math.min(options.messages, WARM_UP_MESSAGES)
  const batched = await drive(nsqd, publishers(nsqd, base, { ...batches, messages }))
  const singles = { ...batches, messages: WARM_UP_SINGLES, batch: 1, firstSequence: messages }
  const single = await drive(nsqd, publishers(nsqd, base, singles))
  const waiting = batched.perChannel + single.perChannel
  const capacity = messages + WARM_UP_SINGLES
  await drive(nsqd, consumers(nsqd, base, { topic: WARM_UP_TOPIC, capacity }), waiting)
  await nsqd.postOk(`/topic/delete?topic=${WARM_UP_TOPIC}`)
}

/** Publishes a workload's backlog, and waits until the channel has all of it. */
export async function prepareBacklog(
  nsqd: NsqdProcess,
  options: Options,
  topic: string,
): Promise<PublisherResult[]> {
  await nsqd.createTopic(topic, CHANNEL)
  const plan = { topic, connections: 2, messages: options.messages, seconds: BACKLOG_SECONDS }
  const { results, perChannel } = await drive(nsqd, publishers(nsqd, options, plan))
  if (perChannel < options.messages) {
    throw new Error(`published only ${perChannel} messages in ${BACKLOG_SECONDS} s`)
  }
  await untilDepth(nsqd, topic, perChannel)
  return results.filter((result) => result.role === 'publisher')
}

/** Publishes `messages` that wait on the channel until `dueAtMs` (Unix ms). */
export async function prepareDeferred(
  nsqd: NsqdProcess,
  options: Options,
  topic: string,
  messages: number,
  dueAtMs: number,
): Promise<void> {
  await nsqd.createTopic(topic, CHANNEL)
  const single = { connections: 64, batch: 1, dueAtMs }
  await drive(
    nsqd,
    publishers(nsqd, options, { topic, ...single, messages, seconds: BACKLOG_SECONDS }),
  )
  const deferred = (await nsqd.channel(topic, CHANNEL))?.deferred_count
  if (deferred !== messages) throw new Error(`${messages} were deferred, nsqd counts ${deferred}`)
}

/** Waits until the topic's channel holds exactly this many. */
export async function untilDepth(
  nsqd: NsqdProcess,
  topic: string,
  messages: number,
): Promise<void> {
  const deadline = performance.now() + SETTLE_LIMIT_MS
  for (;;) {
    const depth = (await nsqd.channel(topic, CHANNEL))?.depth
    if (depth === messages) return
    if (performance.now() > deadline) {
      throw new Error(`the channel's depth is ${depth}, not the ${messages} published`)
    }
    await sleep(POLL_MS)
  }
}

/** How many sequence numbers a backlog or a run of `--messages` can have. */
export function capacityOf(options: Options): number {
  return Math.ceil(options.messages / options.batch) * options.batch
}
