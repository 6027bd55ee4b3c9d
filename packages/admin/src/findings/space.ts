// Finds what holds the space of a disk or of NATS, so that the advice frees some.

import { formatSize, isRecordTopic } from '@tsq/protocol'

import type { NodeSnapshot } from '../responses/stats/index.ts'
import { type Choice, countText } from './finding.ts'
import type { NodeReport } from './report.ts'
import type { DISK_SPACE_ADVICE, NATS_SPACE_ADVICE } from './table.ts'

type TopicSize = NonNullable<NodeSnapshot['largest_topics']>[number]

const MIB = 1024 ** 2

/** @param roomBytes the free space that ends the finding. */
export function diskSpaceAdvice(
  node: NodeReport,
  roomBytes: number,
): Choice<typeof DISK_SPACE_ADVICE> {
  const lackingBytes = roomBytes - (node.node?.disk_free_bytes ?? 0)
  // Otherwise other files have filled the volume, and no change to the topics would be enough.
  const isEnough = (node.node?.disk_bytes ?? 0) >= lackingBytes
  const room = `${countText(Math.ceil(roomBytes / MIB))} MiB`
  const nsqBytes = node.node?.nsq_file_bytes ?? 0
  // They come first if removing them ends the finding, or frees more than the topics could.
  const isNsqFirst =
    (lackingBytes > 0 && nsqBytes >= lackingBytes) ||
    nsqBytes > Math.max(node.node?.disk_bytes ?? 0, MIB)
  if (isNsqFirst) return { advice: 'nsq_files', size: formatSize(nsqBytes), room }
  return { ...holderAdvice([node], isEnough ? (node.node?.largest_topics ?? []) : []), room }
}

export function natsSpaceAdvice(nodes: readonly NodeReport[]): Choice<typeof NATS_SPACE_ADVICE> {
  const sizes = nodes.flatMap(({ node, topics }) =>
    (node?.largest_topics ?? []).flatMap((size) => {
      const report = topics.get(size.topic)
      if (report?.replicated !== true) return []
      // Only partitions keep finished messages in NATS.
      if (report.partitions !== undefined) return [size]
      return [{ ...size, bytes: size.bytes - size.kept_bytes, kept_bytes: 0 }]
    }),
  )
  return holderAdvice(nodes, sizes)
}

/** Names the largest topic, unless it is not known why that one is kept. */
function holderAdvice(
  nodes: readonly NodeReport[],
  sizes: readonly TopicSize[],
): Choice<typeof NATS_SPACE_ADVICE> {
  const [parts = []] = [...Map.groupBy(sizes, ({ topic }) => topic).values()].toSorted(
    (a, b) => bytesOf(b) - bytesOf(a),
  )
  const bytes = bytesOf(parts)
  if (bytes === 0) return { advice: 'room' }
  const facts = { topic: parts[0]!.topic, size: formatSize(bytes) }
  if (isRecordTopic(facts.topic)) return { advice: 'records', ...facts }
  const kept = parts.filter((one) => one.kept_bytes > 0)
  if (sum(kept, (one) => one.kept_bytes) > bytes / 2)
    return { advice: 'kept', ...facts, setting: kept[0]!.kept_by }
  const largest = nodes.flatMap(({ topics }) => topics.get(facts.topic) ?? [])
  const channels = Map.groupBy(
    largest.flatMap((one) => one.channels),
    ({ name }) => name,
  )
  const [deepest] = [
    { where: 'the topic itself', count: sum(largest, ({ depth }) => depth) },
    ...Array.from(channels, ([name, all]) => ({
      where: `channel ${name}${all.some(({ consumers }) => consumers > 0) ? '' : ', which has no consumer there'}`,
      count: sum(all, ({ pending }) => pending),
    })),
  ].toSorted((a, b) => b.count - a.count)
  const { where, count } = deepest!
  if (count === 0) return { advice: 'room' }
  const messages = `${countText(count)} ${count === 1 ? 'message' : 'messages'}`
  const advice = facts.topic.endsWith('.dead') ? 'dead_letters' : 'backlog'
  return { advice, ...facts, where, count: messages }
}

function bytesOf(sizes: readonly TopicSize[]): number {
  return sum(sizes, ({ bytes }) => bytes)
}

function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0)
}
