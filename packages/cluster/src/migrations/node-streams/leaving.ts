// What a node does with its logs when another node continues its stream.

import path from 'node:path'

import { topicFilter } from '../../replication/options.ts'
import { hasLostSince, wasClaimedBefore } from '../../replication/record/owner-record.ts'
import { type Coverage, discardCovered } from '../../replication/stream/coverage.ts'
import { readPosition } from '../../replication/term/position-file.ts'
import type { OwnContext } from './context.ts'

interface LeftStream {
  readonly streamName: string
  readonly coverage: Coverage
  readonly patterns?: string | undefined
}

/** Leaves the messages in a stream to its next owner, and opens the topics with all others. */
export async function leaveStream(
  own: OwnContext,
  { streamName, coverage, patterns }: LeftStream,
): Promise<void> {
  const states = await own.deleted.read()
  const last = lastAcknowledged(own, streamName, coverage)
  if (states.some((state) => hasLostSince(state, streamName, last))) {
    if (states.some((state) => wasClaimedBefore(state, streamName, last)))
      own.reports.countLoss(streamName)
    own.reports.logOnce(
      'warn',
      `replica stream ${streamName} has lost records or topics; keeping all local messages`,
      { about: 'loss' },
    )
  } else {
    const wasSelected = topicFilter(patterns ?? own.patterns)
    for (const topic of own.broker.replicated.closedTopics()) {
      if (wasSelected(topic.folder.name) || topic.folder.state.isRaised === true)
        discardCovered(topic, coverage, own.isContinuous(streamName))
    }
  }
  own.openStreamless(true)
}

/** The coverage in `.home` is some seconds old. */
export function lastAcknowledged(
  own: OwnContext,
  streamName: string,
  { lastRecord }: Coverage,
): number {
  const position = readPosition(own.streams.files, path.dirname(own.file))
  return Math.max(lastRecord, position?.stream === streamName ? position.record : 0)
}
