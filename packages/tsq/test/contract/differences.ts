// The intended differences between one undisturbed node and the other setups. The manual has the same
// table, and a test compares the two. Nothing else may excuse a difference.

import type { Answer, Seen } from './answers.ts'
import {
  type Data,
  isDelivery,
  messagesOf,
  type NewMessage,
  type Script,
  type Step,
} from './script.ts'
import type { Traits } from './setup.ts'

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
const isUnpartitioned = ({ layout }: Traits): boolean =>
  layout === 'replicated' || layout === 'independent'

export const DIFFERENCES: readonly Difference[] = [
  {
    where: 'Any setup',
    what: 'The order of messages is the same only within a key of `order_by`',
    appliesTo: () => true,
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
    what: 'A limit such as `max_depth` or `max_dead` counts for each partition, or else for each node',
    appliesTo: hasSeveralNodes,
    avoid: (script, { layout }) => {
      if (!('max_depth' in script.settings)) return script
      if (layout !== 'partitioned') return withoutSettings(script, LIMITS)
      const keys = new Set(script.steps.flatMap(messagesOf).map(({ data }) => data.key))
      return script.orderBy !== undefined && keys.size === 1 ? script : { ...script, partitions: 1 }
    },
  },
  {
    where: 'Partitions',
    what: 'A change of `order_by`, `dedupe_by` or `dedupe_count` is refused',
    appliesTo: ({ layout }) => layout === 'partitioned',
    avoid: (script) => withoutSettings(script, ['dedupe_count']),
  },
  {
    where: 'Partitions with `order_by`',
    what: "An add or a publish is a duplicate only if its id is taken under the same key. With `replace: 'after'`, a job whose key changes may run out of order",
    appliesTo: ({ layout }) => layout === 'partitioned',
    avoid: (script) => {
      if (script.orderBy === undefined) return script
      if (script.settings['track_ids'] === false) return withOneKeyPerId(script)
      // An add in a transaction takes effect at a later step, by which its id may have moved.
      const fixed = script.steps.flatMap((step) =>
        messagesOf(step).filter(
          ({ replace }) => replace === 'after' || (step.call === 'addInTransaction' && !replace),
        ),
      )
      return withAddsUnderOneKey(
        withOneKeyPerId(script, (id) => fixed.some((one) => one.id === id)),
      )
    },
  },
  {
    where: 'Several nodes without partitions',
    what: 'Ids, order and history hold on each node only. A pool chooses the node by the `key` option, or else by the id, and another while that one is down',
    appliesTo: isUnpartitioned,
    avoid: withIdsAndKeysOnOneNode,
  },
  {
    where: 'Several nodes without partitions',
    what: 'The messages of a node that is down wait for its return or adoption. A call that depends on them says that it cannot tell',
    appliesTo: isUnpartitioned,
    avoid: (script) => withAllNodesUp(script, isDelivery),
  },
  {
    where: 'After a restart or a failover',
    what: 'Only a dead job still has the error of an earlier attempt. Without `keep_finished`, a finished job has the outcome `unknown` and may lack its data',
    appliesTo: ({ hasFaults }) => hasFaults,
    mask: ({ found, listed, ...rest }) => ({
      ...rest,
      ...(rest.value === 'finished_or_removed' && { value: 'finished' }),
      ...(found && { found: found.map(withoutMemory) }),
      ...(listed && { listed: listed.map(withoutMemory) }),
    }),
  },
  {
    where: 'After a restart or a failover',
    what: 'With `order_by`, a promoted message that still waits goes behind the others of its key',
    appliesTo: ({ hasFaults }) => hasFaults,
    avoid: (script) => {
      if (script.orderBy === undefined) return script
      const lastFault = script.steps.findLastIndex(({ call }) => call.startsWith('node'))
      const steps = script.steps.filter(
        ({ call }, at) => at > lastFault || !call.startsWith('promote'),
      )
      return { ...script, steps }
    },
  },
]

/** The sort is stable, so with `order_by` it keeps the order within each key. */
function sorted(messages: readonly Seen[], { orderBy }: Script): Seen[] {
  const rank = (seen: Seen): string => (orderBy ? seen.data!.key : JSON.stringify(seen))
  return messages.toSorted((a, b) => rank(a).localeCompare(rank(b)))
}

/** Gives every use of an id the key of its first use. */
function withOneKeyPerId(script: Script, isAffected = (_id: string) => true): Script {
  const keys = new Map<string, string>()
  const keyOf = (id: string, key: string): string => {
    if (isAffected(id) && !keys.has(id)) keys.set(id, key)
    return keys.get(id) ?? key
  }
  const rekeyed = <T extends { id: string; data?: Data | undefined }>(one: T): T =>
    one.data ? { ...one, data: { ...one.data, key: keyOf(one.id, one.data.key) } } : one
  const steps = script.steps.map((step): Step => {
    if ('message' in step) return { ...step, message: rekeyed(step.message) }
    if ('messages' in step) return { ...step, messages: step.messages.map(rekeyed) }
    if (step.call === 'cancelInTransaction') return { ...step, key: keyOf(step.id, step.key) }
    return step.call === 'update' ? rekeyed(step) : step
  })
  return { ...script, steps }
}

/**
 * Gives an add the key that its id has had so far, or a new id if that has had several. Replacements,
 * updates and cancellations keep their keys.
 */
function withAddsUnderOneKey(script: Script): Script {
  const keys = new Map<string, Set<string>>()
  const note = (id: string, { key }: Data): void => {
    keys.set(id, (keys.get(id) ?? new Set<string>()).add(key))
  }
  const steps = script.steps.map((step): Step => {
    const adapted = (message: NewMessage): NewMessage => {
      const { id, data, replace } = message
      if (replace || step.call === 'replaceMessage' || !keys.has(id)) {
        note(id, data)
        return message
      }
      const [key, ...others] = keys.get(id)!
      if (others.length > 0) return { ...message, id: `only-${data.n}` }
      return { ...message, data: { ...data, key: key! } }
    }
    if ('message' in step) return { ...step, message: adapted(step.message) }
    if ('messages' in step) return { ...step, messages: step.messages.map(adapted) }
    if (step.call === 'update' && step.data && keys.has(step.id)) note(step.id, step.data)
    return step
  })
  return { ...script, steps }
}

function withoutMemory(seen: Seen): Seen {
  if (seen.state === 'dead') return seen
  const isForgotten = seen.state === 'finished' && seen.hasRecord === false
  return { ...seen, error: undefined, ...(isForgotten && { outcome: undefined, data: undefined }) }
}

function withoutSettings(script: Script, names: readonly string[]): Script {
  const kept = Object.entries(script.settings).filter(([name]) => !names.includes(name))
  const steps = script.steps.filter(
    (step) => step.call !== 'set' || !names.some((name) => name in step.settings),
  )
  return { ...script, settings: Object.fromEntries(kept), steps }
}

function withAllNodesUp(script: Script, needsAll: (step: Step) => boolean): Script {
  const steps: Step[] = []
  for (const step of script.steps) {
    const fault = steps.findLast(({ call }) => call === 'nodeDown' || call === 'nodeUp')
    if (fault?.call === 'nodeDown' && needsAll(step)) steps.push({ call: 'nodeUp' })
    steps.push(step)
  }
  return { ...script, steps }
}

/**
 * A pool chooses a node by the message's `key` option, or else by its id, and another node while that
 * one is down. A schedule publishes on its own node. A killed node's backlog would be adopted.
 */
function withIdsAndKeysOnOneNode(script: Script, { layout }: Traits): Script {
  const orderBy = script.orderBy && 'key'
  const steps = script.steps.flatMap((step): Step[] => {
    if (step.call === 'runSchedule' && orderBy) return []
    return [step.call === 'nodeDown' && layout === 'replicated' ? { ...step, how: 'stop' } : step]
  })
  const needsItsNode = ({ id }: NewMessage): boolean =>
    orderBy !== undefined || !id.startsWith('only-')
  return withAllNodesUp(withOneKeyPerId({ ...script, orderBy, steps }), (step) =>
    messagesOf(step).some(needsItsNode),
  )
}
