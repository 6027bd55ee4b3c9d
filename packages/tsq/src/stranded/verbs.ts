import type { AdminResult } from '@tsq/admin/api'
import { argument, defineVerb, optional, print } from '@tsq/daemon/command'

import { counted } from '../common/output.ts'
import { clusterOptions, destroyOnCluster, destructiveOptions, onCluster } from '../common/nodes.ts'

const GUIDE = 'See [the guide](../../guides/run/troubleshooting.md#nats-has-lost-data).'

export const list = defineVerb({
  options: clusterOptions,
  examples: ['--json'],
  notes: [GUIDE],
  run: (call) =>
    onCluster(
      call,
      async (admin) => sayIfNone(await admin.listStrandedCopies(), call.options.json),
      ({ nodes }) =>
        nodes.map(
          ({ node, name, isLost, isStandby }) =>
            `${node}: ${name}, ${isLost ? 'stranded' : 'unverified'}${isStandby ? ', of a standby' : ''}`,
        ),
    ),
})

export const deliver = defineVerb({
  options: destructiveOptions,
  args: {
    copy: optional(
      argument('the name or folder of one copy; by default all but the unverified ones'),
    ),
  },
  isDestructive: true,
  examples: ['--dry-run', '--yes'],
  notes: [
    'The messages get new ids, and follow those published since the loss. A copy is deleted once all of it is delivered. If the command fails, repeat it.',
    GUIDE,
  ],
  run: (call) =>
    destroyOnCluster(call, {
      operation: async (admin, dryRun) =>
        sayIfNone(
          await admin.deliverStrandedCopies({ copy: call.args.copy, dryRun }),
          call.options.json,
        ),
      question: ({ nodes }) =>
        `Publish ${counted(
          nodes.reduce((sum, { count }) => sum + count, 0),
          'message',
        )} from the copies`,
      describe: ({ name, count }) => `${counted(count, 'message')} published from ${name}`,
    }),
})

export const drop = defineVerb({
  options: destructiveOptions,
  args: { copy: argument('the name or folder of the copy') },
  isDestructive: true,
  examples: ['0-5f1c09a2b7e4-8d31c6f0'],
  notes: [GUIDE],
  run: (call) =>
    destroyOnCluster(call, {
      operation: (admin, dryRun) => admin.dropStrandedCopy(call.args.copy, { dryRun }),
      question: () => `Delete ${call.args.copy} with its messages`,
      describe: ({ name }) => `${name} deleted`,
    }),
})

function sayIfNone<R extends AdminResult>(result: R, isJson: boolean): R {
  if (result.ok && result.nodes.length === 0 && !isJson) print('no stranded copies')
  return result
}
