import type { ResponseBody } from '@tsq/admin/responses'
import { countDead, coverageOf, deadTopicName, type Topic } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { JobHost } from '../host.ts'
import type { NodeAnswer } from '../node-call.ts'

type Counts = ResponseBody<'Counts'>

/** How many messages a channel of the topic has in each state. */
export function countMessages(
  host: Pick<JobHost, 'broker'>,
  topic: Topic,
  name: ChannelName,
): Counts {
  const channel = topic.channels.get(name)!
  const dead = host.broker.find(deadTopicName(topic.name, name) ?? '')
  const ofChannel = channel.stats()
  return {
    // The topic itself has messages while it is paused.
    waiting: topic.stats().depth + ofChannel.depth,
    deferred: ofChannel.deferredCount,
    waiting_for_children:
      channel.logs.reduce((sum, { families }) => sum + (families?.count ?? 0), 0) || undefined,
    in_flight: ofChannel.inFlightCount,
    dead: dead === undefined ? 0 : countDead(dead),
    paused: topic.isPaused || channel.isPaused,
    records: recordsIn(host, topic, name),
  }
}

/** Undefined if the channel neither writes records nor has any. */
export function recordsIn(
  { broker }: Pick<JobHost, 'broker'>,
  topic: Topic,
  channel: ChannelName,
): Counts['records'] {
  const coverage = coverageOf(broker, topic, channel)
  return (
    coverage && {
      count: coverage.count,
      oldest: coverage.oldestMs,
      missing_until: coverage.missingUntilMs,
    }
  )
}

export function countsAnswer(counts: Counts): NodeAnswer {
  const { waiting, deferred, in_flight: running, dead, paused, records } = counts
  return {
    outcome: 'unchanged',
    scope: 'cluster',
    counts: {
      waiting,
      delayed: deferred,
      waiting_for_children: counts.waiting_for_children,
      running,
      dead,
      finished: records?.count,
      paused,
    },
    records_since: Math.max(records?.oldest ?? 0, records?.missing_until ?? 0) || undefined,
    records,
  }
}
