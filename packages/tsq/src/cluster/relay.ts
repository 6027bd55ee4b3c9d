// The outbox relay of a cluster. Every machine runs one once the user has named a database.

import { parseToml, readNamedTextFile, resolveOptions } from '@tsq/daemon'

import { relayOptions, relayRules } from '../outbox/options.ts'
import type { ClusterFolder } from './folder.ts'

export const RELAY_FILE = 'outbox-relay.cfg'

const TEMPLATE = `# Options of "tsq outbox relay", for jobs and messages that applications add in a PostgreSQL transaction.
# Once postgres_url is set, every machine runs a relay. One is active, and the others stand by.

# postgres_url = "postgres://relay:password@db/shop"
# table = "tsq_outbox"
`

/** The generated configuration sets these, or relies on their absence. */
const FIXED = /^(?:connection_file|http_address|(?:nsqd|lookupd)_\w+)$/

/**
 * The user's options for the relay; undefined while the file has none.
 *
 * @throws for options that the relay would refuse or ignore.
 */
export function readRelayOptions(folder: ClusterFolder): string | undefined {
  folder.createOnce(RELAY_FILE, () => TEMPLATE)
  const file = folder.at(RELAY_FILE)
  const text = readNamedTextFile(file)
  if (!/^\s*[^#\s]/m.test(text)) return undefined
  const input = { program: 'outbox relay', argv: [`--config=${file}`], env: {}, rules: relayRules }
  const read = resolveOptions(relayOptions, input)
  if (read.kind === 'error') throw new Error(`${file}: ${read.message}`)
  if (read.kind === 'options' && read.warnings.length > 0) throw new Error(read.warnings.join('; '))
  const taken = Object.keys(parseToml(text)).filter((key) => FIXED.test(key.replaceAll('-', '_')))
  if (taken.length > 0)
    throw new Error(`${file}: remove ${taken.join(', ')}, which "tsq cluster" sets`)
  return text
}
