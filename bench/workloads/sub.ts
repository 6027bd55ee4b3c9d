import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkDrained, checkReceived } from './check.ts'
import { throughput } from './metrics.ts'
import { consumers } from './jobs.ts'
import { capacityOf, prepareBacklog, onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'sub'

export const sub: RepeatableWorkload = onWarmNsqd({
  name: 'sub',
  about: 'subscribe and FIN a backlog just published, 2 connections, RDY 2500',
  table: 'throughput',
  isPublishing: false,

  async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
    const backlog = await prepareBacklog(nsqd, options, TOPIC)
    const jobs = consumers(nsqd, options, { topic: TOPIC, capacity: capacityOf(options) })
    const driven = await drive(nsqd, jobs, capacityOf(options))
    const problems = checkReceived(jobs, driven.results, backlog)
    const values = throughput(nsqd, options, driven, driven.perChannel)
    return { values, problems: [...problems, ...(await checkDrained(nsqd, TOPIC))] }
  },
})
