import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkDrained, checkReceived } from './check.ts'
import { throughput } from './metrics.ts'
import { consumers, publishers } from './jobs.ts'
import { capacityOf, onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'pubsub'

export const pubsub: RepeatableWorkload = onWarmNsqd({
  name: 'pubsub',
  about: 'MPUB over 2 connections while 2 others subscribe and FIN; a message counts once',
  table: 'throughput',
  isPublishing: true,

  async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
    const jobs = [
      ...consumers(nsqd, options, { topic: TOPIC, capacity: capacityOf(options) }),
      ...publishers(nsqd, options, { topic: TOPIC, connections: 2, ...options }),
    ]
    const driven = await drive(nsqd, jobs)
    const problems = checkReceived(jobs, driven.results)
    const values = throughput(nsqd, options, driven, driven.perChannel)
    return { values, problems: [...problems, ...(await checkDrained(nsqd, TOPIC))] }
  },
})
