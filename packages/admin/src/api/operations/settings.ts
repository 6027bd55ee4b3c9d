import { isValidName } from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'
import { withLocalZone } from '@tsq/protocol/values'

import { exactText, map, readAs } from '../../responses/fields.ts'
import { isLimitSetting } from '../../responses/previews.ts'
import { SETTINGS } from '../../responses/settings.ts'
import type { Json } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import { type OnNode, Operation, refusal } from '../operation.ts'
import { type AdminRequest, type Params, targetParams } from '../transport.ts'
import type {
  AdminResult,
  EffectiveSettings,
  SettingsChange,
  SettingsResult,
  TopicSettingsOptions,
} from '../types.ts'
import { excuseIfInCatalog } from './absent-nodes.ts'
import { refusePartialWidening } from './filters.ts'
import { allowDiscarding, isRefusal, takeRefusals } from './refusals.ts'
import { listIfHidden, spreadSettings } from './spread-settings.ts'

const PATH = '/topic/settings'
/**
 * How long nsqd may need to set `partitions`, apart from the pause. It copies the topic's messages for up to 45 s.
 * Then it waits up to `--quorum-timeout` until the nodes and the leaders have the change.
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
  { maxPauseMs, channels, discard = false }: PlainTimes<TopicSettingsOptions> = {},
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
  const consentFor = await allowDiscarding(operation, discard ? able : [])
  if ('filter' in change)
    await refusePartialWidening(operation, able, { path: PATH, params, body }, consentFor)
  const workMs = Number(change['partitions']) > 0 ? PARTITIONING_MS + (maxPauseMs ?? 0) : undefined
  const request = { method: 'PUT', path: PATH, params, body, workMs } as const
  const setsLimit = [change, ...Object.values(channels ?? {})].some((values) =>
    Object.keys(values).some(isLimitSetting),
  )
  const answers = await putUnlessRefused(
    operation,
    able,
    request,
    consentFor,
    setsLimit && !discard,
  )
  const nodes = answers.map(({ node, view }) => ({ node, ...view }))
  const isCreated = answers.length > 0 && (isNew || answers.every(({ hasCreated }) => hasCreated))
  if (nodes.length === 0 && operation.failed.some(isRefusal)) return operation.result([])
  operation.expectTarget(nodes, topic, channel)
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
    ...(isCreated && { created: true }),
    ...(unlisted && { unlisted }),
    ...(newlyListed.length > 0 && { newlyListed }),
  }
}

/** Asks all nodes, since any of them may get the topic. Returns their unchanged settings. */
export async function trySettings(
  operation: Operation,
  change: SettingsChange,
  topic: string,
  discard = false,
): Promise<SettingsResult> {
  const body = JSON.stringify(portableSettings(change))
  const features = await operation.features(await operation.allNodes())
  operation.absentCodes.add('NOT_SUPPORTED')
  const nodes = await operation.each([...features.keys()], async (node) => {
    if (!features.get(node)!.includes('settings'))
      throw refusal(node, 'NOT_SUPPORTED', `${node} does not support settings`)
    const consent = discard && features.get(node)!.includes('discard') && { discard: 'true' }
    const params = { topic, dry_run: 'true', ...consent }
    const request = { method: 'PUT', path: PATH, params, body } as const
    return settingsIn(await operation.transport.request(node, request), operation)
  })
  return operation.result(nodes)
}

/**
 * Nodes can differ in what they accept, by their flags, users, release and messages.
 *
 * @param isCounted whether each node counts what the change would discard.
 */
async function putUnlessRefused(
  operation: Operation,
  nodes: readonly string[],
  change: AdminRequest,
  consentFor: (node: string) => Params,
  isCounted: boolean,
): Promise<OnNode<{ readonly view: EffectiveSettings; readonly hasCreated: boolean }>[]> {
  const put = (step: Operation, request: AdminRequest, consent = consentFor) =>
    step.each(nodes, async (node) => {
      const params = { ...request.params, ...consent(node) }
      const json = await step.transport.request(node, { ...request, params })
      return { view: settingsIn(json, step), hasCreated: json['created'] === true }
    })
  if (nodes.length < 2) return put(operation, change)
  const trial = new Operation(operation.transport, operation.isWholeCluster)
  const params = { ...change.params, dry_run: 'true' }
  const accepting = await put(trial, { ...change, params, workMs: undefined })
  if (takeRefusals(operation, trial)) return []
  if (!isCounted) return put(operation, change)
  // A node that counted again could refuse, for a message that has just arrived, what the others have done.
  const counted = accepting.map(({ node }) => node)
  return put(operation, change, await allowDiscarding(operation, counted))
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
