import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkDrained, checkReceived } from './check.ts'
import { throughput } from './metrics.ts'
import { consumers, publishers } from './jobs.ts'
import { capacityOf, onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'fanout'

/** The number of channels, with one consumer each. */
export function fanout(count: number): RepeatableWorkload {
  const channels = Array.from({ length: count }, (_, i) => `channel-${i}`)
  return onWarmNsqd({
    name: `fanout-${count}`,
    about: `the same with ${count} channels of one connection; a delivery counts once`,
    table: 'throughput',
    isPublishing: true,

    async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
      // As many deliveries as the other workloads have, so fewer messages.
      const messages = Math.max(options.batch, Math.ceil(options.messages / count))
      const plan = { topic: TOPIC, connections: 1, channels }
      const capacity = capacityOf({ ...options, messages })
      const jobs = [
        ...consumers(nsqd, options, { ...plan, capacity }),
        ...publishers(nsqd, options, { ...plan, messages, seconds: options.seconds }),
      ]
      const driven = await drive(nsqd, jobs)
      const problems = checkReceived(jobs, driven.results)
      const values = throughput(nsqd, options, driven, driven.perChannel * count)
      return { values, problems: [...problems, ...(await checkDrained(nsqd, TOPIC))] }
    },
  })
}
