// Several partitions fix a topic's keys. So before a topic gets them, each field of the keys must occur in a waiting message.

import type { ResponseBody } from '@tsq/admin/responses'
import { keyFieldsOf, TimeSlicer, tryKeyFields } from '@tsq/broker'
import { KEY_SETTINGS, widthOf } from '@tsq/cluster'
import type { TopicName } from '@tsq/protocol'

import { nearMatch } from '../flow/near-match.ts'
import type { DiscardHost } from './discarding.ts'
import type { Values } from './merge.ts'
import { previewOnPeers } from './peer-previews.ts'

const JSON_PREFIX = 'json:'

type Trial = NonNullable<ResponseBody<'Settings'>['key_fields']>[number]

export interface KeyCheck {
  /** Names the fields that no waiting message has, if there are any. */
  readonly refusal?: string
  /** Name those that may be in messages which could not be read. */
  readonly warnings: readonly string[]
}

/** Tries the fields that the topic's keys would have with these values, on this node's waiting messages. */
export async function tryKeysHere(
  { broker, slicer = new TimeSlicer(broker.clock) }: DiscardHost,
  name: TopicName,
  values: Values,
): Promise<Trial[]> {
  const topic = broker.find(name)
  if (topic === undefined) return []
  const fields = keyFieldsOf(topic.settings.withChanges(keysIn(values)))
  const trials = await slicer.run(tryKeyFields(topic, fields, broker.clock))
  return trials.map(({ setting, field, checked, hasMatch, example }) => {
    const isPointer = !hasMatch && example !== undefined && field.startsWith(JSON_PREFIX)
    const near = isPointer ? nearMatch(field.slice(JSON_PREFIX.length), example) : undefined
    const hint = near !== undefined && { near_match: `${JSON_PREFIX}${near}` }
    return { setting, field, checked, has_match: hasMatch, ...hint }
  })
}

/** Undefined, and no promise, unless the values give the topic several partitions, and so fix keys that have fields. */
export function checkKeyFields(
  host: DiscardHost,
  name: TopicName,
  values: Values,
): Promise<KeyCheck> | undefined {
  const { broker, replication } = host
  if (!(Number(values['partitions']) > 1)) return undefined
  if (widthOf(replication?.coordinator?.catalog.get(name)?.layout) > 1) return undefined
  const settings = broker.settingsOf(name)
  if (settings.isDamaged || keyFieldsOf(settings.withChanges(keysIn(values))).length === 0)
    return undefined
  return checkOnAllNodes(host, name, values)
}

async function checkOnAllNodes(
  host: DiscardHost,
  name: TopicName,
  values: Values,
): Promise<KeyCheck> {
  const body = { ...keysIn(values), partitions: values['partitions'], channels: {} }
  const [here, { previews, gaps }] = await Promise.all([
    tryKeysHere(host, name, values),
    previewOnPeers(host.replication, name, { with_channels: 'true' }, body),
  ])
  const trials = [...here, ...previews.flatMap((one) => one.key_fields ?? [])]
  const byField = Map.groupBy(trials, ({ setting, field }) => `${setting} ${field}`)
  const unmatched = [...byField.values()].filter((all) => !all.some((one) => one.has_match))
  const misses = unmatched.flatMap(describeMiss)
  const isOlder = previews.some((one) => one.key_fields === undefined)
  const doubts = [...gaps, ...(isOlder ? ['a node of an earlier release cannot check'] : [])]
  // A topic that is being created has nothing to check, whichever node is away.
  const hasMessages = misses.length > 0 || host.broker.settingsOf(name).isPartitioned
  if (doubts.length > 0 && hasMessages) {
    const warn = ([one]: Trial[]): string =>
      `${one!.setting}: ${one!.field} was not found in a waiting message, but ${doubts.join('; ')}`
    return { warnings: unmatched.map(warn) }
  }
  if (misses.length === 0) return { warnings: [] }
  const advice =
    'Several partitions would make that final, so correct it, or wait until a message has the field'
  return { refusal: `${misses.join('; ')}. ${advice}`, warnings: [] }
}

/** Empty if no message was read. @param trials of one field that has no match, by each node. */
function describeMiss(trials: readonly Trial[]): string[] {
  const checked = trials.reduce((sum, one) => sum + one.checked, 0)
  if (checked === 0) return []
  const { setting, field } = trials[0]!
  const near = trials.find((one) => one.near_match !== undefined)?.near_match
  const messages =
    checked === 1
      ? 'the 1 waiting message'
      : `all ${checked.toLocaleString('en-US')} waiting messages`
  const hint = near === undefined ? '' : ` (did you mean ${near}?)`
  return [`${setting}: ${field} is missing from ${messages} that nsqd has read${hint}`]
}

function keysIn(values: Values): Values {
  return Object.fromEntries(Object.entries(values).filter(([name]) => KEY_SETTINGS.includes(name)))
}
