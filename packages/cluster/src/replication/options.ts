import {
  boolean,
  duration,
  maskSecrets,
  type Option,
  type OptionsOf,
  size,
  text,
} from '@tsq/daemon'
import { isEphemeralName, isRecordTopic } from '@tsq/protocol'

const GROUP = 'Replication'
const PATTERN = /^[.a-zA-Z0-9_*-]+$/
/** Every stream has a replica on this many servers. */
const MIN_SERVERS = 3
const MIN_STREAM_BYTES = 16 * 1024 * 1024
const SERVER = /^(?:nats|tls):\/\/[^\s,/]+$/
const PAIRS = [
  ['--replicate-user', '--replicate-password-file'],
  ['--replicate-tls-cert', '--replicate-tls-key'],
] as const
const LOGINS = new Set([
  '--replicate-credentials',
  '--replicate-user',
  '--replicate-token-file',
  '--replicate-nkey-file',
])

/** A comma-separated list, kept as text. A repeated flag adds to it, and an empty one clears it. */
function commaList(spec: Parameters<typeof text>[0]): Option<string> {
  const base = text(spec)
  return {
    ...base,
    append: (earlier, later) => (earlier === '' || later === '' ? later : `${earlier},${later}`),
    fromConfig: (value) =>
      [value]
        .flat()
        .map((item) => base.fromConfig(item))
        .join(','),
  }
}

function file(flag: string, doc: string): Option<string> {
  return text({ flag, default: '', group: GROUP, doc })
}

/** The options for replicating topics to a NATS JetStream cluster. */
export const replicationOptions = {
  replicateTo: commaList({
    flag: 'replicate-to',
    default: '',
    group: GROUP,
    check: (servers) => {
      const bad = listOf(servers).find((server) => !SERVER.test(server))
      if (bad === undefined) return undefined
      // One item may be part of a password that has a comma.
      const shown = servers.includes('@')
        ? `${JSON.stringify(maskSecrets(servers))} (percent-encode special characters in a password)`
        : JSON.stringify(bad)
      return `must be like nats://a:4222,nats://b:4222, not ${shown}`
    },
    doc: 'comma-separated NATS servers whose JetStream cluster replicates the topics, so that they survive the loss of this machine; empty for no replication',
  }),
  replicateCredentials: text({
    flag: 'replicate-credentials',
    default: '',
    group: GROUP,
    doc: 'file with the credentials for NATS (.creds)',
  }),
  replicateUser: text({
    flag: 'replicate-user',
    default: '',
    group: GROUP,
    doc: 'NATS user name, for --replicate-password-file',
  }),
  replicatePasswordFile: file(
    'replicate-password-file',
    'file with the password of --replicate-user',
  ),
  replicateTokenFile: file('replicate-token-file', 'file with a NATS token'),
  replicateNkeyFile: file('replicate-nkey-file', "file with the seed of a NATS user's nkey"),
  replicateTlsRootCaFile: file(
    'replicate-tls-root-ca-file',
    'PEM file of CA certificates for verifying NATS; empty to use --tls-root-ca-file',
  ),
  replicateTlsCert: file(
    'replicate-tls-cert',
    'PEM file of the client certificate presented to NATS',
  ),
  replicateTlsKey: file(
    'replicate-tls-key',
    'PEM file of the private key for --replicate-tls-cert',
  ),
  replicateTlsFirst: boolean({
    flag: 'replicate-tls-first',
    default: false,
    group: GROUP,
    doc: 'start TLS before the NATS protocol, for servers with handshake_first',
  }),
  replicateDomain: text({
    flag: 'replicate-domain',
    default: '',
    group: GROUP,
    check: (domain) =>
      /^[^\s.*>]*$/.test(domain) ? undefined : 'must not contain spaces, ".", "*" or ">"',
    doc: 'JetStream domain to use, for example from a leaf node; empty for the domain of the connected server',
  }),
  replicateMaxBytes: size({
    flag: 'replicate-max-bytes',
    default: 0,
    min: 0,
    group: GROUP,
    check: (bytes) =>
      bytes === 0 || bytes >= MIN_STREAM_BYTES ? undefined : 'must be at least 16MiB, or 0',
    doc: "max_bytes of each shard's stream, for NATS accounts that require a limit; 0 for unlimited",
  }),
  replicateStandby: boolean({
    flag: 'replicate-standby',
    default: false,
    group: GROUP,
    doc: 'keep a current copy of shards that other nsqd lead, so that taking one over is fast whatever its backlog; costs disk space and reads from NATS',
  }),
  replicateMonitor: commaList({
    flag: 'replicate-monitor',
    default: '',
    group: GROUP,
    doc: 'comma-separated monitoring addresses of all NATS servers, such as a:8222,b:8222,c:8222. nsqd replicates only once it has seen there that they sync before they acknowledge',
  }),
  replicateAssumeSynced: boolean({
    flag: 'replicate-assume-synced',
    default: false,
    group: GROUP,
    doc: 'vouch that every NATS server has sync_interval: always, where --replicate-monitor cannot name them all. If one does not, a power cut can lose acknowledged messages',
  }),
  clusterName: text({
    flag: 'cluster-name',
    default: '',
    group: GROUP,
    check: (name) =>
      /^[\w-]{0,64}$/.test(name) ? undefined : 'must be at most 64 letters, digits, "-" or "_"',
    doc: 'name that separates clusters sharing a NATS account',
  }),
  replicatedTopics: commaList({
    flag: 'replicated-topics',
    default: '*',
    group: GROUP,
    check: (patterns) => {
      const bad = listOf(patterns).find((pattern) => !PATTERN.test(pattern))
      return bad === undefined ? undefined : `has an invalid topic pattern: ${JSON.stringify(bad)}`
    },
    doc: 'comma-separated topics to replicate; * matches any characters. Topics with durability=replicated always are, and by default so are jobs and events. A replicated topic stays so until it is deleted',
  }),
  directForwarding: boolean({
    flag: 'direct-forwarding',
    default: true,
    group: GROUP,
    doc: 'forward publishes to replicated topics over encrypted connections to the TCP ports of other nsqd, where those can be reached; false sends them all through NATS',
  }),
  quorumTimeoutMs: duration({
    flag: 'quorum-timeout',
    default: 15_000,
    min: 10_000,
    group: GROUP,
    doc: 'how long a publish waits for the NATS servers before it is refused; NATS can take up to 8 s to elect a leader',
  }),
}

export interface ReplicationOptions {
  readonly replicateTo: string
  readonly replicateCredentials: string
  readonly replicateMonitor: string
  readonly replicateStandby?: boolean
  readonly replicatedTopics: string
  readonly quorumTimeoutMs: number
}

/** Splits a comma-separated list. */
export function listOf(list: string): string[] {
  return list
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '')
}

/** Returns the filter for `--replicated-topics`. Dead letters and records always match, and the broker exempts those of local topics. */
export function topicFilter(patterns: string): (name: string) => boolean {
  const alternatives = listOf(patterns).map((pattern) =>
    pattern
      .split('*')
      .map((part) => part.replaceAll('.', '\\.'))
      .join('.*'),
  )
  const filter = new RegExp(`^(?:${alternatives.join('|')}|.*\\.dead)$`)
  return (name) => !isEphemeralName(name) && (filter.test(name) || isRecordTopic(name))
}

/** Rules across these options; each problem is a sentence. */
export function replicationRules(options: OptionsOf<typeof replicationOptions>): string[] {
  const given = Object.entries(replicationOptions)
    .filter(([name, option]) => options[name as keyof typeof options] !== option.default)
    .map(([, { flag }]) => `--${flag}`)
  if (options.replicateTo === '') {
    const idle = given.filter((flag) => flag.startsWith('--replicate-'))
    return idle.map((flag) => `${flag} needs --replicate-to`)
  }
  const problems = PAIRS.filter(
    ([one, other]) => given.includes(one) !== given.includes(other),
  ).map((pair) => `${pair.join(' and ')} must be given together`)
  const logins = given.filter((flag) => LOGINS.has(flag))
  if (options.replicateTo.includes('@')) logins.push('a login in --replicate-to')
  if (logins.length > 1)
    problems.push(`only one NATS login can be used, not ${logins.join(' and ')}`)
  return problems
}

/** Why a node with these options could never learn that NATS syncs; undefined if it can, or need not. */
export function whySyncingIsUnknown(
  options: OptionsOf<typeof replicationOptions>,
): string | undefined {
  if (options.replicateTo === '' || options.replicateAssumeSynced) return undefined
  if (new Set(listOf(options.replicateMonitor)).size >= MIN_SERVERS) return undefined
  return (
    '--replicate-to needs NATS servers that sync before they acknowledge, and by default NATS does not. ' +
    'Set "sync_interval: always" in the jetstream block of each server, and name the monitoring ports of all of them, ' +
    'as in --replicate-monitor=a:8222,b:8222,c:8222. If nsqd cannot reach them all, vouch for that setting with --replicate-assume-synced'
  )
}
