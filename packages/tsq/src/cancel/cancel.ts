import { type Admin, AdminError, callJob, type JobCancellation } from '@tsq/admin/api'
import { cancelling } from '@tsq/admin/changes'
import { boolean } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import type { JobView } from '@tsq/protocol'

import { askAndChange } from '../common/change.ts'
import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { destructiveOptions, perNode, topicArgs } from '../common/nodes.ts'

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
    const withAdvice = async <T>(admin: Admin, work: Promise<T>): Promise<T> =>
      work.catch(async (error: unknown) => {
        // A dead letter outlasts its message and its id.
        if (!(error instanceof AdminError) || error.code !== 'MESSAGE_NOT_FOUND') throw error
        const lines = adviceOn(await jobsOf(admin, target))
        if (lines.length > 0) error.message += `; ${lines.join('; ')}`
        throw error
      })
    return askAndChange(call, {
      change(admin) {
        const { topic: _, ...ids } = target
        const change = cancelling(admin, { topic, ids }, stopsRun)
        const noteRest = async (result: JobCancellation): Promise<void> => {
          advice = hasRest(result) ? adviceOn(await jobsOf(admin, target)) : []
        }
        return {
          preview: () => withAdvice(admin, change.preview()),
          async dryRun() {
            const result = await withAdvice(admin, change.dryRun())
            await noteRest(result)
            return result
          },
          async apply() {
            const done = await withAdvice(admin, change.apply())
            await noteRest(done.result)
            return done
          },
        }
      },
      lines: (result) => [...perNode(result, describe), ...advice],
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
