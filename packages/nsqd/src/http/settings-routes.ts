import {
  checkSettings,
  parseSettingsJson,
  PublishFailure,
  SettingsError,
  type Topic,
  warningsOf,
} from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import { type ChannelName, parseChannelName } from '@tsq/protocol'

import { settingProblems } from '../options/topics.ts'
import { type AdminHost, topicOf, topicParam } from './params.ts'

const MAX_BODY_BYTES = 64 * 1024

/** `/topic/settings`: what counts for a topic or one of its channels, and where that comes from. */
export function settingsRoutes(nsqd: AdminHost): Route[] {
  const { broker } = nsqd
  const path = '/topic/settings'
  return [
    {
      method: 'GET',
      path,
      handle: (request) => {
        const topic = topicOf(nsqd, topicParam(request))
        return answer(topic, channelParam(request, topic))
      },
    },
    {
      method: 'PUT',
      path,
      maxBodyBytes: MAX_BODY_BYTES,
      handle: (request) => {
        const given = settingsIn(request.body)
        const isOfChannel = request.query.has('channel')
        check(given, isOfChannel ? 'channel' : 'topic')
        // Only now, since a change that is refused must not make a topic.
        const topic = isOfChannel ? topicOf(nsqd, topicParam(request)) : topicFor(request)
        const channel = channelParam(request, topic)
        change(topic, given, channel)
        const warnings = warningsOf(given)
        const scope = channel === undefined ? '' : `channel(${channel}): `
        for (const text of warnings) topic.note('warn', scope + text)
        return { ...answer(topic, channel), warnings }
      },
    },
  ]

  function check(given: Readonly<Record<string, unknown>>, of: 'topic' | 'channel'): void {
    try {
      checkSettings(given, of, broker.topicRules.limits)
    } catch (error) {
      if (!(error instanceof SettingsError)) throw error
      throw new HttpError(400, `INVALID_SETTING ${settingProblems(error).join('; ')}`)
    }
  }

  function topicFor(request: HttpRequest): Topic {
    try {
      return broker.topic(topicParam(request))
    } catch (error) {
      throw error instanceof PublishFailure ? new HttpError(503, 'EXITING') : error
    }
  }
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

function answer({ settings }: Topic, channel: ChannelName | undefined): object {
  const { damageReport } = settings
  const state =
    damageReport === undefined ? { warnings: [] } : { damaged: true, warnings: [damageReport] }
  return { ...settings.view(channel), ...state }
}

/** Undefined for the topic itself. */
function channelParam({ query }: HttpRequest, topic: Topic): ChannelName | undefined {
  const text = query.get('channel')
  if (text === undefined) return undefined
  const name = parseChannelName(text)
  if (name === undefined) throw new HttpError(400, 'INVALID_ARG_CHANNEL')
  if (!topic.channels.has(name)) throw new HttpError(404, 'CHANNEL_NOT_FOUND')
  return name
}

function settingsIn(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    const given = parseSettingsJson(body.toString())
    if (typeof given === 'object' && given !== null && !Array.isArray(given)) return { ...given }
  } catch {
    // Refused below.
  }
  throw new HttpError(400, 'INVALID_SETTING the body must be a JSON object')
}
