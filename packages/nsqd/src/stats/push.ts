import type { Logger } from '@tsq/daemon'

import type { MetricsHost } from './metrics/metrics-host.ts'
import { statsSnapshot } from './snapshot.ts'
import { Statsd } from './statsd.ts'

/** Starts to push a node's statistics. Undefined without `--statsd-address`. */
export function pushStatistics(
  nsqd: MetricsHost,
  prefix: string,
  logger: Logger,
): Statsd | undefined {
  const { options } = nsqd
  if (options.statsdAddress === '') return undefined
  const filter = {
    topic: undefined,
    channel: undefined,
    includeClients: false,
    includeMemory: options.statsdMemStats,
  }
  return new Statsd(
    {
      address: options.statsdAddress,
      prefix,
      intervalMs: options.statsdIntervalMs,
      packetBytes: options.statsdUdpPacketSize,
      excludeEphemeral: options.statsdExcludeEphemeral,
    },
    () => statsSnapshot(nsqd.statsSource(), filter),
    nsqd.slicer,
    (error) => logger.warn(`STATSD: push to ${options.statsdAddress} failed - ${error.message}`),
  )
}
