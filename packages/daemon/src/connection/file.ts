// A connection file: the addresses of one cluster, and the credentials of one of its users.

import path from 'node:path'

import { type AddressUse, LOOKUPD_HTTP, NSQD_TCP, readAddress } from '@tsq/protocol/values'

import { addressList } from '../options/addresses.ts'
import { ConfigError, readConfigFile } from '../options/config-file.ts'
import { text } from '../options/kinds.ts'
import type { Option } from '../options/option.ts'
import { type OptionsOf, withDefaults } from '../options/table.ts'

/** An invalid address is left to the option that it fills, since a command uses only some of them. */
const list = (flag: string, use?: AddressUse): Option<readonly string[]> =>
  addressList({
    flag,
    doc: '',
    use: (written) => ({ address: use ? readAddress(written, use).address : written }),
  })
const word = (flag: string): Option<string> => text({ flag, default: '', doc: '' })

const FILES = {
  secretFile: word('nsqd-secret-file'),
  caFile: word('tls-root-ca-file'),
  natsCertFile: word('replicate-tls-cert'),
  natsKeyFile: word('replicate-tls-key'),
}

const KEYS = {
  lookupds: list('lookupd-http-addresses', LOOKUPD_HTTP),
  nsqdTcp: list('nsqd-tcp-addresses', NSQD_TCP),
  others: list('other-addresses'),
  nats: list('replicate-to'),
  clusterName: word('cluster-name'),
  ...FILES,
}

export type Connection = OptionsOf<typeof KEYS>

/** The files that it names are relative to it, and are returned as absolute paths. @throws {ConfigError} */
export function readConnectionFile(file: string): Connection {
  const { values, ignored, warnings } = readConfigFile(KEYS, file)
  // A key that is skipped could send a command to another cluster, or a secret without TLS.
  const [problem] = [...ignored.map(({ warning }) => warning), ...warnings]
  if (problem !== undefined) throw new ConfigError(problem.replace(/(?:; it)? is ignored/, ''))
  for (const name of Object.keys(FILES)) {
    if (values[name]) values[name] = path.resolve(path.dirname(file), values[name] as string)
  }
  const connection = withDefaults(KEYS, values)
  for (const name of ['lookupds', 'nsqdTcp'] as const) {
    if (connection[name].length === 0 || connection[name].some((one) => one.trim() === ''))
      throw new ConfigError(`${file}: ${KEYS[name].key} is missing or empty`)
  }
  return connection
}

/** Whether the file has this address, with any scheme or path. */
export function listsAddress(connection: Connection, address: string): boolean {
  const { lookupds, nsqdTcp, others, nats } = connection
  return [lookupds, nsqdTcp, others, nats].flat().map(hostPortOf).includes(hostPortOf(address))
}

function hostPortOf(address: string): string {
  return address
    .replace(/^\w+:\/\//, '')
    .replace(/\/.*/, '')
    .replace(/:80$/, '')
    .toLowerCase()
}
