import {
  CHANNEL_SETTINGS,
  checkSettings,
  parseSettingsJson,
  SETTINGS,
  SettingsError,
  warningsOf,
} from '@tsq/broker'
import { featuresOf, warningMessage } from '@tsq/admin'
import { describeFilterPreview, type SettingsChange } from '@tsq/admin/api'
import { changingSettings } from '@tsq/admin/changes'
import { bodyText, HttpError, type HttpRequest, nearest, type Route } from '@tsq/daemon'
import type { PlainTimes } from '@tsq/protocol/calls'

import { messageOf } from '../../actions/cluster-admin.ts'
import { type Plan, planOf } from '../../actions/plan.ts'
import type { Features, FilterEffect, SettingRow, Settings } from '../../api.ts'
import { withKind } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import { jsonBody, onlyFields, optionalChannelIn, queryFields, topicIn } from '../params.ts'
import type { Target, WriteContext } from '../context.ts'

/** `/api/settings` of a topic or a channel, on every node that has settings; and `/api/features`. */
export function settingsRoutes(context: WriteContext): Route[] {
  const { cluster, gatekeeper } = context
  return [
    readRoute(gatekeeper, '/api/features', 'viewer', async ({ query }): Promise<Features> => {
      const { value, warnings } = await featuresOf(cluster, topicIn(query.get('topic')))
      return { nodes: value, message: warningMessage(warnings) }
    }),
    readRoute(gatekeeper, '/api/settings', 'viewer', (request) => show(context, targetIn(request))),
    readRoute(gatekeeper, '/api/settings/filter', 'operator', (request) =>
      effectOf(context, request),
    ),
    ...changeRoutes(
      context,
      { method: 'PUT', path: '/api/settings', role: 'operator' },
      (request) => changing(context, request),
    ),
  ]
}

function targetIn({ query }: HttpRequest): Target {
  return { topic: topicIn(query.get('topic')), channel: optionalChannelIn(query.get('channel')) }
}

async function show({ admin }: WriteContext, { topic, channel }: Target): Promise<Settings> {
  const result = await (channel === undefined
    ? admin.topicSettings(topic)
    : admin.channelSettings(topic, channel))
  const message = messageOf(result)
  if (result.nodes.length === 0) throw new HttpError(502, `UPSTREAM_ERROR: ${message}`)
  return { rows: rowsOf(channel === undefined ? 'topic' : 'channel'), nodes: result.nodes, message }
}

async function effectOf({ admin }: WriteContext, request: HttpRequest): Promise<FilterEffect> {
  const { topic, channel } = targetIn(request)
  if (channel === undefined) throw new HttpError(400, 'INVALID_CHANNEL')
  const filter = request.query.get('filter') ?? ''
  settingsIn(Buffer.from(JSON.stringify({ filter })), 'channel')
  const preview = await admin.previewFilter(topic, channel, filter)
  const message = messageOf(preview)
  const maySkip = preview.skipped + preview.unchecked > 0 || !preview.ok
  return { may_skip: maySkip, text: describeFilterPreview(preview), message }
}

function rowsOf(subject: 'topic' | 'channel'): SettingRow[] {
  const rows =
    subject === 'topic' ? SETTINGS.filter(({ name }) => name !== 'filter') : CHANNEL_SETTINGS
  return rows.map((row) => ({
    name: row.name,
    doc: row.doc,
    allowed: row.allowed,
    ...(row.choices === undefined ? {} : { choices: row.choices }),
    of_channels: CHANNEL_SETTINGS.includes(row),
  }))
}

function changing({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  // A misspelled or empty channel would apply the settings to every channel.
  onlyFields(queryFields(request), ['topic', 'channel', 'discard', '_'])
  if (request.query.get('channel') === '') throw new HttpError(400, 'INVALID_CHANNEL')
  const { topic, channel } = targetIn(request)
  const subject = channel === undefined ? 'topic' : 'channel'
  const settings = settingsIn(request.body, subject)
  const words = Object.entries(settings).map(([setting, value]) => `${setting}=${value ?? ''}`)
  const action = {
    name: `set_${subject}`,
    topic,
    channel,
    detail: words.join(' '),
    isPrivate: true,
  } as const
  const discard = request.query.get('discard') === 'true'
  const change = changingSettings(admin, withKind(sampler, { topic, channel }), settings, {
    discard,
  })
  return planOf(action, change, {
    amend(done, { nodes }) {
      // A time without a zone gets this process's, so nsqd cannot warn about it.
      const ofValues = new Set([...warningsOf(settings), ...nodes.flatMap((one) => one.warnings)])
      return {
        ...done,
        // `message` is about the nodes, and not about the values.
        warnings: done.warnings.filter((text) => !ofValues.has(text)),
        outcome: { ...done.outcome, notes: [...new Set([...done.outcome.notes, ...ofValues])] },
        fields: { warnings: [...ofValues] },
      }
    },
  })
}

/**
 * Checks the settings as nsqd does, except against `--max-req-timeout`, which differs by node. Returns them as typed,
 * so that nsqd can warn about a missing unit.
 *
 * @throws {HttpError} 400
 */
function settingsIn(body: Buffer, subject: 'topic' | 'channel'): PlainTimes<SettingsChange> {
  if (Object.keys(jsonBody(body)).length === 0)
    throw new HttpError(400, 'INVALID_SETTING nothing is set')
  const given = parseSettingsJson(bodyText(body)) as PlainTimes<SettingsChange>
  try {
    checkSettings(given, subject, { maxReqTimeoutMs: Infinity })
    return given
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    throw new HttpError(400, `INVALID_SETTING ${error.explain(nearest).join('; ')}`)
  }
}
