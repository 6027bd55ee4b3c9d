import { type Admin, AdminError, callJob, cancelJob, type JobCancellation } from '@tsq/admin/api'
import { defineVerb } from '@tsq/daemon/command'

import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { destroyOnCluster, destructiveOptions, topicArgs } from '../common/nodes.ts'

export const cancel = defineVerb({
  options: { ...idOptions, ...destructiveOptions },
  args: { ...topicArgs, ...idArgs },
  isDestructive: true,
  examples: ['orders 18a423ccc1669000', 'mail trial-17'],
  notes: [
    'The message is removed from every channel in which it is waiting or deferred, and stays removed after a crash. A seek or a new channel that starts before it delivers it again. Channels that have it in flight or have finished it are reported as too late. To delete a dead letter, use `tsq dead drop`. The exit code is 1 if no nsqd has the message.',
    'If a replacement waits for the run of the job that it has replaced, only the replacement is cancelled. The command then names the message that is still running.',
  ],
  run(call) {
    const { topic, id } = call.args
    const target = targetOf(call)
    let advice: string[] = []
    const adviceOf = async (admin: Admin): Promise<string[]> => {
      const flag = call.options.isPublishId || id.includes(',') ? ' --publish-id' : ''
      return (await deadChannelsOf(admin, target)).map(
        (channel) =>
          `it is dead in ${channel}; to delete it, run: tsq dead drop ${[topic, channel, id].map(shellWord).join(' ')}${flag}`,
      )
    }
    return destroyOnCluster(call, {
      async operation(admin, dryRun) {
        const result = await cancelJob(admin, { ...target, dry_run: dryRun }).catch(
          async (error) => {
            // A dead letter outlasts its message and its id.
            const isGone = error instanceof AdminError && error.code === 'MESSAGE_NOT_FOUND'
            const lines = isGone ? await adviceOf(admin) : []
            if (lines.length > 0) error.message += `; ${lines.join('; ')}`
            throw error
          },
        )
        advice = result.late.length > 0 ? await adviceOf(admin) : []
        return result
      },
      question: ({ cancelled, late }) =>
        (cancelled.length > 0 || late.length === 0) && `Cancel 1 message${forChannels(cancelled)}`,
      describe: (node) => describe(node),
      summary: () => advice,
    })
  },
})

/** Empty also if the search fails, which must not hide the result of the cancellation. */
async function deadChannelsOf(
  admin: Admin,
  target: ReturnType<typeof targetOf>,
): Promise<string[]> {
  try {
    const { jobs = [] } = await callJob(admin, { op: 'find', ...target })
    return jobs.filter(({ state }) => state === 'dead').flatMap(({ channel }) => channel ?? [])
  } catch (error) {
    if (error instanceof AdminError) return []
    throw error
  }
}

function describe({ cancelled, late, running }: JobCancellation): string {
  const done = `cancelled${forChannels(cancelled)}`
  const tooLate = `too late${forChannels(late)}`
  if (cancelled.length === 0 && late.length > 0) return tooLate
  return [
    done,
    ...(late.length > 0 ? [tooLate] : []),
    ...(running === undefined
      ? []
      : [`the job that it has replaced is still running (${running})`]),
  ].join('; ')
}

function forChannels(names: readonly string[]): string {
  return names.length === 0 ? '' : ` for ${names.join(', ')}`
}

function shellWord(text: string): string {
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
