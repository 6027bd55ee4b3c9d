import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkHeld } from './check.ts'
import { throughput } from './metrics.ts'
import { publishers } from './jobs.ts'
import { onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'mpub'

export const mpub: RepeatableWorkload = onWarmNsqd({
  name: 'mpub',
  about: 'batched publish: MPUB over 2 connections, no channel',
  table: 'throughput',
  isPublishing: true,

  async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
    const plan = { topic: TOPIC, connections: 2, ...options }
    const driven = await drive(nsqd, publishers(nsqd, options, plan))
    const published = driven.perChannel
    const problems = await checkHeld(nsqd, TOPIC, published)
    return { values: throughput(nsqd, options, driven, published), problems }
  },
})
