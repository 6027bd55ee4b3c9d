// Seeks channels, and creates channels at a position.

import { parsePosition } from '@tsq/broker'
import type { NodeResult } from '@tsq/admin'
import type { Admin, ChannelStart } from '@tsq/admin/api'
import { positioning } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import { parseTime } from '@tsq/protocol'

import { messageOf, orAbsent } from '../../actions/cluster-admin.ts'
import { type Plan, planOf } from '../../actions/plan.ts'
import type { Start } from '../../api.ts'
import { withKind } from '../../sampler/queues.ts'
import { readRoute } from '../api-route.ts'
import { changeRoutes } from '../change-route.ts'
import { channelIn, flagIn, optionalChannelIn, strictBody, topicIn } from '../params.ts'
import type { WriteContext } from '../context.ts'

/** The channel name in a dry run that previews a position. It is never created. */
const PREVIEW_CHANNEL = 'nsqadmin-looks-at-a-place'

export function replayRoutes(context: WriteContext): Route[] {
  const { admin, gatekeeper } = context
  return [
    readRoute(gatekeeper, '/api/start', 'viewer', (request) => preview(admin, request)),
    ...changeRoutes(context, { method: 'POST', path: '/api/seek', role: 'operator' }, (request) =>
      seeking(context, request),
    ),
  ]
}

async function preview(admin: Admin, { query }: HttpRequest): Promise<Start> {
  const topic = topicIn(query.get('topic'))
  const from = positionIn(query.get('at'))
  const channel = optionalChannelIn(query.get('channel'))
  const result = await orAbsent(
    channel === undefined
      ? admin.createChannel(topic, PREVIEW_CHANNEL, { from, dryRun: true })
      : // Counts what the user may choose to skip.
        admin.seek(topic, channel, from, { dryRun: true, keepUnread: false }),
  )
  return {
    at: parseTime(from) ?? null,
    nodes: result.nodes.map(({ node, messages, skipped, time }) => ({
      node,
      messages,
      skipped,
      time: time ?? '',
    })),
    message: messageOf(result),
  }
}

function seeking({ admin, sampler }: WriteContext, request: HttpRequest): Plan {
  const body = strictBody(request, ['topic', 'channel', 'to', 'keep_unread', 'dry_run'])
  const topic = topicIn(body['topic'])
  const channel = channelIn(body['channel'])
  const to = positionIn(body['to'])
  const keepUnread = body['keep_unread'] === undefined ? undefined : flagIn(body, 'keep_unread')
  const dryRun = flagIn(body, 'dry_run')
  const unread =
    keepUnread === undefined ? '' : `, ${keepUnread ? 'keeping' : 'skipping'} unread messages`
  const detail = `to ${to}${unread}${dryRun ? ' (dry run)' : ''}`
  return planOf(
    { name: 'seek_channel', topic, channel, detail, isPrivate: true },
    positioning('seek', withKind(sampler, { topic, channel }), dryRun, (isTrial) =>
      admin.seek(topic, channel, to, { keepUnread, dryRun: isTrial }),
    ),
    { counts: countsOf },
  )
}

/** Creates a channel at a position, on every node of the topic. On NSQ's nsqd it starts with new messages. */
export function creationAt(
  { admin }: WriteContext,
  topic: string,
  channel: string,
  position: unknown,
): Plan {
  const from = positionIn(position)
  return planOf(
    { name: 'create_channel', topic, channel, detail: `from ${from}` },
    positioning('create', { topic, channel }, false, (dryRun) =>
      admin.createChannel(topic, channel, { from, dryRun }),
    ),
    { counts: countsOf },
  )
}

function countsOf({ messages, skipped }: ChannelStart): Pick<NodeResult, 'count' | 'skipped'> {
  return { count: messages, skipped }
}

/** Converts times to UTC, so that all nodes get the same instant. @throws {HttpError} 400 `INVALID_PLACE` */
function positionIn(text: unknown): string {
  // Admin looks up a publish id.
  if (typeof text === 'string' && /^id:./.test(text)) return text
  const position = typeof text === 'string' ? parsePosition(text, Date.now()) : undefined
  if (typeof text !== 'string' || position === undefined) throw new HttpError(400, 'INVALID_PLACE')
  return position.kind === 'time' ? new Date(position.ms).toISOString() : text
}
