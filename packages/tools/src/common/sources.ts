// The source flags, shared by every consuming tool.

import { addressList, connectionOption, integer } from '@tsq/daemon'
import type { OptionsOf } from '@tsq/daemon'

import { clientOptions } from './client-options.ts'
import { sinceOption } from './since.ts'

const GROUP = 'Source'

/** The flags of a tool that consumes; spread them into its table. */
export function sourceOptions(maxInFlightDoc = 'maximum number of messages in flight') {
  return {
    nsqdTcpAddresses: addressList({
      flag: 'nsqd-tcp-address',
      group: GROUP,
      doc: 'nsqd to consume from, host:port',
    }),
    lookupdHttpAddresses: addressList({
      flag: 'lookupd-http-address',
      group: GROUP,
      doc: 'nsqlookupd to discover nsqd nodes from, host:port or URL',
    }),
    maxInFlight: integer({
      flag: 'max-in-flight',
      default: 200,
      group: GROUP,
      doc: maxInFlightDoc,
    }),
    since: sinceOption(GROUP),
    consumerOpt: clientOptions({
      flag: 'consumer-opt',
      group: GROUP,
      doc: 'consumer option as key,value; see the list of client options',
    }),
    connectionFile: connectionOption({
      group: GROUP,
      uses: [
        {
          addresses: ['lookupd-http-address', 'nsqd-tcp-address'],
          byDefault: ({ lookupds }) => lookupds,
          logins: ['nsqd-secret-file', 'consumer-opt'],
        },
        { addresses: ['destination-nsqd-tcp-address'], logins: ['producer-opt'] },
      ],
    }),
  }
}

/** The type of {@link sourceOptions}, and of its values. */
type SourceTable = ReturnType<typeof sourceOptions>
export type SourceOptions = OptionsOf<SourceTable>

/** Checks that one of the two kinds of addresses is given, and not both. */
export function addressProblem(
  direct: readonly string[],
  lookupds: readonly string[],
  directFlag = '--nsqd-tcp-address',
): string | undefined {
  if (direct.length === 0 && lookupds.length === 0) {
    return `${directFlag} or --lookupd-http-address required`
  }
  if (direct.length > 0 && lookupds.length > 0) {
    return `use ${directFlag} or --lookupd-http-address not both`
  }
  return undefined
}
