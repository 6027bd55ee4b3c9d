// Polls a channel on every nsqd that has its topic, and prints its statistics.

import { setTimeout as sleep } from 'node:timers/promises'

import { type ChannelStats, ClusterInfo, mergeChannels, readNsqdSecret } from '@tsq/admin'
import { MAX_TIMER_MS, nsqdTlsOf } from '@tsq/daemon'

import { FatalError } from '../common/fatal-error.ts'
import { metricsOf, metricsOfNodes } from './metrics.ts'
import type { NsqStatOptions } from './options.ts'
import type { Output } from './outputs.ts'

/**
 * Runs until `--count` rows are printed.
 *
 * @throws {FatalError} as soon as a request to any server fails.
 */
export async function watchChannel(values: NsqStatOptions, output: Output): Promise<void> {
  const { intervalMs, count = Infinity } = values
  const cluster = new ClusterInfo({
    lookupds: values.lookupdHttpAddresses,
    nsqds: values.nsqdHttpAddresses,
    connectTimeoutMs: values.connectTimeoutMs,
    requestTimeoutMs: values.requestTimeoutMs,
    nsqdSecret: readNsqdSecret(values.nsqdSecretFile),
    ...nsqdTlsOf(values.nsqdCaFile),
  })
  try {
    let before: ChannelStats | undefined
    for (let round = 0; round <= count; round++) {
      if (round > 0) await sleep(Math.min(intervalMs, MAX_TIMER_MS))
      output.header(round)
      const now = await poll(cluster, values)
      if (before !== undefined) {
        const nodes = metricsOfNodes(before, now, intervalMs)
        output.row(metricsOf(before, now, intervalMs), nodes)
      }
      before = now
    }
  } finally {
    cluster.close()
  }
}

async function poll(
  cluster: ClusterInfo,
  { topic, channel }: NsqStatOptions,
): Promise<ChannelStats> {
  const nodes = await complete('get topic producers', cluster.topicNodes(topic))
  const stats = await complete('get nsqd stats', cluster.stats(nodes, { topic, channel }))
  const channels = mergeChannels(stats.flatMap((node) => node.channels ?? []))
  const found = channels.find(({ channel_name }) => channel_name === channel)
  if (found !== undefined) return found
  throw new FatalError(
    `ERROR: failed to find channel(${channel}) in stats metadata for topic(${topic})`,
  )
}

/** Rejects partial results, since totals without one of the servers would mislead. @throws {FatalError} */
async function complete<T>(
  what: string,
  pending: Promise<{ readonly value: T; readonly warnings: readonly string[] }>,
): Promise<T> {
  let reason: string
  let cause: unknown
  try {
    const { value, warnings } = await pending
    if (warnings.length === 0) return value
    reason = warnings.join('; ')
  } catch (error) {
    cause = error
    reason = error instanceof Error ? error.message : String(error)
  }
  throw new FatalError(`ERROR: failed to ${what} - ${reason}`, { cause })
}
