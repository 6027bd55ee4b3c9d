import { isIP } from 'node:net'

import {
  addressList,
  listenAddress,
  parseListenAddress,
  readSecretFile,
  StartupError,
  text,
} from '@tsq/daemon'
import { readAddress, type ReadAddress } from '@tsq/protocol/values'

const GROUP = 'Gossip'
const KEY_BYTES = [16, 24, 32]
const MAX_LABEL_BYTES = 255

/** The gossip options of nsqd and nsqlookupd. */
export const gossipOptions = {
  gossipAddress: listenAddress({
    flag: 'gossip-address',
    default: '',
    group: GROUP,
    check: (address) =>
      address === '' || bindOf(address) !== undefined
        ? undefined
        : `must be an IP address and a port, such as 10.0.0.5:7946, not ${JSON.stringify(address)}`,
    doc: 'IP address and port to listen on for gossip, over UDP and TCP; empty to disable',
  }),
  gossipJoin: addressList({
    flag: 'gossip-join',
    use: readJoinTarget,
    doc: 'comma-separated gossip addresses (host:port) of nodes to join. One reachable node is enough; every address of a host name is tried',
    group: GROUP,
  }),
  gossipKeyFile: text({
    flag: 'gossip-key-file',
    restricts: true,
    default: '',
    group: GROUP,
    doc: 'file of gossip encryption keys, one per line: 16, 24 or 32 bytes in base64. The first encrypts, all decrypt. Reloaded when it changes. Required with logins or verified client certificates',
  }),
  gossipLabel: text({
    flag: 'gossip-label',
    default: '',
    group: GROUP,
    check: (label) =>
      Buffer.byteLength(label) <= MAX_LABEL_BYTES
        ? undefined
        : `must have at most ${MAX_LABEL_BYTES} bytes`,
    doc: 'cluster label; gossip from nodes with a different label is ignored',
  }),
}

export interface GossipOptions {
  readonly gossipAddress: string
  readonly gossipJoin: readonly string[]
  readonly gossipKeyFile: string
  readonly gossipLabel: string
}

const NEEDS_KEY =
  'with logins or client certificates, --gossip-address needs --gossip-key-file: without a key, anyone who reaches the gossip port can pose as a node, ' +
  'and receive the messages and secrets of clients. Create a key with "openssl rand -base64 32", and give it to every node'

/**
 * Rules across these options; each problem is a sentence.
 *
 * @param restrictsAccess whether the daemon admits only some clients. Gossip must then admit only some nodes.
 */
export function gossipRules(options: GossipOptions, restrictsAccess: boolean): string[] {
  if (options.gossipAddress !== '')
    return restrictsAccess && options.gossipKeyFile === '' ? [NEEDS_KEY] : []
  const given = [
    ['--gossip-join', options.gossipJoin.join()],
    ['--gossip-key-file', options.gossipKeyFile],
    ['--gossip-label', options.gossipLabel],
  ].filter(([, value]) => value !== '')
  return given.map(([flag]) => `${flag} needs --gossip-address`)
}

/** An empty item is skipped, so that a template can leave the first node without others. */
function readJoinTarget(written: string): ReadAddress {
  if (targetsIn([written]).length === 0) return { address: written }
  return readAddress(written, { protocol: 'tcp', usualPort: 7946 })
}

/** Splits the comma-separated values of `--gossip-join`. */
export function targetsIn(list: readonly string[]): string[] {
  const targets = list.flatMap((some) => some.split(',')).map((target) => target.trim())
  return targets.filter((target) => target !== '')
}

/** Parses the bind address; undefined unless it is an IP address and a port. `:7946` means all interfaces. */
export function bindOf(
  hostAndPort: string,
): { readonly address: string; readonly port: number } | undefined {
  try {
    const address = parseListenAddress(hostAndPort)
    if (address.kind !== 'tcp' || hostAndPort.endsWith(':')) return undefined
    const host = address.host === '' ? '0.0.0.0' : address.host
    return isIP(host) === 0 ? undefined : { address: host, port: address.port }
  } catch {
    return undefined
  }
}

function refuse(why: string, cause?: unknown): never {
  throw new StartupError(`--gossip-key-file: ${why}`, { cause })
}

/**
 * @param file empty for none.
 * @throws {StartupError} that gives the line number but does not quote the line.
 */
export function readKeys(file: string): Buffer[] {
  if (file === '') return []
  let lines: string[]
  try {
    lines = readSecretFile(file).split('\n')
  } catch (error) {
    return refuse((error as Error).message, error)
  }
  const keys = lines.flatMap((line, i) => {
    const word = line.trim()
    if (word === '') return []
    const key = Buffer.from(word, 'base64')
    const isValid = /^[\w+/-]+={0,2}$/.test(word) && KEY_BYTES.includes(key.length)
    return isValid ? [key] : refuse(`line ${i + 1} is not a key of 16, 24 or 32 bytes in base64`)
  })
  return keys.length > 0
    ? keys
    : refuse('no key found; generate one with "openssl rand -base64 32"')
}
