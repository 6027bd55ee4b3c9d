import { parseChannelName, parseTopicName } from '@tsq/protocol'
import { addressList, defineOptions, integer, type OptionsOf, text, textList } from '@tsq/daemon'

import { clientOptions } from '../common/client-options.ts'
import { addressProblem, sourceOptions } from '../common/sources.ts'
import { KEY_SOURCE } from './key.ts'

const DESTINATION = 'Destination'
const FILTER = 'Filter'

export const nsqToNsqOptions = defineOptions({
  topics: textList({ flag: 'topic', doc: 'topic to consume' }),
  channel: text({ flag: 'channel', default: 'nsq_to_nsq', doc: 'channel to consume' }),
  ...sourceOptions('maximum number of messages in flight per topic'),
  destinationTopic: text({
    flag: 'destination-topic',
    default: '',
    group: DESTINATION,
    doc: 'topic to publish to; by default the name of the source topic',
  }),
  destinations: addressList({
    flag: 'destination-nsqd-tcp-address',
    group: DESTINATION,
    doc: 'nsqd to publish to, host:port',
  }),
  mode: text({
    flag: 'mode',
    default: 'hostpool',
    group: DESTINATION,
    doc: 'how to choose among several destinations for a message without a key: hostpool, round-robin or epsilon-greedy',
  }),
  key: text({
    flag: 'key',
    default: '',
    group: DESTINATION,
    doc: 'location of the key in a message body, such as json:/customer/id; messages with the same key go to the same destination. A key header takes precedence',
    check: (source) =>
      source === '' || KEY_SOURCE.test(source)
        ? undefined
        : 'must be json:/path, such as json:/customer/id',
  }),
  retries: integer({
    flag: 'retries',
    default: 0,
    min: 0,
    max: 1_000,
    group: DESTINATION,
    doc: 'number of retries before a failed message is requeued, with exponential backoff from 250ms to 10s',
  }),
  producerOpt: clientOptions({
    flag: 'producer-opt',
    group: DESTINATION,
    doc: 'producer option as key,value; see the list of client options',
  }),
  statusEvery: integer({
    flag: 'status-every',
    default: 250,
    min: 0,
    max: 10_000_000,
    doc: 'number of publishes between latency reports; 0 to disable',
  }),
  requireField: text({
    flag: 'require-json-field',
    default: '',
    group: FILTER,
    doc: 'forward only JSON objects that have this field',
  }),
  requireValue: text({
    flag: 'require-json-value',
    default: '',
    group: FILTER,
    doc: 'forward only messages whose --require-json-field equals this string or number',
  }),
  whitelist: textList({
    flag: 'whitelist-json-field',
    group: FILTER,
    doc: 'JSON field to keep; all other fields are removed',
  }),
})

export type NsqToNsqOptions = OptionsOf<typeof nsqToNsqOptions>

/** The first problem with the options, in NSQ's words and order. */
export function nsqToNsqProblem(values: NsqToNsqOptions): string | undefined {
  const { topics, channel, destinationTopic, destinations } = values
  if (topics.length === 0 || channel === '') return '--topic and --channel are required'
  if (topics.some(isInvalidTopic)) return '--topic is invalid'
  if (destinationTopic !== '' && isInvalidTopic(destinationTopic))
    return '--destination-topic is invalid'
  if (parseChannelName(channel) === undefined) return '--channel is invalid'
  const address = addressProblem(values.nsqdTcpAddresses, values.lookupdHttpAddresses)
  if (address !== undefined) return address
  if (destinations.length === 0) return '--destination-nsqd-tcp-address required'
  return undefined
}

function isInvalidTopic(name: string): boolean {
  return parseTopicName(name) === undefined
}
