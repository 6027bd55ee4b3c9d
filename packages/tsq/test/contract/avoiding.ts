// The changes by which a script avoids an intended difference.

import {
  type Data,
  isDelivery,
  messagesOf,
  type NewMessage,
  type Script,
  type Step,
} from './script.ts'

/** Gives every use of an id the key of its first use. */
export function withOneKeyPerId(script: Script, isAffected = (_id: string) => true): Script {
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
export function withAddsUnderOneKey(script: Script): Script {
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
      if (others.length > 0) return { ...message, id: `renamed-${data.n}` }
      return { ...message, data: { ...data, key: key! } }
    }
    if ('message' in step) return { ...step, message: adapted(step.message) }
    if ('messages' in step) return { ...step, messages: step.messages.map(adapted) }
    if (step.call === 'update' && step.data && keys.has(step.id)) note(step.id, step.data)
    return step
  })
  return { ...script, steps }
}

export function startsAtId(step: Step): boolean {
  if (step.call === 'seek') return step.position.startsWith('id:')
  return step.call === 'createChannel' && step.from?.startsWith('id:') === true
}

export function discardsAfterDelivery({ steps }: Script): boolean {
  const lastDiscard = steps.findLastIndex(({ call }) => call === 'emptyChannel' || call === 'seek')
  return lastDiscard > steps.findIndex(isDelivery)
}

export function withoutBulks(script: Script): Script {
  const steps = script.steps.flatMap((step): Step[] =>
    step.call === 'addBulk' ? step.messages.map((message) => ({ call: 'add', message })) : [step],
  )
  return { ...script, steps }
}

export function withOrderOnTopic(script: Script): Script {
  const { orderBy, steps } = script
  const first = steps.findIndex(({ call }) => call === 'consume')
  if (orderBy === undefined || first === -1 || steps[0]!.call === 'createTopic') return script
  return {
    ...script,
    steps: steps.toSpliced(first, 0, { call: 'set', settings: { order_by: orderBy } }),
  }
}

export function withoutSettings(script: Script, names: readonly string[]): Script {
  const kept = Object.entries(script.settings).filter(([name]) => !names.includes(name))
  const steps = script.steps.filter(
    (step) => step.call !== 'set' || !names.some((name) => name in step.settings),
  )
  return { ...script, settings: Object.fromEntries(kept), steps }
}

export function withAllNodesUp(script: Script, needsAll: (step: Step) => boolean): Script {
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
 * one is down. A schedule publishes on its own node.
 */
export function withIdsAndKeysOnOneNode(script: Script): Script {
  const orderBy = script.orderBy && 'key'
  const steps = script.steps.filter((step) => step.call !== 'runSchedule' || !orderBy)
  const needsItsNode = ({ id }: NewMessage): boolean =>
    orderBy !== undefined || !id.startsWith('only-')
  return withAllNodesUp(withOneKeyPerId({ ...script, orderBy, steps }), (step) =>
    messagesOf(step).some(needsItsNode),
  )
}
