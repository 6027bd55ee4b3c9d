import type { NsqdProcess } from '@tsq/testing'

import { drive } from '../drive.ts'
import type { Options } from '../options.ts'
import { checkHeld } from './check.ts'
import { throughput } from './metrics.ts'
import { publishers } from './jobs.ts'
import { onWarmNsqd } from './setup.ts'
import type { Measurement, RepeatableWorkload } from './workload.ts'

const TOPIC = 'pub'

/** Single publish: PUB of one, wait for its OK, again. */
export function pub(connections: number): RepeatableWorkload {
  return onWarmNsqd({
    name: `pub-${connections}`,
    about: `single publish: PUB, OK, PUB over ${connections} connections, no channel`,
    table: 'throughput',
    isPublishing: true,

    async measureOn(nsqd: NsqdProcess, options: Options): Promise<Measurement> {
      const plan = { topic: TOPIC, connections, ...options, batch: 1 }
      const driven = await drive(nsqd, publishers(nsqd, options, plan))
      const published = driven.perChannel
      const problems = await checkHeld(nsqd, TOPIC, published)
      return { values: throughput(nsqd, options, driven, published), problems }
    },
  })
}
