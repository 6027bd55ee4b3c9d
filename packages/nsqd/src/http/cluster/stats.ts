// `/stats` with `cluster=true`. The topics are those of all nodes, and the rest describes this one.

import type { ChannelSnapshot, StatsSnapshot, TopicSnapshot } from '@tsq/admin/stats'
import { HttpReply, TEXT_TYPE } from '@tsq/daemon'

import { statsText } from '../../stats/text.ts'
import type { HttpHost } from '../host.ts'
import { paramsOf } from '../params.ts'
import { type Inquiry, total } from './inquiry.ts'

const params = paramsOf('GET /stats')

export async function stats(inquiry: Inquiry, host: HttpHost): Promise<object> {
  const answers = await inquiry.askAll<StatsSnapshot>({ params: { format: 'json' } })
  const { found, bodies, marks } = answers.require()
  const own = found.find(({ member }) => member === inquiry.members.self)!.body
  const all = bodies.flatMap(({ topics }) => topics ?? [])
  const merged = { ...own, topics: grouped(all, (one) => one.topic_name).map(totalTopic) }
  if (params.format(inquiry.request)) return { ...merged, ...marks }
  const text = statsText(
    { ...merged, flow: undefined },
    host.versionText,
    host.startedAt,
    Date.now(),
  )
  return new HttpReply({ contentType: TEXT_TYPE, body: await host.slicer.run(text) })
}

function totalTopic(parts: readonly TopicSnapshot[]): TopicSnapshot {
  const channels = parts.flatMap((part) => part.channels)
  // Only its leader reports a partition's backlog.
  const led = parts
    .flatMap(({ partitions = [] }) => partitions)
    .filter(({ depth }) => depth !== undefined)
  return {
    ...totalQueue(parts),
    channels: grouped(channels, (one) => one.channel_name).map(totalChannel),
    partitions: led.length > 0 ? led.toSorted((a, b) => a.partition - b.partition) : undefined,
    unlisted: parts.every(({ unlisted }) => unlisted) || undefined,
  }
}

function totalChannel(parts: readonly ChannelSnapshot[]): ChannelSnapshot {
  const clients = parts[0]!.clients && parts.flatMap((part) => part.clients ?? [])
  return { ...totalQueue(parts), clients }
}

/** Every number of a topic or a channel is a count. Percentiles cannot be added up, and are left out. */
function totalQueue<T extends TopicSnapshot | ChannelSnapshot>(parts: readonly T[]): T {
  if (parts.length === 1) return parts[0]!
  const counts: Record<string, number> = {}
  for (const [name, value] of parts.flatMap((part) => Object.entries(part)))
    if (typeof value === 'number') counts[name] = (counts[name] ?? 0) + value
  const lags = parts.map(({ lag }) => lag)
  const ages = lags.flatMap((lag) => lag.oldest_ms ?? [])
  const rate = lags.some((lag) => lag.depth_per_second !== null)
    ? total(lags, 'depth_per_second')
    : null
  return {
    ...parts[0]!,
    ...counts,
    // Every partition was counted by its leader, so a node's estimate for one would count it twice.
    depth: counts['depth']! - (counts['stale_depth'] ?? 0),
    stale_depth: undefined,
    paused: parts.some(({ paused }) => paused),
    e2e_processing_latency: { count: 0, percentiles: null },
    lag: {
      oldest_ms: ages.length > 0 ? Math.max(...ages) : null,
      depth_per_second: rate,
      drains_in_ms:
        rate !== null && rate < 0 ? Math.round((1_000 * counts['depth']!) / -rate) : null,
    },
  }
}

/** Sorted by name. */
function grouped<T>(items: readonly T[], nameOf: (item: T) => string): T[][] {
  const groups = new Map<string, T[]>()
  for (const item of items) groups.set(nameOf(item), [...(groups.get(nameOf(item)) ?? []), item])
  return [...groups.keys()].toSorted().map((name) => groups.get(name)!)
}
