import { callJob, jobResult } from '@tsq/admin/api'
import { defineVerb } from '@tsq/daemon/command'
import { isPendingState } from '@tsq/protocol'

import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, onCluster } from '../common/nodes.ts'

export const rerun = defineVerb({
  options: { ...idOptions, ...clusterOptions },
  args: { ...channelArgs, ...idArgs },
  examples: ['mail workers receipt-17'],
  notes: [
    'It needs the record that `keep_finished` keeps, and only this channel receives the message. The exit code is 1 if there is no record, or a message with the same id is pending.',
  ],
  async run(call) {
    const { channel, id } = call.args
    let isAdded = false
    const isOk = await onCluster(
      call,
      async (admin) => {
        const answer = await callJob(admin, { op: 'rerun', ...targetOf(call), channel })
        isAdded = answer.outcome === 'done'
        if (isAdded || isPendingState(answer.job?.state))
          return jobResult(answer, { result: isAdded ? 'added' : 'pending' })
        throw new Error(
          `no nsqd has a record of message ${id} in channel ${channel}; if it is a dead letter, retry it instead`,
        )
      },
      ({ nodes }) =>
        nodes.map(
          ({ node }) =>
            `${node}: ${isAdded ? `added for ${channel}` : 'not added, since a message with its id is pending'}`,
        ),
    )
    return isOk && isAdded
  },
})
