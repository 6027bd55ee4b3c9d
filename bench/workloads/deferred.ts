import { setTimeout as sleep } from 'node:timers/promises'

import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkDrained, checkReceived } from './check.ts'
import { CHANNEL, consumers, publishers } from './jobs.ts'
import { throughput } from './metrics.ts'
import { onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'deferred'
/** Covers the start of the generators, so that the last message is still published with a delay. */
const MARGIN_MS = 1_500

export const deferred: RepeatableWorkload = onWarmNsqd({
  name: 'deferred',
  about: 'DPUB over 64 connections, then consume when all are due; a message counts once',
  table: 'throughput',
  isPublishing: true,

  async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
    const { messages, seconds } = options
    await nsqd.createTopic(TOPIC, CHANNEL)
    const dueAtMs = Date.now() + seconds * 1_000 + MARGIN_MS
    const plan = { topic: TOPIC, connections: 64, batch: 1, dueAtMs, messages, seconds }
    const published = await drive(nsqd, publishers(nsqd, options, plan))
    const count = published.perChannel
    const jobs = consumers(nsqd, options, { topic: TOPIC, capacity: messages })
    // The consumers connect before the due time, so that their run includes the work of making messages ready.
    await sleep(Math.max(0, dueAtMs - MARGIN_MS - Date.now()))
    const consumed = await drive(nsqd, jobs, count)
    const both = {
      ...consumed,
      seconds: published.seconds + consumed.seconds,
      serverCpuMicros:
        published.serverCpuMicros && published.serverCpuMicros + (consumed.serverCpuMicros ?? 0),
      generatorCpuMicros: published.generatorCpuMicros + consumed.generatorCpuMicros,
    }
    const backlog = published.results.filter((result) => result.role === 'publisher')
    const problems = checkReceived(jobs, consumed.results, backlog)
    const values = throughput(nsqd, options, both, count)
    return { values, problems: [...problems, ...(await checkDrained(nsqd, TOPIC))] }
  },
})
