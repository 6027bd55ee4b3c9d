import type { SecureContextOptions } from 'node:tls'

import { addressList, boolean, loadClientTls, text, textList } from '@tsq/daemon'

import { hostChannelsProblem } from './host-channels.ts'

const DISCOVERY = 'Discovery'

/** The options for connecting to nsqlookupd. */
export const lookupOptions = {
  nsqlookupdTcpAddresses: addressList({
    flag: 'lookupd-tcp-address',
    key: 'nsqlookupd_tcp_addresses',
    group: DISCOVERY,
    doc: 'nsqlookupd to register with, as host:port; every address that the host name resolves to is used',
  }),
  hostChannels: textList({
    flag: 'host-channel',
    key: 'host_channels',
    group: DISCOVERY,
    doc: "a local topic's channel that belongs to one host, as topic/channel@host with that node's broadcast address. Repeat it for each host that has the channel, and give all nodes the same list. The other nodes then do not take the channel from discovery",
    check: hostChannelsProblem,
  }),
  lookupdTls: boolean({
    flag: 'lookupd-tls',
    default: false,
    group: DISCOVERY,
    doc: 'connect to nsqlookupd with TLS, and query it over HTTPS if it offers that',
  }),
  lookupdTlsRootCaFile: text({
    flag: 'lookupd-tls-root-ca-file',
    default: '',
    group: DISCOVERY,
    doc: 'PEM file of CA certificates for verifying nsqlookupd; empty for the system trust store',
  }),
  lookupdTlsCert: text({
    flag: 'lookupd-tls-cert',
    default: '',
    group: DISCOVERY,
    doc: 'PEM file of the client certificate presented to nsqlookupd',
  }),
  lookupdTlsKey: text({
    flag: 'lookupd-tls-key',
    default: '',
    group: DISCOVERY,
    doc: 'PEM file of the private key for --lookupd-tls-cert',
  }),
}

interface LookupTlsOptions {
  readonly lookupdTls: boolean
  readonly lookupdTlsRootCaFile: string
  readonly lookupdTlsCert: string
  readonly lookupdTlsKey: string
}

/** Validates combinations of these options. Returns one message per problem. */
export function lookupRules(options: LookupTlsOptions): string[] {
  const { lookupdTls, lookupdTlsRootCaFile, lookupdTlsCert, lookupdTlsKey } = options
  const problems: string[] = []
  const hasFiles = [lookupdTlsRootCaFile, lookupdTlsCert, lookupdTlsKey].some((file) => file !== '')
  if (!lookupdTls && hasFiles)
    problems.push('--lookupd-tls-… files are given without --lookupd-tls')
  if ((lookupdTlsCert === '') !== (lookupdTlsKey === '')) {
    problems.push('--lookupd-tls-cert and --lookupd-tls-key must be given together')
  }
  return problems
}

/**
 * Loads the certificates for connections to nsqlookupd. Undefined if these are without TLS.
 *
 * @throws {StartupError} if a file can't be read or is invalid.
 */
export function loadLookupTls(options: LookupTlsOptions): SecureContextOptions | undefined {
  if (!options.lookupdTls) return undefined
  return loadClientTls({
    rootCa: { flag: 'lookupd-tls-root-ca-file', file: options.lookupdTlsRootCaFile },
    cert: { flag: 'lookupd-tls-cert', file: options.lookupdTlsCert },
    key: { flag: 'lookupd-tls-key', file: options.lookupdTlsKey },
  })
}
