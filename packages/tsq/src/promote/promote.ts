import { promoting } from '@tsq/admin/changes'
import { text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { changeOnCluster } from '../common/change.ts'
import { idArgs, idOptions, targetOf } from '../common/message-id.ts'
import { clusterOptions, topicArgs } from '../common/nodes.ts'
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
  run(call) {
    const { topic, ...ids } = targetOf(call)
    return changeOnCluster(call, {
      change: (admin) => promoting(admin, { topic, channel: call.options.channel, ids }),
      lines: ({ nodes }) =>
        nodes.map(({ node, promoted }) =>
          promoted.length > 0
            ? `${node}: due now for ${promoted.join(', ')}`
            : `${node}: not deferred; "tsq find" shows its state`,
        ),
      succeeds: ({ outcome }) => outcome.status === 'done',
    })
  },
})
