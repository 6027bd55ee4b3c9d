import { nsqdSecretOption } from '@tsq/admin'
import { boolean, defineOptions, integer, type OptionsOf, text, textList } from '@tsq/daemon'

import { addressProblem, sourceOptions } from '../common/sources.ts'

export const nsqTailOptions = defineOptions({
  topics: textList({ flag: 'topic', doc: 'topic to print' }),
  channel: text({
    flag: 'channel',
    default: '',
    doc: 'channel to consume; by default an ephemeral one such as tail123456#ephemeral',
  }),
  count: integer({
    flag: 'n',
    default: 0,
    min: 0,
    doc: 'exit after this many messages from one topic; 0 for unlimited',
  }),
  isTopicShown: boolean({
    flag: 'print-topic',
    default: false,
    doc: 'prefix each line with the topic name',
  }),
  isPretty: boolean({
    flag: 'pretty-json',
    default: false,
    doc: 'indent JSON messages and colour them on a terminal; numbers and strings are printed unchanged',
  }),
  isJson: boolean({
    flag: 'json',
    default: false,
    doc: 'print one JSON object per message: topic, node, id, timestampNs, attempts, headers, and body (bodyBase64 if it is not UTF-8)',
  }),
  nsqdSecretFile: nsqdSecretOption(),
  ...sourceOptions('maximum number of messages in flight per topic; never more than -n'),
})

export type NsqTailOptions = OptionsOf<typeof nsqTailOptions>

/** The first problem with the options, in NSQ's words and order. */
export function nsqTailProblem(values: NsqTailOptions): string | undefined {
  const address = addressProblem(values.nsqdTcpAddresses, values.lookupdHttpAddresses)
  if (address !== undefined) return address
  return values.topics.length === 0 ? '--topic required' : formatProblem(values)
}

export function formatProblem({
  isJson,
  isPretty,
  isTopicShown,
}: NsqTailOptions): string | undefined {
  const isMixed = isJson && (isPretty || isTopicShown)
  return isMixed ? '--json cannot be combined with --pretty-json or --print-topic' : undefined
}
