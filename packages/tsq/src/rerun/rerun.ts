import { defineVerb } from '@tsq/daemon/command'

import { byId, idArgs, idOptions } from '../common/message-id.ts'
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
    const { topic, channel, id } = call.args
    let isAdded = false
    const isOk = await onCluster(
      call,
      async (admin) => {
        const inChannel = { args: call.args, options: { ...call.options, channel } }
        const found = await byId(admin, inChannel, (one) =>
          admin.findMessage(topic, one, { channel }),
        )
        // A node that has not answered may have a later message with the id.
        if (!found.ok) return { ...found, nodes: [] }
        const node = found.id === undefined ? undefined : found.nodes[0]!.node
        const result = await admin.rerun(topic, channel, found.id ?? id, { node })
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
