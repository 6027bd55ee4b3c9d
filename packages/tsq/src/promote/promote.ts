import { callJob, jobResult } from '@tsq/admin/api'
import { text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { clusterOptions, onCluster, topicArgs } from '../common/nodes.ts'
import { withoutDefault } from '../common/selector.ts'

export const promote = defineVerb({
  options: {
    channel: withoutDefault(
      text({ flag: 'channel', default: '', doc: 'end the delay in this channel only' }),
    ),
    ...idOptions,
    ...clusterOptions,
  },
  args: { ...topicArgs, ...idArgs },
  examples: ['mail trial-17'],
  notes: [
    'It ends the delay of a delayed publish or of a retry, and that survives a crash. The exit code is 1 if the message is not deferred.',
  ],
  async run(call) {
    let isPromoted = false
    const isOk = await onCluster(
      call,
      async (admin) => {
        const { channel } = call.options
        const answer = await callJob(admin, { op: 'promote', ...targetOf(call), channel })
        isPromoted = answer.outcome === 'done'
        return jobResult(answer, { promoted: answer.channels ?? [] })
      },
      ({ nodes }) =>
        nodes.map(({ node, promoted }) =>
          promoted.length > 0
            ? `${node}: due now for ${promoted.join(', ')}`
            : `${node}: not deferred; "tsq find" shows its state`,
        ),
    )
    return isOk && isPromoted
  },
})
