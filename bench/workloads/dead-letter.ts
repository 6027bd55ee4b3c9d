import { setTimeout as sleep } from 'node:timers/promises'
import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { monotonicNs } from '../generators/wire.ts'
import { checkDrained, checkReceived } from './check.ts'
import { throughput } from './metrics.ts'
import { CHANNEL, consumers } from './jobs.ts'
import { capacityOf, prepareBacklog, onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'failing'
const DEAD_LETTER_TOPIC = `${TOPIC}.${CHANNEL}.dead`
const LIMIT_MS = 300_000
const POLL_MS = 20

/** Only for an nsqd whose topics have `max_attempts = 1`. */
export const deadLetter: RepeatableWorkload = onWarmNsqd({
  name: 'dead-letter',
  about: 'requeue a backlog just published, 2 connections, until all are dead letters',
  table: 'throughput',
  isPublishing: false,

  async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
    const backlog = await prepareBacklog(nsqd, options, TOPIC)
    const capacity = capacityOf(options)
    const jobs = consumers(nsqd, options, { topic: TOPIC, capacity, isFailing: true })
    let doneAtNs = 0
    const driven = await drive(nsqd, jobs, capacity, async () => {
      await untilDeadLettered(nsqd, capacity)
      doneAtNs = monotonicNs()
    })
    const startedAtNs = Math.min(...driven.results.map((result) => result.startedAtNs))
    const whole = { ...driven, seconds: (doneAtNs - startedAtNs) / 1e9 }
    const problems = checkReceived(jobs, driven.results, backlog)
    const values = throughput(nsqd, options, whole, driven.perChannel)
    return { values, problems: [...problems, ...(await checkDrained(nsqd, TOPIC))] }
  },
})

async function untilDeadLettered(nsqd: NsqdProcess, messages: number): Promise<void> {
  const deadline = performance.now() + LIMIT_MS
  for (;;) {
    const depth = (await nsqd.channel(DEAD_LETTER_TOPIC, 'kept'))?.depth ?? 0
    if (depth === messages) return
    if (performance.now() > deadline) throw new Error(`${depth} of ${messages} were dead-lettered`)
    await sleep(POLL_MS)
  }
}
