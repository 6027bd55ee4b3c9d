import {
  type Admin,
  AdminError,
  type AnswerOfNode,
  callJob,
  type JobInChannel,
  jobResult,
  type JobStatus,
  jobStatusOf,
  type MessageInChannel,
} from '@tsq/admin/api'
import { boolean, text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import { type FindCall, formatDuration } from '@tsq/protocol'

import { MAX_JSON_BODY_BYTES, withJsonBody } from '../common/body.ts'
import { jobLabelsOf } from '../common/job-labels.ts'
import { counted } from '../common/output.ts'
import { reportLines, withJsonReports } from '../common/reports.ts'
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
    "A job's progress and result are shown if you may subscribe to its channel. A long one is truncated, except with `--json`.",
    'If a replacement waits for the run of the job that it has replaced, the channel has a line for each.',
    "The exit code is 1 if no nsqd knows the message, or if no channel's filter has accepted it. See [the guide](../../guides/build/replay.md#find-a-message).",
  ],
  run(call) {
    const { channel, showsBody, json } = call.options
    const plain = { op: 'find', ...targetOf(call), channel } as const
    return onCluster(
      call,
      async (admin) => {
        const found = await (showsBody
          ? callJob(admin, { ...plain, max_bytes: MAX_JSON_BODY_BYTES, headers: true })
          : findWithReports(admin, plain))
        const whole = jobStatusOf(found, channel)
        const { body: _body, bodyBytes: _bytes, ...bodiless } = whole
        const status: JobStatus = showsBody ? whole : bodiless
        return jobResult(found, json ? forJson(status) : status)
      },
      ({ nodes }) => nodes.flatMap(linesOf),
    )
  },
})

/** A publisher may find its job, but not read what the job has reported. So that takes a second call. */
async function findWithReports(admin: Admin, call: FindCall): Promise<AnswerOfNode> {
  const found = await callJob(admin, call)
  const mayHaveReports = (found.jobs ?? [found.job!]).some(
    ({ state, running, finished }) =>
      state === 'running' ||
      running !== undefined ||
      (state === 'finished' && finished !== undefined),
  )
  if (!mayHaveReports) return found
  try {
    return await callJob(admin, { ...call, max_bytes: 1 })
  } catch (error) {
    const failed = (error instanceof AdminError && error.result?.failed) || []
    if (failed.length === 0 || !failed.every(({ isDenied }) => isDenied)) throw error
    const warning = `progress and results are not shown: ${failed[0]!.message}`
    return { ...found, warnings: [...found.warnings, warning] }
  }
}

function forJson(status: JobStatus): JobStatus {
  const channels = status.channels.map(({ running, ...job }) => ({
    ...withJsonReports(job),
    ...(running && { running: withJsonReports(running) }),
  }))
  return { ...withJsonBody(status), channels }
}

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
      ...reportLines(running),
      `  ${channel}: its replacement waits for the end of that run`,
    ]
  }
  return [
    `  ${channel}: ${[stateOf(job), ...runsOf(job)].join(', ')}`,
    ...(error?.split(/\r?\n/).map((line) => `    ${line}`) ?? []),
    ...reportLines(job),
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
  children,
  client = 'an unknown consumer',
  why,
  record,
  stopping,
}: Pick<
  JobInChannel,
  'state' | 'completed' | 'due' | 'children' | 'client' | 'why' | 'record' | 'stopping'
>): string {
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
  if (children !== undefined)
    return `deferred until its children have ended (${children.ended} of ${children.total} have)`
  if (state === 'deferred') return `deferred until ${due}`
  if (state === 'in_flight')
    return `in flight with ${client} until ${due}${stopping ? ', stopping' : ''}`
  if (state === 'dead' && why !== undefined) return `dead (${why}, with ${client})`
  if (completed === true) return 'finished'
  return state === 'finished' || state === 'finished_or_removed'
    ? 'finished or removed; nsqd does not keep which'
    : state
}
