import {
  type Admin,
  AdminError,
  callJob,
  cancelJob,
  type JobCancellation,
  type TotalResult,
} from '@tsq/admin/api'
import { boolean } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import type { JobView } from '@tsq/protocol'

import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { destroyOnCluster, destructiveOptions, topicArgs } from '../common/nodes.ts'

export const cancel = defineVerb({
  options: {
    stopsRun: boolean({
      flag: 'running',
      default: false,
      doc: 'also stop the job if it is running; it is then never retried',
    }),
    ...idOptions,
    ...destructiveOptions,
  },
  args: { ...topicArgs, ...idArgs },
  isDestructive: true,
  examples: ['orders 18a423ccc1669000', 'mail trial-17', 'reports report-7 --running'],
  notes: [
    'The message is removed from every channel in which it is waiting or deferred, and stays removed after a crash. A seek or a new channel that starts before it delivers it again. Channels that have it in flight or have finished it are reported as too late. To delete a dead letter, use `tsq dead drop`. The exit code is 1 if no nsqd has the message.',
    'With `--running`, the channels that have it in flight are reported as stopping. The command does not wait for the handler, which may still complete. `tsq watch` shows how the job ends. See [stopping a running job](../results.md#stopping-a-running-job).',
    'If a replacement waits for the run of the job that it has replaced, only the replacement is cancelled, unless you give `--running`. The command then names the message that is still running.',
  ],
  run(call) {
    const { topic, id } = call.args
    const { stopsRun, isPublishId } = call.options
    const target = targetOf(call)
    let advice: string[] = []
    const adviceOn = (jobs: readonly JobView[]): string[] => {
      const flag = isPublishId || id.includes(',') ? ' --publish-id' : ''
      const dead = channelsOf(jobs, ({ state }) => state === 'dead').map(
        (channel) =>
          `it is dead in ${channel}; to delete it, run: tsq dead drop ${[topic, channel, id].map(shellWord).join(' ')}${flag}`,
      )
      return stopsRun ? dead : [...dead, ...adviceOnRuns(jobs)]
    }
    return destroyOnCluster(call, {
      async operation(admin: Admin, dryRun: boolean): Promise<TotalResult<JobCancellation>> {
        const result = await cancelJob(admin, {
          ...target,
          dry_run: dryRun,
          running: stopsRun || undefined,
        }).catch(async (error) => {
          // A dead letter outlasts its message and its id.
          const isGone = error instanceof AdminError && error.code === 'MESSAGE_NOT_FOUND'
          const lines = isGone ? adviceOn(await jobsOf(admin, target)) : []
          if (lines.length > 0) error.message += `; ${lines.join('; ')}`
          throw error
        })
        advice = hasRest(result) ? adviceOn(await jobsOf(admin, target)) : []
        return result
      },
      question: ({ cancelled, late, stopping = [] }) =>
        stopping.length > 0
          ? `Stop 1 running job${forChannels([...stopping, ...cancelled])}`
          : (cancelled.length > 0 || late.length === 0) &&
            `Cancel 1 message${forChannels(cancelled)}`,
      describe: (node) => describe(node),
      summary: () => advice,
    })
  },
})

function hasRest({ late, running }: JobCancellation): boolean {
  return late.length > 0 || running !== undefined
}

/** Empty also if the search fails, which must not hide the result of the cancellation. */
async function jobsOf(
  admin: Admin,
  target: ReturnType<typeof targetOf>,
): Promise<readonly JobView[]> {
  try {
    return (await callJob(admin, { op: 'find', ...target })).jobs ?? []
  } catch (error) {
    if (error instanceof AdminError) return []
    throw error
  }
}

function adviceOnRuns(jobs: readonly JobView[]): string[] {
  const stopping = channelsOf(jobs, (job) => (job.running ?? job).stopping === true)
  const running = channelsOf(jobs, (job) => (job.running ?? job).state === 'running').filter(
    (one) => !stopping.includes(one),
  )
  return [
    ...running.map((channel) => `it is running in ${channel}; to stop it, add --running`),
    ...stopping.map((channel) => `it is already stopping in ${channel}`),
  ]
}

function channelsOf(jobs: readonly JobView[], test: (job: JobView) => boolean): string[] {
  return jobs.filter(test).flatMap(({ channel }) => channel ?? [])
}

/** The reply to a repeated call names no channels. */
function describe({ cancelled, late, running, stopping }: JobCancellation): string {
  const isCancelled = cancelled.length > 0 || (late.length === 0 && stopping === undefined)
  return [
    ...(isCancelled ? [`cancelled${forChannels(cancelled)}`] : []),
    ...(stopping === undefined ? [] : [`stopping${forChannels(stopping)}`]),
    ...(late.length > 0 ? [`too late${forChannels(late)}`] : []),
    ...(running === undefined
      ? []
      : [`the job that it has replaced is still running (${running})`]),
  ].join('; ')
}

function forChannels(names: readonly string[]): string {
  return names.length === 0 ? '' : ` for ${[...new Set(names)].join(', ')}`
}

function shellWord(text: string): string {
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
