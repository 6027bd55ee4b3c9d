// Finds out how the nsqd on a machine runs, and what it holds. It changes nothing.

import { once } from 'node:events'
import path from 'node:path'
import { checkServerIdentity, connect } from 'node:tls'

import { HttpClient, hostPort, parseToml, resolveOptions } from '@tsq/daemon'
import { type NsqdOptions, nsqdOptions } from '@tsq/nsqd'

import { quoted, type Remote } from '../ssh.ts'
import { CLUSTER_FILES, FILE_KEYS } from './files.ts'
import { refusalsOf, splitAddress } from './refusals.ts'

const REQUEST_MS = 15_000
/** The statistics list every client of every channel. */
const MAX_STATS_BYTES = 256 * 2 ** 20
const PROGRAM = /(?:^|\/)nsqd(?:\.js)?$/

export interface SurveyedChannel {
  readonly channel_name: string
  readonly deferred_count: number
  readonly paused?: boolean
  readonly clients?: readonly { readonly user_agent?: string }[] | null
}

export interface SurveyedTopic {
  readonly topic_name: string
  readonly paused?: boolean
  readonly channels?: readonly SurveyedChannel[] | null
}

/** How the fleet's clients reach it. */
export interface FleetLogin {
  /** Empty for none. */
  readonly secret: string
  /** The authorities of the nodes' certificates, in PEM; empty if none was given. */
  readonly authorities: string
}

export interface SurveyedNode {
  readonly host: string
  readonly unit: string
  readonly user: string
  readonly groups: readonly number[]
  readonly hasDynamicUser: boolean
  /** The units that systemd stops together with it. */
  readonly dependents: readonly string[]
  readonly version: string
  /** Their paths are absolute. */
  readonly options: NsqdOptions
  /** Sorted by name. */
  readonly users: readonly Readonly<Record<string, unknown>>[]
  /** The content of its key file; empty without one. */
  readonly gossipKeys: string
  /** Those of {@link CLUSTER_FILES} that exist. */
  readonly clusterFiles: readonly string[]
  /** Why tsq's commands would not accept its certificate. */
  readonly certificateProblem?: string | undefined
  /** Its configuration file as written; empty without one. */
  readonly file: Readonly<Record<string, unknown>>
  /** What tsq's nsqd would ignore of its arguments and its configuration. */
  readonly warnings: readonly string[]
  readonly broadcastAddress: string
  /** Absolute, and without links. */
  readonly dataPath: string
  readonly dataBytes: number
  /** What its process occupies, which bounds the messages in its memory. */
  readonly memoryBytes: number
  /** On the disk of the data path. */
  readonly freeBytes: number
  readonly listeningPorts: readonly number[]
  readonly topics: readonly SurveyedTopic[]
}

/** Prints one fact on each line. Arguments and variables may contain anything, so they are in hex. */
function processScript(unit: string): string {
  return `pid=$(systemctl show -p MainPID --value ${quoted(unit)})
[ "$pid" != 0 ] || { echo "the unit is not running; name nsqd's unit with --unit" >&2; exit 1; }
hex() { od -An -v -tx1 | tr -d ' \\n'; echo; }
printf 'argv '; hex </proc/$pid/cmdline
printf 'env '; grep -z '^TSQ_NSQD_' /proc/$pid/environ | hex
echo "cwd $(readlink /proc/$pid/cwd)"
echo "user $(stat -c %U /proc/$pid)"
echo "groups $(awk '$1 == "Gid:" { print $2 } $1 == "Groups:" { $1 = ""; print }' /proc/$pid/status | xargs)"
echo "memory $(awk '$1 == "VmRSS:" { print $2 }' /proc/$pid/status)"
echo "files $(ls -d ${CLUSTER_FILES.join(' ')} 2>/dev/null | xargs)"
echo "dynamic $(systemctl show -p DynamicUser --value ${quoted(unit)})"
echo "dependents $(systemctl show -p RequiredBy -p BoundBy -p ConsistsOf --value ${quoted(unit)} | xargs)"
echo "ports $(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "0A" { sub(/.*:/, "", $2); printf "%s ", $2 }')"`
}

function diskScript(dataPath: string): string {
  return `cd ${quoted(dataPath)}
echo "path $(pwd -P)"
echo "used $(du -skx . 2>/dev/null | cut -f1)"
echo "free $(df -k --output=avail . | tail -1)"`
}

function factsIn(output: string): (name: string) => string {
  return (name) => new RegExp(`^${name} (.*)$`, 'm').exec(output)?.[1]!.trim() ?? ''
}

function wordsIn(hex: string): string[] {
  const words = Buffer.from(hex, 'hex').toString().split('\0')
  while (words.at(-1) === '') words.pop()
  return words
}

/** @throws if nsqd does not run there, or tsq's cannot take over its options. */
export async function surveyNode(
  remote: Remote,
  host: string,
  unit: string,
  login: FleetLogin,
): Promise<SurveyedNode> {
  const fact = factsIn(await remote(host, processScript(unit)))
  const given = wordsIn(fact('argv'))
  // tsq's nsqd replaces its command line with one title.
  const words = given.length === 1 ? given[0]!.trim().split(' ') : given
  if (given.length === 1 && /[:=/]xxx\b/.test(given[0]!))
    throw new Error(`on ${host}, nsqd hides a secret in its flags; move it to a configuration file`)
  const at = words.slice(0, 2).findIndex((word) => PROGRAM.test(word))
  if (at === -1)
    throw new Error(`on ${host}, ${unit} runs ${words[0]}; let it run nsqd itself, with "exec"`)
  const env = Object.fromEntries(wordsIn(fact('env')).map((one) => one.split(/=(.*)/s, 2)))
  const input = { program: 'nsqd', argv: words.slice(at + 1), env }

  let configFile = ''
  resolveOptions(nsqdOptions, { ...input, readFile: (file) => ((configFile = file), '') })
  const inCwd = (file: string): string => path.posix.resolve(fact('cwd'), file)
  const contentOf = async (file: string): Promise<string> =>
    file === '' ? '' : remote(host, `cat ${quoted(inCwd(file))}`)
  const text = await contentOf(configFile)
  const read = resolveOptions(nsqdOptions, { ...input, readFile: () => text })
  if (read.kind !== 'options') {
    const reason = read.kind === 'error' ? read.message : read.kind
    throw new Error(`tsq's nsqd would not start with the options of ${host}: ${reason}`)
  }

  const options = withAbsolutePaths(read.values, inCwd)
  const refusals = refusalsOf(options)
  if (refusals.length > 0)
    throw new Error(`nothing was changed. On ${host}, ${refusals.join('. Also, ')}`)
  if (options.tlsCert !== '' && login.authorities === '')
    throw new Error(
      `nsqd on ${host} has a certificate; give the authority that its clients trust as --nsqd-tls-root-ca-file`,
    )
  const usersFile = parseToml(await contentOf(options.usersFile))
  // The parser's tables have no prototype, unlike their copies.
  const users = structuredClone([...options.users, ...[usersFile['users'] ?? []].flat()]) as Record<
    string,
    unknown
  >[]

  const disk = factsIn(await remote(host, diskScript(inCwd(options.dataPath))))
  const get = <T>(target: string): Promise<T> => getJson<T>(host, options, login, target)
  const info = await get<{ version: string; broadcast_address: string }>('/info')
  const stats = await get<{ topics?: SurveyedTopic[] | null }>('/stats?format=json')
  return {
    host,
    unit,
    user: fact('user'),
    groups: [...new Set(fact('groups').split(' ').map(Number))].filter((id) => id > 0),
    hasDynamicUser: fact('dynamic') === 'yes',
    dependents: fact('dependents').split(' ').filter(Boolean),
    version: info.version,
    options,
    users: users.toSorted((a, b) => String(a['name']).localeCompare(String(b['name']))),
    gossipKeys: (await contentOf(options.gossipKeyFile)).trim(),
    clusterFiles: fact('files').split(' ').filter(Boolean),
    certificateProblem: await certificateProblemOf(host, info.broadcast_address, options, login),
    file: parseToml(text),
    warnings: read.warnings,
    broadcastAddress: info.broadcast_address,
    dataPath: disk('path'),
    dataBytes: Number(disk('used')) * 1024,
    memoryBytes: Number(fact('memory')) * 1024,
    freeBytes: Number(disk('free')) * 1024,
    listeningPorts: fact('ports')
      .split(' ')
      .map((hex) => Number.parseInt(hex, 16)),
    topics: stats.topics ?? [],
  }
}

function withAbsolutePaths(options: NsqdOptions, resolve: (file: string) => string): NsqdOptions {
  const values: Record<string, unknown> = { ...options }
  for (const [name, { key }] of Object.entries(nsqdOptions)) {
    if (FILE_KEYS.includes(key) && values[name] !== '') values[name] = resolve(String(values[name]))
  }
  return values as NsqdOptions
}

/** Commands first reach a node as `host`, and then under the address that it advertises. */
async function certificateProblemOf(
  host: string,
  broadcastAddress: string,
  options: NsqdOptions,
  { authorities }: FleetLogin,
): Promise<string | undefined> {
  if (options.tlsCert === '') return undefined
  const [, port] = splitAddress(options.httpsAddress)
  const socket = connect({
    host,
    port,
    ca: authorities,
    checkServerIdentity: (_, certificate) =>
      checkServerIdentity(host, certificate) ?? checkServerIdentity(broadcastAddress, certificate),
  })
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(REQUEST_MS) })
    return undefined
  } catch (error) {
    const names = [...new Set([host, broadcastAddress])].join(' and ')
    return `tsq's commands cannot verify nsqd on port ${port}: ${(error as Error).message}. It needs a certificate for ${names}, from an authority in --nsqd-tls-root-ca-file`
  } finally {
    socket.destroy()
  }
}

async function getJson<T>(
  host: string,
  options: NsqdOptions,
  { secret, authorities }: FleetLogin,
  target: string,
): Promise<T> {
  const url = new URL(target, `http://${hostPort(host, splitAddress(options.httpAddress)[1])}`)
  const client = new HttpClient({
    connectTimeoutMs: REQUEST_MS,
    requestTimeoutMs: REQUEST_MS,
    maxResponseBytes: MAX_STATS_BYTES,
    tls: options.tlsCert === '' ? undefined : { ca: authorities },
    nsqdSecret: secret === '' ? undefined : secret,
  })
  try {
    const { status, text } = await client.request(url, { method: 'GET' })
    if (status !== 200) throw new Error(`response ${status}`)
    return JSON.parse(text) as T
  } catch (cause) {
    throw new Error(
      `cannot read ${url.href}: ${(cause as Error).message}. This computer must reach nsqd. If that needs a login, give --nsqd-secret-file. If it needs TLS, nsqd's certificate must be for ${host}, from an authority in --nsqd-tls-root-ca-file`,
      { cause },
    )
  } finally {
    client.close()
  }
}
