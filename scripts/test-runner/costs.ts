import { isInPackage } from '../workspaces.ts'
import type { Cost } from './schedule.ts'
import type { Time } from './times.ts'

/** These tests start real clusters, whose elections and leases run on real time. Nothing runs beside them. */
const CLUSTERS =
  /^(interop\/(partitions\/|replication\/|libraries\/(load-balancer|results|children-and-schedules|job-calls\/)|deploy\/(kubernetes|containers)\/)|e2e\/(cluster\/(kill|network)|jobs\/long\/three-nodes|nsqadmin\/(absent-node|replicated-jobs)))/
/** Chromium does not wait for its rendering processes, so their CPU time is missing from the record of these. */
const BROWSERS = /^e2e\/(nsqadmin\/|site\/|feeds\/demo|guides\/(feeds-app|shop-export))/
/** A file that mostly waits still needs a core at once when its timers fire. */
const LEAST_CORES = 0.5
/** A package's tests run on one thread, which also waits at times. Three of them keep two cores busy. */
const MOST_PACKAGE_CORES = 0.8
const UNRECORDED: Time = { seconds: 1, cpuSeconds: 1 }
/** Times are recorded to this precision. */
const LEAST_SECONDS = 0.1

export function costOf(source: string, { seconds, cpuSeconds }: Time = UNRECORDED): Cost {
  if (CLUSTERS.test(source)) return { seconds, cores: Infinity }
  const least = BROWSERS.test(source) ? 1 : LEAST_CORES
  const most = isInPackage(source) ? MOST_PACKAGE_CORES : Infinity
  const measured = cpuSeconds / Math.max(seconds, LEAST_SECONDS)
  return { seconds, cores: Math.min(most, Math.max(least, measured)) }
}
