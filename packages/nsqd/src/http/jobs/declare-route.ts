import { REQUIRED, SERVER_DEFAULTS, severalNodesReason } from '@tsq/admin/queue-settings'
import type { ResponseBody } from '@tsq/admin/responses'
import {
  HOLD_UNTIL,
  holdEndOf,
  maxDeferMs,
  maxInFlightMs,
  maxOwnRunMs,
  maxPostponeMs,
  PublishFailure,
  SettingsError,
  takesKeysIn,
  type TimeFlags,
  warningsOf,
} from '@tsq/broker'
import { ChangeOutdated, ChangeRefused, channelIn } from '@tsq/cluster'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import {
  type ChannelName,
  formatDuration,
  isEphemeralName,
  isObject,
  parseDuration,
  type TopicName,
} from '@tsq/protocol'

import { Declaration } from '../../declare/declaration.ts'
import { impliedPartitions, replicateDeclared } from '../../declare/durability.ts'
import { areOfQueue, FOR_EVENTS } from '../../declare/implied.ts'
import type { Values } from '../../declare/merge.ts'
import { asOneLog, staysLocal } from '../../declare/one-log.ts'
import { checkSchedules, type WantedSchedules } from '../../declare/schedules.ts'
import { queuesBesideNew, secondChannelWarning } from '../../declare/second-channel.ts'
import type { ScheduleService } from '../../schedules/service.ts'
import { checkScheduleKey } from '../../schedules/unused-key.ts'
import { levelOf } from '../../stats/level.ts'
import { changeLogs } from '../admin/confirmation.ts'
import { checkSaved } from '../admin/save-timeout.ts'
import { httpErrorOf } from '../admin/schedule-routes.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { type AdminHost, paramsOf, topicOf } from '../params.ts'
import { checkChange, settingsIn, warningsAfter } from '../setting-checks.ts'
import { invalidArg } from '../spec/parameter.ts'

const MAX_BODY_BYTES = 1024 * 1024
const FIELDS = ['settings', 'defaults', 'schedules', 'version']
const MIN_RETRY_MS = 10
const MAX_HOLD_SKEW_MS = 2_000
const params = paramsOf('PUT /channel/declare')

type Fields = Readonly<Record<string, unknown>>
type DeclareHost = AdminHost & { readonly schedules: ScheduleService }

/** `PUT /channel/declare`: an application states the channel, settings and schedules that it needs. */
export function declareRoute(host: DeclareHost): Route {
  /** The latest request for each topic. They run one at a time, since each reads before it writes. */
  const running = new Map<string, Promise<unknown>>()
  return {
    method: 'PUT',
    path: '/channel/declare',
    maxBodyBytes: MAX_BODY_BYTES,
    handle: async (request) => {
      const topic = params.topic(request)
      // If one fails for lack of NATS, those behind it fail with it instead of waiting in turn.
      const earlier = running.get(topic)?.catch((error: HttpError) => {
        if (error.status === 503) throw error
      })
      const response = Promise.resolve(earlier)
        .then(() => declare(host, request))
        .catch((error: Error) => Promise.reject(refusalOf(error, host)))
      running.set(topic, response)
      try {
        return await response
      } finally {
        if (running.get(topic) === response) running.delete(topic)
      }
    },
  }
}

async function declare(host: DeclareHost, request: HttpRequest): Promise<ResponseBody<'Declared'>> {
  const flags = host.broker.topicRules.limits
  const topic = params.topic(request)
  const channel = params.channel(request)
  const repeat = params.repeat(request)
  const isDryRun = params.dry_run(request)
  const isRenewal = params.renew(request)
  const fields = declarationIn(request)
  if (isRenewal && (repeat === undefined || fields.schedules === undefined))
    throw invalidArg('renew', 'given with repeat and schedules')
  // Like its subscription, a consumer's declaration creates no topic with `--auto-create-topics=false`.
  if (isOnlyConsumer(request)) host.broker.checkExists(topic)
  const declaration = new Declaration(host, topic, channel, fields.version)
  const { warnings } = declaration
  declaration.mayRead = grantOf(request)?.allows('subscribe', topic, channel) !== false
  if (!declaration.mayRead) warnings.push(...checkCreation(host, topic, channel))
  const check = checkerFor(request)
  const stated = valuesOf(check, fields.settings, flags, warnings)
  const settings = withHold(stated, params.hold_for(request), host.broker.clock.wallMs())
  const asked = valuesOf(check, fields.defaults, flags, [])
  // A queue's own defaults have partitions, unless its backlog on another node must stay where it is.
  const mayImply = !isEphemeralName(channel) && !areOfQueue(settings)
  const defaults: Values = {
    ...asked,
    ...(mayImply && impliedPartitions(host, topic, { ...asked, ...settings })),
    // Other nodes replicate the topic, so this node must not store it on one disk.
    ...(params.replicated(request) &&
      !isOnlyConsumer(request) &&
      host.replication === undefined && { durability: 'replicated' }),
  }
  const implied = valuesOf(check, fields.implied, flags, [])
  if (
    params.several_nodes(request) &&
    staysLocal(host, topic, channel, { ...defaults, ...settings })
  )
    throw new HttpError(409, 'SEVERAL_NODES', {}, severalNodesReason(topic))
  const schedules = fields.schedules && (await host.schedules.open())
  // The declaration would create a missing topic.
  if (isDryRun || isRenewal) topicOf(host, topic)
  // Before anything is changed. A repeat creates no schedule.
  const isKnown = host.broker.find(topic) !== undefined && declaration.checkRepeat(repeat)
  if (schedules !== undefined && !isKnown && !isRenewal) {
    await checkSchedules(schedules, topic, fields.schedules!)
    if (!takesKeysIn({ ...defaults, ...settings }))
      for (const [name, given] of Object.entries(fields.schedules!))
        await checkScheduleKey(host, topic, name, given)
  }
  if (isRenewal) {
    if (isKnown && !isDryRun) await declaration.renewSchedules(schedules!, fields.schedules!)
  } else if (!isDryRun && host.replication?.isReplicated(topic) !== true) {
    // Its consumers must be connected before the first message, wherever that arrives.
    declaration.topic.list()
    await host.lookupds?.pendingSettings?.(declaration.topic)
    if (!replicateDeclared(host, declaration.topic, channel, { ...defaults, ...settings }))
      throw new HttpError(503, 'NOT_REPLICATED', {}, `topic ${topic} cannot be replicated yet`)
  }
  if (!isRenewal && !declaration.checkRepeat(repeat)) {
    // An instance that repeats its declaration, as on a new node, has had the warning.
    const mayWarn = areOfQueue(settings) && repeat === undefined && !isDryRun
    const queues = mayWarn ? queuesBesideNew(declaration.topic, channel) : []
    const apply = (): Promise<void> =>
      declaration.applySettings(asOneLog({ settings, defaults, implied }, warnings), isDryRun)
    await (isDryRun ? apply() : changeLogs(host, [topic], apply))
    if (!isDryRun) await host.replication?.coordinator?.homes.ensure(topic)
    warnings.push(...secondChannelWarning(declaration.topic, channel, queues))
    if (schedules !== undefined && !isDryRun)
      await declaration.applySchedules(schedules, fields.schedules!)
  }
  // The catalog has the channel of a replicated topic.
  if (host.replication?.isReplicated(topic) !== true && !isDryRun)
    checkSaved(declaration.topic.own.saver.creationError(channel))
  const effective = declaration.topic.settings
  const { maxDelayMs } = effective.forTopic()
  return {
    changed: declaration.isChanged,
    ...(isDryRun && declaration.widensFilter && { widens_filter: true }),
    incarnation: declaration.incarnation,
    ...levelOf(declaration.topic),
    settings: { ...effective.view().settings, ...effective.view(channel).settings },
    limits: {
      max_delay: Math.floor(maxDeferMs(flags, maxDelayMs)),
      max_requeue_delay: Math.floor(maxPostponeMs(flags, maxDelayMs)),
      max_run_time: Math.floor(maxInFlightMs(flags, effective.forChannel(channel).maxRunTimeMs)),
      max_own_run_time: Math.floor(maxOwnRunMs(flags)),
    },
    ...(effective.isPartitioned && {
      ids_across_keys: true,
    }),
    warnings: [
      ...warnings,
      ...warningsOf({ ...fields.defaults, ...fields.settings }),
      ...warningsAfter(host, declaration.topic, channel, settings, areOfQueue(settings)),
    ],
  }
}

/** The overrides with which a channel is created ahead of the declaration in the request's body. */
export function initialValuesIn(host: AdminHost, request: HttpRequest): Values {
  const { settings, defaults, implied, version } = declarationIn(request)
  const read = (given: Fields | undefined): Values =>
    valuesOf(checkerFor(request), given, host.broker.topicRules.limits, [])
  const declaration = new Declaration(host, params.topic(request), params.channel(request), version)
  return declaration.initialValues({
    settings: read(settings),
    defaults: read(defaults),
    implied: read(implied),
  })
}

function checkerFor(request: HttpRequest): (given: Fields) => Values {
  const target = {
    topic: params.topic(request),
    channel: params.channel(request),
    of: 'topic',
  } as const
  return (given) => checkChange(given, target, { maxReqTimeoutMs: undefined })
}

/**
 * For a user who may not subscribe to the channel. It may not add a channel either, whose backlog it
 * could neither read nor delete. A topic's first channel is exempt, because an application that only
 * adds jobs declares it, and the topic would keep the same messages without it.
 *
 * @returns a warning if the exemption applies.
 * @throws {HttpError} 403
 */
function checkCreation(host: DeclareHost, topic: TopicName, channel: ChannelName): string[] {
  const entry = host.replication?.coordinator?.catalog.get(topic)
  const local = [...(host.broker.find(topic)?.channels.keys() ?? [])]
  if (local.includes(channel) || channelIn(entry, channel) !== undefined) return []
  const detail = `creating channel ${channel} needs the permission "subscribe_only" for it`
  const isFirst =
    local.every(isEphemeralName) && !entry?.channels.some(({ name }) => channelIn(entry, name))
  if (isFirst) return [`${detail}, unless it is the topic's first`]
  throw new HttpError(403, 'UNAUTHORIZED', {}, detail)
}

/** Whether the request was admitted only as a consumer's; see `consumesEvents`. */
function isOnlyConsumer(request: HttpRequest): boolean {
  return grantOf(request)?.allows('declare', params.topic(request), '') === false
}

/** The body of a declaration, with what `queue=true` or `events=true` adds. @throws {HttpError} 400 */
export function declarationIn(request: HttpRequest): {
  settings?: Fields
  defaults?: Fields
  implied?: Fields
  schedules?: WantedSchedules
  version?: number
} {
  const fields = settingsIn(request.body)
  for (const [name, value] of Object.entries(fields)) {
    if (!FIELDS.includes(name)) invalid(`${name}: unknown; expected ${FIELDS.join(', ')}`)
    if (name !== 'version' && !isObject(value)) invalid(`${name}: must be an object`)
    if (name === 'version' && !(Number.isSafeInteger(value) && Number(value) >= 0))
      invalid('version: must be an integer from 0')
  }
  for (const [name, given] of Object.entries(fields['schedules'] ?? {})) {
    if (isObject(given) && typeof given['body'] === 'string' && !('topic' in given)) continue
    const detail = `schedule ${name} must be an object with a string as its body, and without a topic`
    throw new HttpError(400, 'INVALID_SCHEDULE', {}, detail)
  }
  if (isOnlyConsumer(request) && (Object.keys(fields).length > 0 || request.query.has('hold_for')))
    throw new HttpError(403, 'UNAUTHORIZED', {}, 'stating values needs the permission "declare"')
  const isForEvents = params.events(request)
  if (!params.queue(request)) return isForEvents ? { ...fields, implied: FOR_EVENTS } : fields
  if (isForEvents) throw invalidArg('events', 'false for a queue')
  const settings = (fields['settings'] ?? {}) as Fields
  for (const name of Object.keys(settings))
    if (Object.hasOwn(REQUIRED, name.replaceAll('-', '_')))
      invalid(`${name}: a queue sets it itself`)
  return { defaults: SERVER_DEFAULTS, ...fields, settings: { ...settings, ...REQUIRED } }
}

/** Lowers `retry` to the flag instead of refusing it, so that an operator's ceiling does not stop the application. */
function valuesOf(
  check: (given: Fields) => Values,
  given: Fields | undefined,
  { maxReqTimeoutMs: limitMs = Infinity }: TimeFlags,
  warnings: string[],
): Values {
  const values = check(given ?? {})
  const [minMs = 0, maxMs = 0] = String(values['retry'])
    .split('..')
    .map((text) => parseDuration(text))
  if (maxMs <= limitMs) return values
  warnings.push(
    `retry=${values['retry']} is limited to ${formatDuration(limitMs)} by nsqd's --max-req-timeout`,
  )
  const highestMs = Math.floor(limitMs)
  const retry = limitMs < MIN_RETRY_MS ? 'off' : `${Math.min(minMs, highestMs)}ms..${highestMs}ms`
  return check({ ...values, retry })
}

/**
 * Corrects the end of a hold for a client whose clock is wrong. A time that is about right is kept, so
 * that all nodes get the same value and only the first one writes to the catalog.
 */
function withHold(settings: Values, forMs: number | undefined, nowMs: number): Values {
  if (forMs === undefined) return settings
  const endMs = Math.ceil(nowMs + forMs)
  if (Math.abs(holdEndOf(settings[HOLD_UNTIL]) - endMs) <= MAX_HOLD_SKEW_MS) return settings
  return { ...settings, [HOLD_UNTIL]: new Date(endMs).toISOString() }
}

function invalid(text: string): never {
  throw new HttpError(400, `INVALID_SETTING ${text}`)
}

function refusalOf(error: Error, { replication }: DeclareHost): HttpError {
  if (error instanceof PublishFailure && error.reason === 'no_topic')
    return new HttpError(404, 'TOPIC_NOT_FOUND', {}, error.message)
  if (error instanceof SettingsError) return new HttpError(409, `SETTINGS_DAMAGED ${error.message}`)
  if (error instanceof ChangeRefused && !(error instanceof ChangeOutdated))
    return new HttpError(400, `INVALID_SETTING ${error.message}`)
  return httpErrorOf(error, 'PUT', replication !== undefined)
}
