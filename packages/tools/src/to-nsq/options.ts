import {
  addressList,
  boolean,
  connectionOption,
  defineOptions,
  integer,
  type OptionsOf,
  text,
} from '@tsq/daemon'
import { parseTopicName } from '@tsq/protocol'

import { clientOptions } from '../common/client-options.ts'

const DESTINATION = 'Destination'
const INPUT = 'Input'

/** Every flag of to_nsq. */
export const toNsqOptions = defineOptions({
  topic: text({ flag: 'topic', default: '', group: DESTINATION, doc: 'topic to publish to' }),
  nsqdTcpAddresses: addressList({
    flag: 'nsqd-tcp-address',
    group: DESTINATION,
    doc: 'nsqd to publish to, host:port; every record goes to each of them',
  }),
  producerOpt: clientOptions({
    flag: 'producer-opt',
    group: DESTINATION,
    doc: 'producer option as key,value; see the list of client options',
  }),
  connectionFile: connectionOption({
    group: DESTINATION,
    uses: [
      {
        addresses: ['nsqd-tcp-address'],
        byDefault: ({ nsqdTcp }) => nsqdTcp,
        logins: ['producer-opt'],
      },
    ],
  }),
  delimiter: text({
    flag: 'delimiter',
    default: '\n',
    group: INPUT,
    doc: "single byte that separates records; for a tab, write $'\\t' in the shell",
  }),
  isBinary: boolean({
    flag: 'binary',
    default: false,
    group: INPUT,
    doc: 'publish the input even if it is marked as UTF-16, which filters and handlers cannot read',
  }),
  rate: integer({
    flag: 'rate',
    default: 0,
    group: INPUT,
    doc: 'maximum number of records per second; 0 for unlimited',
  }),
})

export type ToNsqOptions = OptionsOf<typeof toNsqOptions>

/** The first problem with the options, in NSQ's order. */
export function toNsqProblem(options: ToNsqOptions): string | undefined {
  if (options.topic === '') return '--topic required'
  if (Buffer.byteLength(options.delimiter) !== 1) return '--delimiter must be a single byte'
  if (options.nsqdTcpAddresses.length === 0) return '--nsqd-tcp-address required'
  // nsqd reads a name only up to its first space: `a b` would be published to `a`.
  return parseTopicName(options.topic) === undefined ? '--topic is invalid' : undefined
}
