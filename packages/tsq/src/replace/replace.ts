import { replacing } from '@tsq/admin/changes'
import { boolean, duration, text } from '@tsq/daemon'
import { argument, defineVerb } from '@tsq/daemon/command'

import { changeOnCluster } from '../common/change.ts'
import { clusterOptions, topicArgs } from '../common/nodes.ts'

const RESULTS = {
  added: 'added; no message with this id was pending',
  replaced: 'replaced',
  duplicate: 'already done with this token',
  running: 'not replaced: the message is in flight',
  changed: 'not replaced: the message has changed',
} as const

export const replace = defineVerb({
  options: {
    delayMs: duration({
      flag: 'delay',
      default: 0,
      min: 0,
      doc: 'delay before the new message is delivered',
    }),
    key: text({
      flag: 'key',
      default: '',
      doc: 'ordering key; in a partitioned topic, it must be the key of the message that is replaced',
    }),
    token: text({
      flag: 'token',
      default: '',
      doc: 'idempotency token: repeating the command with the same token within dedupe_for changes nothing',
    }),
    afterRun: boolean({
      flag: 'after-run',
      default: false,
      doc: 'has no effect, because a replacement always waits for a delivery that is in flight',
    }),
    ...clusterOptions,
  },
  args: {
    ...topicArgs,
    id: argument('the id that it was published with'),
    message: argument('the new body'),
  },
  examples: [`mail trial-17 '{"user":17}' --delay=30m`],
  notes: [
    "The topic needs `track_ids`. Of the earlier message only a job's name, priority, attempts and retry delays are kept. If that message is in flight, the new one is delivered when that delivery has ended.",
  ],
  run(call) {
    const { topic, id, message } = call.args
    const { delayMs, key, token, afterRun } = call.options
    const options = { delayMs, afterRun, key: key || undefined, token: token || undefined }
    return changeOnCluster(call, {
      change: (admin) => replacing(admin, { topic, publishId: id, body: message }, options),
      lines: ({ nodes }) => nodes.map(({ node, result }) => `${node}: ${RESULTS[result]}`),
      succeeds: ({ result }) => result.result !== 'running',
    })
  },
})
