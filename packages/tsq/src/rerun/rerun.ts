import { rerunJob } from '@tsq/admin/api'
import { defineVerb } from '@tsq/daemon/command'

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
    const { channel } = call.args
    let isAdded = false
    const isOk = await onCluster(
      call,
      async (admin) => {
        const result = await rerunJob(admin, { ...targetOf(call), channel })
        isAdded = result.result === 'added'
        return result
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
