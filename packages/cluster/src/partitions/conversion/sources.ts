// Which logs a conversion moves, and what a node reports about them.

import { deadTopicName, recordTopicName, type TopicPart } from '@tsq/broker'

import { hasMessages, pendingIn } from '../remote/earlier-logs.ts'
import type { SourceReport } from './messages.ts'

/** Ends the channel's part of a name that would otherwise be ambiguous or too long. */
const HASH_SUFFIX = /-[0-9a-f]{8}$/

/**
 * Selects a topic's log and the logs of its dead letters and records, which must stay together. A
 * channel of dead letters may have dead letters itself.
 *
 * @param channelsOf the names of a topic's channels.
 */
export function relatedTo<T extends { readonly name: string }>(
  topic: string,
  logs: readonly T[],
  channelsOf: (topic: string) => Iterable<string>,
): T[] {
  const names = new Set([topic])
  for (const parent of names) {
    const known = new Set([...channelsOf(parent)].flatMap((one) => keptNames(parent, one)))
    for (const { name } of logs) {
      if (known.has(name) || isOfDeletedChannel(parent, name)) names.add(name)
    }
  }
  return logs.filter(({ name }) => names.has(name))
}

function keptNames(topic: string, channel: string): (string | undefined)[] {
  return [deadTopicName(topic, channel), recordTopicName(topic, channel)]
}

/** Dead letters and records outlast their channel, whose name is then known only from theirs. */
function isOfDeletedChannel(topic: string, name: string): boolean {
  if (!name.startsWith(`${topic}.`)) return false
  const [channel = ''] = name.slice(topic.length + 1).split('.')
  return !HASH_SUFFIX.test(channel) && keptNames(topic, channel).includes(name)
}

/**
 * Whether a log must move. Until its topic is partitioned, finished messages count too: a busy log
 * is often without pending ones, but has more a moment later.
 */
export function mustMove(part: TopicPart, isPartitioned: boolean): boolean {
  if (isPartitioned || part.kind === 'restored') return hasMessages(part)
  return part.log.countBetween(part.log.firstSequence, part.log.endSequence) > 0
}

/** A crash also advances the sequence numbers, so a node that has only restarted can count too. */
export function hasHadMessages(part: TopicPart | undefined): boolean {
  return part !== undefined && part.log.endSequence > 1
}

/** @param parts the related logs of one data path. */
export function describeSource(
  topic: string,
  parts: readonly TopicPart[],
): Omit<SourceReport, 'source' | 'copiedBytes'> {
  const main = parts.find(({ name }) => name === topic)
  const bytes = parts.reduce((sum, { log }) => sum + log.diskBytes, 0)
  if (main === undefined) return { messages: 0, bytes, isDraining: true, mayRunLater: false }
  const mayRunLater =
    parts.some((part) => part !== main && hasMessages(part)) ||
    main.channels
      .values()
      .some((log) => log.order !== undefined && log.depth.stats().deferredCount > 0)
  return { messages: pendingIn(main), bytes, mayRunLater, ...backlogOf(main) }
}

/**
 * A channel without an order counts too, since the same change may give it one. Deferred publishes
 * do not count, because they take their place in the order only when they are due.
 */
function backlogOf(part: TopicPart): Pick<SourceReport, 'unsettled' | 'isDraining'> {
  const { depth } = part.stats()
  if (depth > 0) return { unsettled: `${depth} messages wait in the topic`, isDraining: false }
  const channels = [...part.channels.values()].filter(({ isEphemeral }) => !isEphemeral)
  const ordered = channels.filter(({ order }) => order !== undefined)
  const busy = (ordered.length > 0 ? ordered : channels).filter((log) => {
    const stats = log.depth.stats()
    return stats.depth + stats.inFlightCount > 0 || log.order?.mayHaveKeys === true
  })
  return {
    unsettled: busy[0] && `channel ${busy[0].name} has unfinished messages`,
    isDraining: busy.every(
      (log) => !log.isPaused && log.channel.subscribers.length + log.inFlightCount > 0,
    ),
  }
}
