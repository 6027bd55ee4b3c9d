// The checks that /receive and the routes with tokens have in common.

import { type Channel, maxInFlightMs } from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import { type ChannelName, formatDuration, MAX_RESULT_BYTES, type TopicName } from '@tsq/protocol'

import { DEFAULT_RUN_TIME_MS, lacksDefaults } from '../../receive/event-defaults.ts'
import type { ReceiveHost } from '../../receive/host.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { invalidArg } from '../spec/parameter.ts'

/** Room for the most tokens with the longest names, and for the largest result as a form or a JSON string. */
const MAX_BODY_BYTES = 1024 * 1024 + 3 * MAX_RESULT_BYTES

const WORKER_ID = /^[\w-]{1,64}$/

/** What all routes of a consumer declare. */
export const CONSUMER_ROUTE = {
  method: 'POST',
  quiet: true,
  maxBodyBytes: MAX_BODY_BYTES,
} as const satisfies Partial<Route>

interface Target {
  readonly topic: TopicName
  readonly channel: ChannelName
}

/** @throws {HttpError} 403 */
export function checkPermitted(
  { options }: ReceiveHost,
  request: HttpRequest,
  { topic, channel }: Target,
): void {
  if (!options.httpAuth || grantOf(request)?.allows('subscribe', topic, channel) === true) return
  const detail = `this needs the permission "subscribe_only" for topic ${topic} and channel ${channel}`
  throw new HttpError(403, 'UNAUTHORIZED', {}, detail)
}

/** @throws {HttpError} 400 */
export function checkLease(host: ReceiveHost, { topic, channel }: Target, leaseMs: number): void {
  const { broker, options } = host
  // As over TCP, a short `max_run_time` leaves a lease its first period.
  const usualMs = Math.max(maxInFlightMs(options), options.msgTimeoutMs)
  if (leaseMs <= usualMs) return
  // A channel's first request is checked before the channel gets its defaults.
  const defaultMs = lacksDefaults(host, topic, channel) ? DEFAULT_RUN_TIME_MS : 0
  const maxRunTimeMs = broker.settingsOf(topic).forChannel(channel).maxRunTimeMs || defaultMs
  const limitMs = Math.max(usualMs, maxInFlightMs(options, maxRunTimeMs))
  if (leaseMs <= limitMs) return
  const cause = "see the channel's max_run_time and nsqd's --max-msg-timeout"
  throw invalidArg('lease', `at most ${formatDuration(limitMs)} (${cause})`)
}

/**
 * The id by which a client asks to be treated as a worker; empty if it does not. It is a header,
 * and not a parameter.
 *
 * @throws {HttpError} 400
 */
export function workerIdOf({ headers }: HttpRequest): string {
  const id = headers['x-tsq-worker']
  if (id === undefined) return ''
  if (typeof id === 'string' && WORKER_ID.test(id)) return id
  throw new HttpError(400, 'INVALID_HEADER X-Tsq-Worker must be 1 to 64 letters, digits, _ and -')
}

/** The JSON field that tells a worker how long a handler may run, with a leading comma. */
export function workerLimitField(host: ReceiveHost, target: Target): string {
  const settings = settingsOf(host, target)
  if (settings === undefined) return ''
  return `,"run_limit_ms":${Math.floor(maxInFlightMs(host.options, settings.maxRunTimeMs))}`
}

/** Prefers the values that a channel has in effect, because `forChannel` parses every setting again. */
export function settingsOf(
  { broker }: ReceiveHost,
  target: Target,
): Channel['settings'] | undefined {
  const topic = broker.find(target.topic)
  return topic?.channels.get(target.channel)?.settings ?? topic?.settings.forChannel(target.channel)
}
