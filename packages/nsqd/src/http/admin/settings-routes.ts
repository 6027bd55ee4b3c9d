import type { ResponseBody } from '@tsq/admin/responses'
import {
  type ChannelValues,
  DECLARED,
  decodeDeclared,
  HOLD_UNTIL,
  type SettingsChange,
  SettingsError,
  type Topic,
  warningsOf,
  type RawValue,
} from '@tsq/broker'
import { channelIn, missingPartitions, settingsOf } from '@tsq/cluster'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { parseTime } from '@tsq/protocol/values'

import { catalogWarnings, changeTopic } from './cluster-changes.ts'
import { impliedPartitions } from '../../declare/durability.ts'
import { checkKeyFields } from '../../declare/key-check.ts'
import { widensFilter } from '../../declare/widening.ts'
import { previewOfChange } from './change-preview.ts'
import { checkDiscards } from './discard-check.ts'
import { checkFilterChange, previewOf } from './filter-changes.ts'
import {
  checkInitial,
  createChannels,
  type InitialSettings,
  permittedChannels,
} from './initial-settings.ts'
import { invalidArg } from '../spec/parameter.ts'
import { type AdminHost, channelOf, openTopic, paramsOf, topicOf } from '../params.ts'
import { checkChange, settingsIn, settingsUnder, warningsAfter } from '../setting-checks.ts'
import { checkPartitionable } from './partitioning.ts'

const MAX_BODY_BYTES = 1024 * 1024
const NOT_IN_CATALOG =
  'the change is not in the catalog, so other and future nodes lack it (tsq: --whole-cluster)'

const showing = paramsOf('GET /topic/settings')
const changing = paramsOf('PUT /topic/settings')

type Values = Readonly<Record<string, RawValue>>

/** `/topic/settings`: reads and changes the settings of a topic or channel. */
export function settingsRoutes(nsqd: AdminHost): Route[] {
  const { broker } = nsqd
  const path = '/topic/settings'
  return [
    {
      method: 'GET',
      path,
      handle: (request) => {
        const topic = topicOf(nsqd, showing.topic(request))
        const channel = showing.channel(request)
        const view = settingsView(topic, channel && channelOf(topic, channel).name)
        const missing = missingPartitions(broker, topic)
        return missing === undefined ? view : { ...view, warnings: [...view.warnings, missing] }
      },
    },
    {
      method: 'PUT',
      path,
      maxBodyBytes: MAX_BODY_BYTES,
      handle: async (request) => {
        const given = { ...settingsIn(request.body) }
        const channel = changing.channel(request)
        const name = changing.topic(request)
        const isTopicPreview =
          channel === undefined && changing.with_channels(request) && changing.preview(request)
        if (isTopicPreview && changing.dry_run(request)) {
          const preview = await previewOfChange(nsqd, request, name)
          return { ...settingsView(topicOf(nsqd, name), undefined), ...preview }
        }
        const initial = changing.with_channels(request)
          ? checkInitial(nsqd, name, permittedChannels(request, given['channels']))
          : undefined
        if (initial !== undefined && channel !== undefined)
          throw invalidArg('with_channels', 'false with channel')
        if (initial !== undefined) delete given['channels']
        const of = channel === undefined ? 'topic' : 'channel'
        const stated = checkChange(given, { topic: name, channel, of }, broker.topicRules.limits)
        if (stated['partitions']) checkPartitionable(nsqd, name, stated)
        const isForAll = channel === undefined && changing.cluster(request) !== false
        const isSelected =
          stated['durability'] === 'replicated' || nsqd.replication?.isReplicated(name) === true
        const values =
          isForAll && isSelected && !hasOwnOrder(initial, stated)
            ? { ...stated, ...impliedPartitions(nsqd, name, stated) }
            : stated
        if (changing.preview(request)) {
          if (channel === undefined || !changing.dry_run(request))
            throw invalidArg('preview', 'false without dry_run and either channel or with_channels')
          const preview = await previewOf(nsqd, request, name, channel, values)
          return { ...dryRun(name, channel, values), preview }
        }
        if (channel !== undefined && values['filter'])
          await checkFilterChange(nsqd, request, name, channel, values)
        const counting = checkDiscards(nsqd, request, name, changeOf(request, values, initial))
        if (counting !== undefined) await counting
        const checking = checkKeyFields(nsqd, name, stated)
        const keys = checking && (await checking)
        if (keys?.refusal !== undefined) throw new HttpError(400, `INVALID_SETTING ${keys.refusal}`)
        if (changing.dry_run(request)) return dryRun(name, channel, values)
        const isNew = broker.find(name) === undefined
        // Clients could use a new topic without its channels while it asks other nodes.
        const mustNotWait = initial !== undefined && isNew
        // After validation, so that a refused change does not create the topic.
        const opened = isCreatedByCatalog(request, values) ? undefined : open(request)
        const pending = opened && nsqd.lookupds?.pendingSettings?.(opened)
        if (pending !== undefined && !mustNotWait) await pending
        if (opened?.isExiting === true) throw new HttpError(404, 'TOPIC_NOT_FOUND')
        if (channel !== undefined) channelOf(opened!, channel)
        await changeTopic(nsqd, request, { kind: 'set', channel, values, initial }, () => {
          const target = opened ?? openTopic(nsqd, name)
          change(target, withCatalogValues(request, values, channel), channel)
          createChannels(target, undefined, initial)
        })
        const topic = opened ?? openTopic(nsqd, name)
        if (channel === undefined && values[HOLD_UNTIL]) await endDeclaredHolds(request, topic)
        const warnings = [...warningsOf(given), ...warningsAfter(nsqd, topic, channel, values)]
        const scope = channel === undefined ? '' : `channel(${channel}): `
        for (const text of warnings) topic.logger.warn(scope + text, { about: 'request' })
        if (values['partitions'])
          warnings.push(...(keys?.warnings ?? []), ...catalogWarnings(request))
        const isLocal = changing.cluster(request) === false
        if (isLocal && topic.isReplicated && topic.router === undefined)
          warnings.push(NOT_IN_CATALOG)
        const pastHold = pastHoldWarning(
          values,
          settingsUnder(topic, channel),
          broker.clock.wallMs(),
        )
        warnings.push(...pastHold, ...unsavedWarning(topic))
        return { ...settingsView(topic, channel), ...(isNew && { created: true }), warnings }
      },
    },
  ]

  /** What the request changes, as the count of discards takes it. */
  function changeOf(
    request: HttpRequest,
    given: Values,
    initial: InitialSettings = new Map(),
  ): SettingsChange {
    const channel = changing.channel(request)
    const values = withCatalogValues(request, given, channel)
    if (channel === undefined) return { topic: values, channels: initial }
    // The route responds with 404 for a missing channel.
    const exists = broker.find(changing.topic(request))?.channels.has(channel) === true
    return { topic: {}, channels: new Map(exists ? [[channel, values]] : []) }
  }

  function dryRun(
    name: TopicName,
    channel: ChannelName | undefined,
    values: Values,
  ): ResponseBody<'Settings'> {
    if (channel !== undefined) channelOf(topicOf(nsqd, name), channel)
    const topic = broker.find(name)
    if (topic === undefined) return { ...broker.settingsOf(name).view(), warnings: [] }
    // The catalog takes a change whatever the state of one node's file.
    if (!topic.isReplicated && topic.settings.refuses(values))
      throw new HttpError(409, `SETTINGS_DAMAGED ${topic.settings.damageReport}`)
    const widens = channel !== undefined && widensFilter(topic, channel, values)
    return { ...settingsView(topic, channel), ...(widens && { widens_filter: true }) }
  }

  /**
   * Whether the topic must not exist here before the catalog has its settings. Producers that have
   * been refused so far keep retrying, and would publish without them meanwhile.
   */
  function isCreatedByCatalog(request: HttpRequest, values: Values): boolean {
    const { replication } = nsqd
    const name = changing.topic(request)
    if (broker.autoCreatesTopics && !changing.with_channels(request)) return false
    if (broker.find(name) !== undefined) return false
    if (changing.channel(request) !== undefined) return false
    if (replication?.coordinator === undefined) return false
    if (!replication.isReplicated(name) && values['durability'] !== 'replicated') return false
    return Boolean(values['partitions']) || changing.cluster(request) === true
  }

  /** An operator's `hold_until` for a topic replaces the holds that applications have begun so far. */
  async function endDeclaredHolds(request: HttpRequest, topic: Topic): Promise<void> {
    const values = { [HOLD_UNTIL]: null }
    for (const [name, own] of Object.entries(topic.settings.view().channels)) {
      const until = own[HOLD_UNTIL]
      if (until === undefined || until !== decodeDeclared(own[DECLARED])[HOLD_UNTIL]) continue
      const channel = name as ChannelName
      const locally = (): void => change(topic, values, channel)
      await changeTopic(nsqd, request, { kind: 'set', channel, values }, locally, true)
    }
  }

  function open(request: HttpRequest): Topic {
    const name = changing.topic(request)
    const isUnlisted = changing.unlisted(request)
    const isForChannel = changing.channel(request) !== undefined
    const topic = isForChannel ? topicOf(nsqd, name) : openTopic(nsqd, name, isUnlisted)
    // Admin always gives `cluster`, and decides for all nodes which of them are listed.
    if (changing.cluster(request) === undefined && !isUnlisted) topic.list()
    return topic
  }

  /** Removing this node's override brings back the cluster's value. */
  function withCatalogValues(request: HttpRequest, values: Values, channel?: ChannelName): Values {
    const entry = nsqd.replication?.coordinator?.catalog.get(changing.topic(request))
    const scope = channel === undefined ? entry : channelIn(entry, channel)
    if (scope === undefined || changing.cluster(request) === true) return values
    const shared = settingsOf(scope)
    return Object.fromEntries(
      Object.entries(values).map(([name, value]) => [name, value ?? shared[name] ?? null]),
    )
  }
}

/** Partitions follow the topic's key, so they cannot keep a channel in another order. */
function hasOwnOrder(channels: ReadonlyMap<string, Values> | undefined, topic: Values): boolean {
  return [...(channels?.values() ?? [])].some(
    ({ order_by: key }) => key && key !== 'off' && key !== topic['order_by'],
  )
}

function unsavedWarning({ own }: Topic): string[] {
  const error = own.saver.settingsError
  if (error === undefined) return []
  return [
    `the settings are in effect but not saved, so a crash would undo the change until a retry succeeds - ${error.message}`,
  ]
}

function change(
  topic: Topic,
  given: Readonly<Record<string, unknown>>,
  channel: ChannelName | undefined,
): void {
  try {
    topic.changeSettings(given, channel)
  } catch (error) {
    // The values have been validated, so only damage is left as a reason.
    throw error instanceof SettingsError
      ? new HttpError(409, `SETTINGS_DAMAGED ${error.message}`)
      : error
  }
}

function settingsView(topic: Topic, channel: ChannelName | undefined): ResponseBody<'Settings'> {
  const { settings } = topic
  const { damageReport } = settings
  const state =
    damageReport === undefined
      ? { warnings: unsavedWarning(topic) }
      : { damaged: true, warnings: [damageReport] }
  const view = settings.view(channel)
  const channels = Object.entries(view.channels).map(([name, own]) => [name, shown(own)] as const)
  const overrides = { own: shown(view.own), channels: Object.fromEntries(channels) }
  const record = decodeDeclared(view.own[DECLARED])
  const declared = Object.keys(overrides.own).filter((name) => view.own[name] === record[name])
  const isUnsaved = damageReport === undefined && topic.own.saver.settingsError !== undefined
  return {
    ...view,
    ...overrides,
    ...(declared.length > 0 && { declared }),
    ...state,
    ...(isUnsaved && { warning_codes: ['SETTINGS_UNSAVED'] }),
  }
}

function shown(overrides: Values): Values {
  const { [DECLARED]: _, ...others } = overrides
  return others
}

function pastHoldWarning(
  { hold_until: until }: Values,
  channels: readonly ChannelValues[],
  nowMs: number,
): string[] {
  const isPast = (parseTime(String(until)) ?? Infinity) <= nowMs
  if (!isPast) return []
  const isHeld = channels.some(({ holdUntilMs }) => holdUntilMs > nowMs)
  const effect = isHeld ? 'it holds nothing; another hold is still in effect' : 'nothing is held'
  return [`hold_until=${until} is in the past, so ${effect}`]
}
