// Was anything discarded?

import type { DiscardSnapshot, DropCause } from '../../responses/stats/flow.ts'
import { type AdviceFor, finding, type Finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  targetOf,
  keepsRecurring,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  type Observed,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** After this long a loss is a notice, until the node restarts. */
const RECENT_LOSS_MS = 3_600_000

interface Explanation {
  readonly why: string
  readonly advice: AdviceFor<'MESSAGES_DISCARDED'>['advice']
}

const DROPS: Readonly<Record<DropCause, Explanation>> = {
  limit: { why: 'they were dropped by max_depth or an ephemeral limit', advice: 'limit' },
  sampling: { why: "a consumer's sample rate has skipped them", advice: 'sampling' },
  operator: { why: 'an operator has emptied or moved the channel', advice: 'none' },
  attempts: { why: 'they were rejected or have used up their attempts', advice: 'attempts' },
  unreadable: { why: 'they could not be read from the disk', advice: 'disk' },
}

export function discardFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.discards).filter(
      (one) => !isDeadLetterDrop(one) || keepsRecurring(one),
    ),
    ({ topic, channel, reason, cause }) => `${topic} ${channel} ${reason} ${cause}`,
  )
  return Array.from(groups.values(), (group) => ({ ...findingOf(group), topic: group[0]!.topic }))
}

/** An operator, `max_dead` or the letters' own limits have asked for that. It matters only if it goes on. */
function isDeadLetterDrop({ topic, channel, reason }: Observed<DiscardSnapshot>): boolean {
  return reason === 'dropped' && channel === 'kept' && topic.endsWith('.dead')
}

function findingOf(group: readonly Observed<DiscardSnapshot>[]): Finding {
  const first = group[0]!
  const { reason } = first
  const ageMs = lastAgeOf(group)
  const name = nameOf(first)
  const messages = `${totalOf(group, 'message')} on ${nodesOf(group)}, the last ${waitText(ageMs)} ago`
  const link = linkOf(first)
  if (reason === 'lost') {
    return finding('MESSAGES_LOST', {
      link,
      level: ageMs < RECENT_LOSS_MS ? 'error' : 'notice',
      cause: `${name} has lost ${messages}: they could not be read from the disk`,
      advice: 'disk',
    })
  }
  const { why, advice } = explanationOf(first)
  return finding('MESSAGES_DISCARDED', {
    link,
    cause: `${name} has discarded ${messages}: ${why}`,
    // Losing messages is what an ephemeral channel is for.
    isOngoing: !(reason === 'dropped' && isInMemory(first)) && group.some(keepsRecurring),
    advice,
    ...targetOf(first),
  })
}

function isInMemory({ topic, channel }: Observed<DiscardSnapshot>): boolean {
  return topic.endsWith('#ephemeral') || channel.endsWith('#ephemeral')
}

function explanationOf(discard: Observed<DiscardSnapshot>): Explanation {
  const { topic, reason, cause = '' } = discard
  if (reason === 'expired') return { why: 'they expired by their ttl', advice: 'ttl' }
  // An ephemeral topic has no disk. It lacks a message only because of its limit.
  const isEvicted = cause === 'unreadable' && topic.endsWith('#ephemeral')
  const known = Object.hasOwn(DROPS, cause) && DROPS[isEvicted ? 'limit' : (cause as DropCause)]
  if (known && known !== DROPS.limit) return known
  if (isDeadLetterDrop(discard))
    return {
      why: 'they were dropped by a limit on dead letters, or by an operator',
      advice: 'dead',
    }
  if (!known) return { why: `their node reports the cause "${cause}"`, advice: 'none' }
  return { why: known.why, advice: isInMemory(discard) ? 'ephemeral' : 'limit' }
}
