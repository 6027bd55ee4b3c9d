// `tsq drain` and `tsq forget`

import { AdminError } from '@tsq/admin/api'
import { argument, defineVerb, type Failure } from '@tsq/daemon/command'

import { clusterOptions, destroyOnCluster, destructiveOptions, onCluster } from '../common/nodes.ts'
import { counted } from '../common/output.ts'

export const drain = defineVerb({
  options: destructiveOptions,
  args: {
    node: {
      ...argument('the HTTP address of the nsqd, as "tsq status" shows it'),
      // In BullMQ, to drain is to empty a queue.
      advise: ({ error, words: [node = ''] }: Failure) =>
        error instanceof AdminError && error.code === 'NODE_NOT_FOUND' && !/[:/]/.test(node)
          ? 'this command retires an nsqd, and "tsq channel empty" discards the backlog of a queue'
          : undefined,
    },
  },
  isDestructive: true,
  examples: ['c:4151 --dry-run', 'c:4151'],
  notes: [
    'Another node takes over its schedules, and the settings, channels and pauses of the topics that only it has. The node then refuses publishes, delivers its backlog and exits. The command does not wait for that.',
    'Other nodes take over the replicated topics that it leads. The history and the ids of local topics stay in the data path, and the output names them. See [what each operation keeps](../state.md).',
  ],
  run: (call) =>
    destroyOnCluster(call, {
      operation: (admin, dryRun) => admin.drainNode(call.args.node, { dryRun }),
      question: ({ leftBehind }) =>
        leftBehind.length === 0
          ? 'Start the drain'
          : `Leave behind ${leftBehind.join('; ')}, and start the drain`,
      describe: ({ messages }) => `draining, ${counted(messages, 'message')} left`,
      summary: ({ moved, leftBehind }) => [
        ...moved.map((text) => `moved ${text}`),
        ...leftBehind.map((text) => `left behind ${text}`),
      ],
    }),
})

export const forget = defineVerb({
  options: clusterOptions,
  args: { node: argument('the HTTP address of the nsqd, as the warning "not reached" shows it') },
  examples: ['lost:4151'],
  notes: [
    'Without NATS, calls and commands fail or warn while a node that has left discovery may have their messages. This ends that. It deletes no data, and the node may still return.',
    'A node that was retired with `tsq drain` is forgotten already.',
  ],
  run: (call) =>
    onCluster(
      call,
      (admin) => admin.forgetNode(call.args.node),
      () => [`${call.args.node}: forgotten`],
    ),
})
