import { isValidName } from '@tsq/protocol'
import { withLocalZone } from '@tsq/protocol/values'

import { exactText, map, readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import type { Json } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import { type OnNode, Operation, refusal } from '../operation.ts'
import { type AdminRequest, targetParams } from '../transport.ts'
import type {
  AdminResult,
  EffectiveSettings,
  SettingsChange,
  SettingsResult,
  TopicSettingsOptions,
} from '../types.ts'
import { excuseIfInCatalog } from './absent-nodes.ts'
import { divideOperatorsRate } from './divide-rate.ts'
import { refusePartialWidening } from './filters.ts'
import { isRefusal, takeRefusals } from './refusals.ts'
import { listIfHidden, spreadSettings } from './spread-settings.ts'

const PATH = '/topic/settings'
/**
 * How long nsqd may need to set `partitions`, apart from the pause. It copies the topic's messages for up to 45 s.
 * Then it waits up to `--quorum-timeout` until every node has the change, or has been adopted.
 */
const PARTITIONING_MS = 60_000
const SETTING_NAME = /^[a-z_]{1,64}$/

export async function readSettings(
  operation: Operation,
  topic: string,
  channel?: string,
): Promise<AdminResult<EffectiveSettings>> {
  const able = await operation.supporting(await operation.topicNodes(topic), 'settings', 'settings')
  const nodes = await operation.read(able, PATH, targetParams(topic, channel), (json) =>
    settingsIn(json, operation),
  )
  operation.expectTarget(nodes, topic, channel)
  return operation.result(nodes)
}

export async function changeSettings(
  operation: Operation,
  change: SettingsChange,
  topic: string,
  channel?: string,
  { maxPauseMs, channels }: TopicSettingsOptions = {},
): Promise<SettingsResult> {
  const body = JSON.stringify({
    ...portableSettings(change),
    ...(channels && { channels: portableByChannel(channels) }),
  })
  const having = await operation.discover(topic)
  // A producer may publish to any node, so a new topic is created on all of them.
  const isNew = having.length === 0 && channel === undefined
  const addresses = isNew ? await operation.allNodes() : having
  operation.expectTarget(addresses, topic)
  const able = await operation.supporting(addresses, 'settings', 'settings')
  const pause = maxPauseMs === undefined ? {} : { max_pause: `${maxPauseMs}ms` }
  const params = {
    ...targetParams(topic, channel),
    ...operation.scope('settings'),
    ...pause,
    ...(channels && { with_channels: 'true' }),
  }
  if ('filter' in change) await refusePartialWidening(operation, able, { path: PATH, params, body })
  const workMs = Number(change['partitions']) > 0 ? PARTITIONING_MS + (maxPauseMs ?? 0) : undefined
  const request = { method: 'PUT', path: PATH, params, body, workMs } as const
  const nodes = await putUnlessRefused(operation, able, request)
  if (nodes.length === 0 && operation.failed.some(isRefusal)) return operation.result([])
  operation.expectTarget(nodes, topic, channel)
  if (change['rate']) await divideOperatorsRate(operation, topic, channel, nodes)
  const changed = nodes.map(({ node }) => node)
  const copies = await spreadSettings(operation, {
    topic,
    having: addresses,
    changed,
    creates: true,
  })
  const current = [...new Set([...changed, ...(copies ?? [])])]
  const listed = await listIfHidden(operation, topic, having, current)
  const unlisted = copies?.filter((node) => !listed.includes(node))
  // A listed node that gets the channel later would run it without these settings.
  const absent = operation.absent.splice(0)
  // `alert_after` is the way to say that a channel is meant for only some nodes.
  const needsAllNodes = Object.keys(change).some((name) => !/^alert[_-]after$/.test(name))
  if (needsAllNodes || channel === undefined)
    operation.failed.push(...absent.filter(({ node }) => copies?.includes(node) !== true))
  await excuseIfInCatalog(operation, nodes, topic, channel)
  const newlyListed = isNew ? changed : listed
  return {
    ...operation.result(nodes),
    ...(unlisted && { unlisted }),
    ...(newlyListed.length > 0 && { newlyListed }),
  }
}

/** Asks all nodes, since any of them may get the topic. Returns their unchanged settings. */
export async function trySettings(
  operation: Operation,
  change: SettingsChange,
  topic: string,
): Promise<SettingsResult> {
  const body = JSON.stringify(portableSettings(change))
  const request = { method: 'PUT', path: PATH, params: { topic, dry_run: 'true' }, body } as const
  const features = await operation.features(await operation.allNodes())
  operation.absentCodes.add('NOT_SUPPORTED')
  const nodes = await operation.each([...features.keys()], async (node) => {
    if (!features.get(node)!.includes('settings'))
      throw refusal(node, 'NOT_SUPPORTED', `${node} does not support settings`)
    return settingsIn(await operation.transport.request(node, request), operation)
  })
  return operation.result(nodes)
}

/** Nodes can differ in what they accept, by their flags, users and release. */
async function putUnlessRefused(
  operation: Operation,
  nodes: readonly string[],
  change: AdminRequest,
): Promise<OnNode<EffectiveSettings>[]> {
  const put = (step: Operation, request = change) =>
    step.each(nodes, async (node) => settingsIn(await step.transport.request(node, request), step))
  if (nodes.length < 2) return put(operation)
  const trial = new Operation(operation.transport, operation.isWholeCluster)
  await put(trial, { ...change, params: { ...change.params, dry_run: 'true' }, workMs: undefined })
  return takeRefusals(operation, trial) ? [] : put(operation)
}

/** Returns the values in a form that means the same on every node. */
export function portableSettings<Values extends SettingsChange>(values: Values): Values {
  const entries = Object.entries(values).map(([name, value]) => {
    // JSON would turn it into null, which removes the setting.
    if (typeof value === 'number' && !Number.isFinite(value)) invalid(`invalid ${name}: ${value}`)
    const isTime = typeof value === 'string' && /^hold[_-]until$/.test(name)
    return [name, isTime ? withLocalZone(value) : value]
  })
  return Object.fromEntries(entries) as Values
}

export function portableByChannel(all: Readonly<Record<string, SettingsChange>>): typeof all {
  return Object.fromEntries(
    Object.entries(all).map(([name, values]) => [name, portableSettings(values)]),
  )
}

/** Also passes the node's warnings on. */
function settingsIn(json: Json, operation: Operation): EffectiveSettings {
  const {
    settings,
    own,
    declared,
    from,
    channels,
    damaged = false,
    warnings,
    warning_codes: warningCodes,
  } = readAs(SETTINGS, json)
  operation.warnings.push(...warnings)
  const names = Object.keys(channels).filter(isValidName)
  return {
    settings: asText(settings),
    own: asText(own),
    ...(declared && { declared }),
    from: asText(from),
    channels: Object.fromEntries(
      names.map((name) => [name, asText(map().read(channels[name], name))]),
    ),
    damaged,
    warnings,
    ...(warningCodes && { warningCodes }),
  }
}

/** Values by setting name, unchanged: whoever prints them must escape them. Entries with other names are left out. @throws {ShapeError} */
function asText(values: Json): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values)
      .filter(([name]) => SETTING_NAME.test(name))
      .map(([name, value]) => [
        name,
        typeof value === 'number' ? String(value) : exactText().read(value, name),
      ]),
  )
}
