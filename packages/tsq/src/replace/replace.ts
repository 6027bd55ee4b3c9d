import { replacing } from '@tsq/admin/changes'
import { boolean, duration } from '@tsq/daemon'
import { argument, defineVerb } from '@tsq/daemon/command'

import { changeOnCluster } from '../common/change.ts'
import { clusterOptions, topicArgs } from '../common/nodes.ts'
import { optionalText, withoutDefault } from '../common/selector.ts'

const RESULTS = {
  added: 'added; no message with this id was pending',
  replaced: 'replaced',
  duplicate: 'already done with this token',
  running: 'not replaced: the message is in flight',
  changed: 'not replaced: the message has changed',
} as const

export const replace = defineVerb({
  options: {
    delayMs: withoutDefault(
      duration({
        flag: 'delay',
        default: 0,
        min: 0,
        doc: "delay before the new message is delivered, or 0 for at once; by default the earlier message's due time is kept",
      }),
    ),
    key: optionalText({
      flag: 'key',
      doc: "ordering key; by default the earlier message's, which it must be in a replicated topic",
    }),
    token: optionalText({
      flag: 'token',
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
    "The topic needs `track_ids`. The new message keeps the earlier one's key, due time, headers and job options, and goes behind the messages that are already waiting. If the earlier one is in flight, the new one is delivered when that delivery has ended.",
    'The command reads the earlier message, so it needs the permission to subscribe too. It refuses a pending parent or child. `POST /message/replace` reads nothing and keeps nothing.',
  ],
  run(call) {
    const { topic, id, message } = call.args
    const { delayMs, key, token, afterRun } = call.options
    const options = { delayMs, afterRun, key, token }
    return changeOnCluster(call, {
      change: (admin) => replacing(admin, { topic, publishId: id, body: message }, options),
      lines: ({ nodes }) => nodes.map(({ node, result }) => `${node}: ${RESULTS[result]}`),
      succeeds: ({ result }) => result.result !== 'running',
    })
  },
})
