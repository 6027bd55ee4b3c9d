import { AdminError, type MessageInChannel, type MessageStatus } from '@tsq/admin/api'
import { boolean, text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import { formatDuration } from '@tsq/protocol'

import { MAX_JSON_BODY_BYTES, withJsonBody } from '../common/body.ts'
import { jobLabelsOf } from '../common/job-labels.ts'
import { counted } from '../common/output.ts'
import { withoutDefault } from '../common/selector.ts'
import { byId, idArgs, idOptions } from '../common/message-id.ts'
import { clusterOptions, onCluster, topicArgs } from '../common/nodes.ts'

export const find = defineVerb({
  options: {
    channel: withoutDefault(
      text({
        flag: 'channel',
        default: '',
        doc: 'search only this channel, which requires no permission for the other channels',
      }),
    ),
    showsBody: boolean({
      flag: 'body',
      default: false,
      doc: 'also print the body, up to 1 MiB; this requires the permission to subscribe',
    }),
    ...idOptions,
    ...clusterOptions,
  },
  args: { ...topicArgs, ...idArgs },
  examples: ['orders 18a423ccc1669000', 'mail trial-17 --body'],
  notes: [
    "The exit code is 1 if no nsqd knows the message, or if no channel's filter has accepted it. See [the guide](../../guides/build/replay.md#find-a-message).",
  ],
  run(call) {
    const { channel, showsBody, json } = call.options
    const options = { channel, maxBytes: showsBody ? MAX_JSON_BODY_BYTES : undefined }
    return onCluster(
      call,
      async (admin) => {
        const found = await byId(admin, call, async (id) => {
          const first = await admin.findMessage(call.args.topic, id, options)
          if (typeof id !== 'string' || !first.channels.some(({ record }) => record)) return first
          // The rerun of a message without a publish id has the first message id as its own.
          const rerun = await admin
            .findMessage(call.args.topic, { publishId: id }, options)
            .catch(unlessUnknown)
          return rerun !== undefined && rerun.nodes.length > 0 ? rerun : first
        })
        return json ? { ...withJsonBody(found), nodes: found.nodes.map(withJsonBody) } : found
      },
      ({ nodes }) => nodes.flatMap(linesOf),
    )
  },
})

/** A topic or an nsqd that supports no publish ids has no such message either. */
function unlessUnknown(error: unknown): undefined {
  if (error instanceof AdminError && error.code !== 'UNREACHABLE') return undefined
  throw error
}

function linesOf(found: MessageStatus & { readonly node: string }): string[] {
  const { node, stored, channels, body, bodyBytes = 0, headers } = found
  const rest = bodyBytes > (body?.length ?? 0) ? [`… of ${bodyBytes} bytes`] : []
  const waits = stored && channels.length === 0 ? ', and waits for a channel' : ''
  return [
    [`${node}: ${stored ? 'stored' : 'no longer stored'}${waits}`, ...jobLabelsOf(headers)].join(
      ', ',
    ),
    ...channels.flatMap((one) => [
      `  ${one.channel}: ${[stateOf(one), ...runsOf(one)].join(', ')}`,
      ...(one.error?.split(/\r?\n/).map((line) => `    ${line}`) ?? []),
    ]),
    ...(body?.toString().split(/\r?\n/) ?? []),
    ...rest,
  ]
}

function runsOf({ attempts, interruptions, record }: MessageInChannel): string[] {
  return [
    ...(attempts === undefined ? [] : [counted(attempts, 'attempt')]),
    ...(interruptions === undefined ? [] : [counted(interruptions, 'interrupted run')]),
    ...(record?.repeat === undefined ? [] : [`as a ${record.repeat}`]),
  ]
}

export function stateOf({
  state,
  completed,
  due,
  client = 'an unknown consumer',
  why,
  record,
}: Pick<MessageInChannel, 'state' | 'completed' | 'due' | 'client' | 'why' | 'record'>): string {
  if (record !== undefined) {
    const { outcome, added, started, finished } = record
    if (outcome === 'dropped') return `failed, and dropped at ${finished}, added at ${added}`
    if (started === undefined) return `${outcome} at ${finished}, added at ${added}`
    if (outcome !== 'completed' && outcome !== 'unknown')
      return `${outcome} at ${finished}, last started at ${started} by ${client}, added at ${added}`
    const verb = outcome === 'completed' ? 'finished' : 'probably given up'
    const took = formatDuration(Math.max(0, Date.parse(finished) - Date.parse(started)))
    return `${verb} at ${finished} by ${client} after ${took}, added at ${added}`
  }
  if (state === 'deferred') return `deferred until ${due}`
  if (state === 'in_flight') return `in flight with ${client} until ${due}`
  if (state === 'dead' && why !== undefined) return `dead (${why}, with ${client})`
  if (completed === true) return 'finished'
  return state === 'finished' ? 'finished or removed; nsqd does not keep which' : state
}
