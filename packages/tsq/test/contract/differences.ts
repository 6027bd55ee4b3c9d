// The intended differences between one undisturbed node and the other setups. The manual has the same
// table, and a test compares the two. Nothing else may excuse a difference.

import type { Answer, Seen } from './answers.ts'
import {
  discardsAfterDelivery,
  startsAtId,
  withAddsUnderOneKey,
  withAllNodesUp,
  withIdsAndKeysOnOneNode,
  withOneKeyPerId,
  withOrderOnTopic,
  withoutBulks,
  withoutSettings,
} from './avoiding.ts'
import { isDelivery, messagesOf, type Script } from './script.ts'
import { isLocal, type Traits } from './setup.ts'

export interface Difference {
  /** The cells of its row in the manual. */
  readonly where: string
  readonly what: string
  appliesTo(setup: Traits): boolean
  /** Changes a script so that it does not meet the difference. The oracle plays the same script. */
  avoid?(script: Script, setup: Traits): Script
  /** Removes what may differ from an answer, of the setup and of the oracle. */
  mask?(answer: Answer, script: Script, setup: Traits): Answer
}

const LIMITS = ['max_depth', 'max_dead']
const hasSeveralNodes = ({ layout }: Traits): boolean => layout !== 'one node'

export const DIFFERENCES: readonly Difference[] = [
  {
    where: 'Any setup',
    what: 'Messages arrive in the same order in every setup only if they have the same key of `order_by`',
    appliesTo: () => true,
    // A position at one job of a bulk depends on the order of its jobs.
    avoid: (script, setup) =>
      hasSeveralNodes(setup) && script.steps.some(startsAtId) ? withoutBulks(script) : script,
    mask: (answer, script, setup) => {
      const { listed, delivered } = answer
      const isSpread = hasSeveralNodes(setup)
      const hasKeys = script.orderBy !== undefined || 'fair_by' in script.settings
      return {
        ...answer,
        ...(listed && isSpread && { listed: sorted(listed, script) }),
        ...(delivered &&
          (isSpread || hasKeys || setup.hasFaults) && { delivered: sorted(delivered, script) }),
      }
    },
  },
  {
    where: 'Several nodes',
    what: 'A limit such as `max_depth` or `max_dead` applies to each partition, or to each node if the topic is local. Publishes that overlap may exceed the limit by a different amount than on one node',
    appliesTo: hasSeveralNodes,
    avoid: (script, { layout }) => {
      if (!('max_depth' in script.settings)) return script
      if (layout === 'replicated') return withoutBulks(script)
      if (layout !== 'partitioned') return withoutSettings(script, LIMITS)
      const keys = new Set(script.steps.flatMap(messagesOf).map(({ data }) => data.key))
      const usesOnePartition = script.orderBy !== undefined && keys.size === 1
      return { ...withoutBulks(script), partitions: usesOnePartition ? script.partitions : 1 }
    },
  },
  {
    where: 'Several partitions',
    what: 'You cannot change `order_by`, `dedupe_by` or `dedupe_count`. A declared order applies to all channels of its topic',
    appliesTo: ({ layout }) => layout === 'partitioned',
    avoid: (script) =>
      script.partitions === 1
        ? script
        : withOrderOnTopic(withoutSettings(script, ['dedupe_count'])),
  },
  {
    where: 'Partitions with `order_by`',
    what: 'An add or a publish is a duplicate only if its id is taken under the same key. If you use one id with several keys, the replacement of a running job may run out of order. Once such a job is discarded, `find` may show the job that ran under the earlier key',
    appliesTo: ({ layout }) => layout === 'partitioned',
    avoid: (script) => {
      if (script.orderBy === undefined) return script
      if (script.settings['track_ids'] === false || discardsAfterDelivery(script))
        return withOneKeyPerId(script)
      // An add in a transaction takes effect at a later step, by which its id may have moved.
      const fixed = script.steps.flatMap((step, index) => {
        const mayMeetRun = script.steps.slice(0, index).some(isDelivery)
        return messagesOf(step).filter(({ replace }) =>
          replace !== undefined || step.call === 'replaceMessage'
            ? mayMeetRun || replace === 'after'
            : step.call === 'addInTransaction',
        )
      })
      return withAddsUnderOneKey(
        withOneKeyPerId(script, (id) => fixed.some((one) => one.id === id)),
      )
    },
  },
  {
    where: 'A local topic on several nodes',
    what: 'Ids, order and history hold on each node separately. A `ProducerPool` chooses the node by the `key` option, or else by the id. It uses another node while the chosen one is down or not yet discovered',
    appliesTo: isLocal,
    avoid: withIdsAndKeysOnOneNode,
  },
  {
    where: 'A local topic on several nodes',
    what: 'The messages of a node that is down wait until the node returns. A call whose result depends on those messages says that it cannot tell',
    appliesTo: isLocal,
    avoid: (script) => withAllNodesUp(script, isDelivery),
  },
  {
    where: 'After a restart or a failover',
    what: 'Only a job that has become a dead letter still has the error of an earlier attempt. Without `keep_finished`, a finished job is `finished_or_removed`, and may lack its data',
    appliesTo: ({ hasFaults }) => hasFaults,
    mask: ({ found, listed, ...rest }) => ({
      ...rest,
      ...(rest.value === 'finished_or_removed' && { value: 'finished' }),
      ...(found && { found: found.map(withoutMemory) }),
      ...(listed && { listed: listed.map(withoutMemory) }),
    }),
  },
]

/** The sort is stable, so with `order_by` it keeps the order within each key. */
function sorted(messages: readonly Seen[], { orderBy }: Script): Seen[] {
  const rank = (seen: Seen): string =>
    orderBy ? (seen.key ?? seen.data!.key) : JSON.stringify(seen)
  return messages.toSorted((a, b) => rank(a).localeCompare(rank(b)))
}

function withoutMemory(seen: Seen): Seen {
  if (seen.state === 'dead') return seen
  const isForgotten = seen.state?.startsWith('finished') === true && seen.hasRecord === false
  return {
    ...seen,
    error: undefined,
    ...(seen.state === 'finished_or_removed' && { state: 'finished' }),
    ...(isForgotten && { outcome: undefined, key: undefined, data: undefined }),
  }
}
