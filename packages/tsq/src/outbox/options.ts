import { nsqdSecretOption } from '@tsq/admin'
import {
  addressList,
  connectionOption,
  defineOptions,
  duration,
  listenAddress,
  logOptions,
  type OptionsOf,
  size,
} from '@tsq/daemon'
import { clientOptions } from '@tsq/tools'

import { tableOptions } from './table-options.ts'

const group = 'nsqd'

export const relayOptions = defineOptions({
  ...tableOptions,
  pollIntervalMs: duration({
    flag: 'poll-interval',
    default: 100,
    doc: 'how often to look for new rows while the outbox is empty',
    check: (ms) => (ms >= 1 && ms <= 60_000 ? undefined : 'must be between 1ms and 1m'),
  }),
  httpAddress: listenAddress({
    flag: 'http-address',
    default: '',
    doc: 'host:port on which to serve /live, /ready and /metrics; off if empty',
  }),
  nsqdTcpAddresses: addressList({
    flag: 'nsqd-tcp-address',
    group,
    doc: 'host:port of an nsqd to publish to; 127.0.0.1:4150 if no address is given',
  }),
  lookupdHttpAddresses: addressList({
    flag: 'lookupd-http-address',
    group,
    doc: 'host:port of an nsqlookupd, or of an nsqd that gossips; rows go to the nodes that it lists',
  }),
  nsqdHttpAddresses: addressList({
    flag: 'nsqd-http-address',
    group,
    doc: 'HTTP address of each --nsqd-tcp-address, to check that topics deduplicate',
  }),
  nsqdSecretFile: nsqdSecretOption({ group }),
  connectionFile: connectionOption({
    group,
    uses: [
      {
        addresses: ['lookupd-http-address', 'nsqd-tcp-address', 'nsqd-http-address'],
        byDefault: ({ lookupds }) => lookupds,
        logins: ['nsqd-secret-file', 'producer-opt'],
      },
    ],
  }),
  maxMessageBytes: size({
    flag: 'max-msg-size',
    default: 1_048_576,
    min: 1,
    max: 128 * 2 ** 20,
    group,
    doc: "maximum size of a row's message, including headers; larger rows are set aside. It should equal nsqd's --max-msg-size",
  }),
  producerOpt: clientOptions({
    flag: 'producer-opt',
    group,
    doc: 'connection option as key,value, as for to_nsq: tls_v1,true',
  }),
  ...logOptions('outbox'),
})

export type RelayOptions = OptionsOf<typeof relayOptions>

export function relayRules(options: RelayOptions): string[] {
  const problems = options.postgresUrl === '' ? ['--postgres-url is required'] : []
  const { nsqdHttpAddresses, nsqdTcpAddresses, lookupdHttpAddresses } = options
  if (nsqdHttpAddresses.length > 0 && nsqdTcpAddresses.length + lookupdHttpAddresses.length === 0)
    problems.push('--nsqd-http-address needs --nsqd-tcp-address')
  return problems
}

export interface Cluster {
  readonly nsqd: readonly string[]
  readonly nsqdHttp: readonly string[]
  readonly lookupd: readonly string[]
  readonly secretFile: string
}

export function clusterOf(options: RelayOptions): Cluster {
  const { nsqdTcpAddresses: nsqd, lookupdHttpAddresses: lookupd } = options
  const given = {
    nsqd,
    lookupd,
    nsqdHttp: options.nsqdHttpAddresses,
    secretFile: options.nsqdSecretFile,
  }
  if (nsqd.length + lookupd.length > 0) return given
  return { ...given, nsqd: ['127.0.0.1:4150'], nsqdHttp: ['127.0.0.1:4151'] }
}
