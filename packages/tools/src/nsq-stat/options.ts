import { nsqdSecretOption } from '@tsq/admin'
import {
  addressList,
  boolean,
  connectionOption,
  custom,
  defineOptions,
  duration,
  nsqdCaOption,
  type OptionsOf,
  OptionValueError,
  text,
} from '@tsq/daemon'

import { addressProblem } from '../common/sources.ts'

const MAX_ROWS = 0x7fff_ffff

export const nsqStatOptions = defineOptions({
  topic: text({ flag: 'topic', default: '', doc: 'topic to monitor' }),
  channel: text({ flag: 'channel', default: '', doc: 'channel to monitor' }),
  nsqdHttpAddresses: addressList({
    flag: 'nsqd-http-address',
    doc: 'HTTP address of an nsqd, host:port',
  }),
  lookupdHttpAddresses: addressList({
    flag: 'lookupd-http-address',
    doc: 'HTTP address of an nsqlookupd to discover nsqd nodes from, host:port',
  }),
  nsqdSecretFile: nsqdSecretOption(),
  nsqdCaFile: nsqdCaOption(),
  connectionFile: connectionOption({
    uses: [
      {
        addresses: ['lookupd-http-address', 'nsqd-http-address'],
        byDefault: ({ lookupds }) => lookupds,
        logins: ['nsqd-secret-file', 'nsqd-tls-root-ca-file'],
      },
    ],
  }),
  intervalMs: duration({ flag: 'interval', default: 2_000, doc: 'polling interval' }),
  count: custom<number | undefined>({
    flag: 'count',
    default: undefined,
    typeName: 'int',
    doc: 'exit after this many rows; unlimited by default',
    parse: parseCount,
    format: (count) => (count === undefined ? '' : String(count)),
    accepts: (value): value is number | undefined =>
      value === undefined || typeof value === 'number',
  }),
  isJson: boolean({
    flag: 'json',
    default: false,
    doc: 'print each row as a line of JSON, including per-node statistics',
  }),
  connectTimeoutMs: duration({
    flag: 'http-client-connect-timeout',
    default: 2_000,
    doc: 'HTTP connection timeout',
  }),
  requestTimeoutMs: duration({
    flag: 'http-client-request-timeout',
    default: 5_000,
    doc: 'HTTP request timeout',
  }),
})

export type NsqStatOptions = OptionsOf<typeof nsqStatOptions>

/** The first problem with the options, in NSQ's words and order. */
export function nsqStatProblem(values: NsqStatOptions): string | undefined {
  const { nsqdHttpAddresses, lookupdHttpAddresses, count } = values
  if (values.topic === '' || values.channel === '') return '--topic and --channel are required'
  if (values.intervalMs <= 0) return '--interval should be positive'
  if (values.connectTimeoutMs <= 0) return '--http-client-connect-timeout should be positive'
  if (values.requestTimeoutMs <= 0) return '--http-client-request-timeout should be positive'
  if (count !== undefined && count <= 0) return '--count should be positive'
  return addressProblem(nsqdHttpAddresses, lookupdHttpAddresses, '--nsqd-http-address')
}

/** Decimal only. */
function parseCount(given: string): number {
  if (!/^[+-]?\d+$/.test(given)) throw new OptionValueError('parse error')
  const count = Number(given)
  if (Math.abs(count) > MAX_ROWS) throw new OptionValueError('value out of range')
  return count
}
