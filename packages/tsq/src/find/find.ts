import {
  callJob,
  type JobInChannel,
  jobResult,
  type JobStatus,
  jobStatusOf,
  type MessageInChannel,
} from '@tsq/admin/api'
import { boolean, text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import { formatDuration } from '@tsq/protocol'

import { MAX_JSON_BODY_BYTES, withJsonBody } from '../common/body.ts'
import { jobLabelsOf } from '../common/job-labels.ts'
import { counted } from '../common/output.ts'
import { withoutDefault } from '../common/selector.ts'
import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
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
    'If a replacement waits for the run of the job that it has replaced, the channel has a line for each.',
    "The exit code is 1 if no nsqd knows the message, or if no channel's filter has accepted it. See [the guide](../../guides/build/replay.md#find-a-message).",
  ],
  run(call) {
    const { channel, showsBody, json } = call.options
    const content = showsBody && { max_bytes: MAX_JSON_BODY_BYTES, headers: true }
    return onCluster(
      call,
      async (admin) => {
        const found = await callJob(admin, { op: 'find', ...targetOf(call), channel, ...content })
        const result = jobResult(found, jobStatusOf(found, channel))
        return json ? { ...withJsonBody(result), nodes: result.nodes.map(withJsonBody) } : result
      },
      ({ nodes }) => nodes.flatMap(linesOf),
    )
  },
})

function linesOf(found: JobStatus & { readonly node: string }): string[] {
  const { node, stored, channels, body, bodyBytes = 0, headers } = found
  const rest = bodyBytes > (body?.length ?? 0) ? [`… of ${bodyBytes} bytes`] : []
  const waits = stored && channels.length === 0 ? ', and waits for a channel' : ''
  return [
    [`${node}: ${stored ? 'stored' : 'no longer stored'}${waits}`, ...jobLabelsOf(headers)].join(
      ', ',
    ),
    ...channels.flatMap(linesOfChannel),
    ...(body?.toString().split(/\r?\n/) ?? []),
    ...rest,
  ]
}

function linesOfChannel(job: JobInChannel): string[] {
  const { channel, running, error } = job
  if (running !== undefined) {
    return [
      `  ${channel}: ${[stateOf(running), ...runsOf(running)].join(', ')}`,
      `  ${channel}: its replacement waits for the end of that run`,
    ]
  }
  return [
    `  ${channel}: ${[stateOf(job), ...runsOf(job)].join(', ')}`,
    ...(error?.split(/\r?\n/).map((line) => `    ${line}`) ?? []),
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
