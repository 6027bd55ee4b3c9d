import { createHash } from 'node:crypto'
import os from 'node:os'
import { crc32 } from 'node:zlib'

import { BROKER_DEFAULTS } from '@tsq/broker'
import { replicationOptions, replicationRules } from '@tsq/cluster'
import { gossipOptions, gossipRules } from '@tsq/gossip'
import {
  addressList,
  allowedHostsOption,
  boolean,
  choice,
  connectionBytesOption,
  defineOptions,
  duration,
  hostOption,
  integer,
  isSpecificAddress,
  listenAddress,
  logOptions,
  maskSecrets,
  type OptionsOf,
  readUrlOrAddress,
  size,
  text,
  textList,
} from '@tsq/daemon'
import { isEphemeralName, isValidName, NODE_ID_LIMIT } from '@tsq/protocol'

import { maxDeferOption, maxMsgTimeoutOption, maxReqTimeoutOption } from './time-limits.ts'
import { ignoredOptions } from './ignored-options.ts'
import { statisticsOptions, statisticsRules } from '../stats/options.ts'
import { authUrl } from '../auth/auth-url.ts'
import { AUTH, hasUsers, requiresAuth, userOptions } from '../auth/options.ts'
import { lookupOptions, lookupRules } from '../lookup/options.ts'
import { schedulesOption } from '../schedules/options.ts'
import { tlsOptions } from '../tls/options.ts'
import { topologyOptions } from '../topology.ts'
import { storedDataAt } from './stored-data.ts'
import { topicsOption, topicsProblems } from './topics.ts'

const LISTENING = 'Listening'
const STORAGE = 'Storage'
const MESSAGES = 'Messages'
const CLIENTS = 'Clients'
const DISCOVERY = 'Discovery'

const MIB = 1024 * 1024
const MAX_PORT = 65_535

/** Every option of nsqd: the flag, the key in the configuration file, the check and the help text. */
export const nsqdOptions = defineOptions({
  ...logOptions('nsqd'),

  tcpAddress: listenAddress({
    flag: 'tcp-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4150',
    group: LISTENING,
    doc: 'address to listen on for TCP clients: host:port or a Unix socket path',
  }),
  httpAddress: listenAddress({
    flag: 'http-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4151',
    group: LISTENING,
    doc: 'address to listen on for HTTP clients; empty to disable',
  }),
  allowedHosts: allowedHostsOption(LISTENING),
  broadcastAddress: hostOption({
    flag: 'broadcast-address',
    default: os.hostname(),
    defaultText: 'the host name',
    group: LISTENING,
    doc: 'host name or IP address advertised to clients',
  }),
  broadcastTcpPort: integer({
    flag: 'broadcast-tcp-port',
    default: 0,
    min: 0,
    max: MAX_PORT,
    group: LISTENING,
    doc: 'TCP port advertised to clients; 0 for the listening port',
  }),
  broadcastHttpPort: integer({
    flag: 'broadcast-http-port',
    default: 0,
    min: 0,
    max: MAX_PORT,
    group: LISTENING,
    doc: 'HTTP port advertised to clients; 0 for the listening port',
  }),
  nodeId: integer({
    flag: 'node-id',
    key: 'id',
    default: defaultNodeId(os.hostname()),
    min: 0,
    max: NODE_ID_LIMIT - 1,
    defaultText: 'derived from the host name',
    group: MESSAGES,
    doc: 'node identifier included in message ids; must be unique in the cluster',
  }),

  dataPath: text({
    flag: 'data-path',
    default: '',
    group: STORAGE,
    doc: 'existing directory that stores topics and channels; empty for the working directory',
    findsData: ({ dataPath }) => storedDataAt(dataPath as string),
  }),
  ackAfter: choice({
    flag: 'ack-after',
    choices: ['memory', 'write', 'fsync'],
    default: BROKER_DEFAULTS.ackAfter,
    group: STORAGE,
    doc: 'when to acknowledge a publish to a topic that is not replicated, and has no durability of its own and no jobs or events: once it is in memory, written to the operating system, or synced to disk. write is faster for a publisher that awaits each message, but a power cut can then lose acknowledged messages, as with NSQ',
  }),
  blockingSync: boolean({
    flag: 'blocking-sync',
    default: BROKER_DEFAULTS.blockingSync,
    group: STORAGE,
    doc: 'for synced topics, sync on the main thread while a single publisher is waiting and the disk is fast; lowers its latency, but if the disk hangs during such a sync, all clients wait for it',
  }),
  maxBytesPerFile: size({
    flag: 'max-bytes-per-file',
    default: BROKER_DEFAULTS.maxBytesPerFile,
    min: 1024,
    group: STORAGE,
    doc: 'size at which a new log segment is started',
  }),
  diskReserve: size({
    flag: 'disk-reserve',
    default: BROKER_DEFAULTS.diskReserve,
    min: -1,
    group: STORAGE,
    doc: 'free disk space below which publishes are refused, kept for checkpoints, dead letters and compaction; 0 for none, -1 for 1/16 of the space that nsqd can use, up to 128 MiB',
  }),
  syncEvery: integer({
    flag: 'sync-every',
    default: BROKER_DEFAULTS.syncEvery,
    min: 1,
    group: STORAGE,
    doc: 'number of messages per topic between fsyncs',
  }),
  syncTimeoutMs: duration({
    flag: 'sync-timeout',
    default: BROKER_DEFAULTS.syncTimeoutMs,
    min: 1,
    group: STORAGE,
    doc: 'maximum time before a written message is synced to disk',
  }),
  tailBytesPerTopic: size({
    flag: 'tail-bytes-per-topic',
    default: BROKER_DEFAULTS.tailBytesPerTopic,
    min: MIB,
    group: STORAGE,
    doc: 'maximum memory for caching recent messages, per topic',
  }),
  tailBytes: size({
    flag: 'tail-bytes',
    default: BROKER_DEFAULTS.tailBytes,
    min: 2 * MIB,
    group: STORAGE,
    doc: 'maximum memory for caching recent messages, across all topics',
  }),
  maxOpenFiles: integer({
    flag: 'max-open-files',
    default: 0,
    min: 0,
    group: STORAGE,
    doc: 'maximum number of open segment files; the least recently used are closed (0 chooses 512, or up to 16384 while connections leave file descriptors unused)',
  }),
  memQueueSize: integer({
    flag: 'mem-queue-size',
    default: BROKER_DEFAULTS.memQueueSize,
    min: 0,
    group: STORAGE,
    doc: 'maximum number of messages in an ephemeral topic or channel; the oldest are dropped',
  }),
  maxEphemeralBytes: size({
    flag: 'max-ephemeral-bytes',
    default: 0,
    min: 0,
    group: STORAGE,
    doc: 'maximum memory for the messages of all ephemeral topics, beyond which their publishes are refused; 0 for no limit',
  }),
  maxDeferred: integer({
    flag: 'max-deferred',
    default: BROKER_DEFAULTS.maxDeferred,
    min: 0,
    group: STORAGE,
    doc: 'maximum number of deferred messages in a channel, beyond which deferred publishes are refused; 0 for no limit',
  }),

  msgTimeoutMs: duration({
    flag: 'msg-timeout',
    default: 60_000,
    min: 1,
    group: MESSAGES,
    doc: 'default time before an unacknowledged message is requeued',
  }),
  maxMsgTimeoutMs: maxMsgTimeoutOption(MESSAGES),
  shutdownGraceMs: duration({
    flag: 'shutdown-grace',
    default: 20_000,
    min: 0,
    group: MESSAGES,
    doc: 'how long a graceful shutdown waits for messages in flight on replicated topics and on channels with order_by or finish_on_shutdown, and for publishes to be synced',
  }),
  maxMsgSize: size({
    flag: 'max-msg-size',
    default: MIB,
    min: 1,
    max: 1024 * MIB,
    group: MESSAGES,
    doc: 'maximum size of a message',
  }),
  maxReqTimeoutMs: maxReqTimeoutOption(MESSAGES),
  maxDeferTimeoutMs: maxDeferOption(MESSAGES),
  maxBodySize: size({
    flag: 'max-body-size',
    default: 5 * MIB,
    min: 1,
    max: 1024 * MIB,
    group: MESSAGES,
    doc: 'maximum size of a command body',
  }),
  autoCreateTopics: boolean({
    flag: 'auto-create-topics',
    default: true,
    group: MESSAGES,
    doc: 'create a topic when a client or a schedule first uses it; if false, that is refused until "tsq topic create", "tsq topic set" or a declaration has created it. Ephemeral and dead-letter topics are exempt',
  }),
  newTopicChannels: textList({
    flag: 'new-topic-channel',
    key: 'new_topic_channels',
    group: MESSAGES,
    check: (names) => {
      const bad = names.find((name) => !isValidName(name) || isEphemeralName(name))
      return bad === undefined
        ? undefined
        : `must be a valid durable channel name, not ${JSON.stringify(bad)}`
    },
    doc: 'channel to create with every new topic, except ephemeral topics',
  }),

  maxHeartbeatIntervalMs: duration({
    flag: 'max-heartbeat-interval',
    default: 60_000,
    min: 1_000,
    group: CLIENTS,
    doc: 'maximum heartbeat interval a client may request',
  }),
  maxRdyCount: integer({
    flag: 'max-rdy-count',
    default: 2_500,
    min: 1,
    group: CLIENTS,
    doc: 'maximum RDY count a client may request',
  }),
  maxOutputBufferSize: size({
    flag: 'max-output-buffer-size',
    default: 65_536,
    min: 64,
    group: CLIENTS,
    doc: 'maximum output buffer size a client may request',
  }),
  maxOutputBufferTimeoutMs: duration({
    flag: 'max-output-buffer-timeout',
    default: 30_000,
    min: 1,
    group: CLIENTS,
    doc: 'maximum flush interval a client may request',
  }),
  minOutputBufferTimeoutMs: duration({
    flag: 'min-output-buffer-timeout',
    default: 25,
    min: 1,
    group: CLIENTS,
    doc: 'minimum flush interval a client may request',
  }),
  outputBufferTimeoutMs: duration({
    flag: 'output-buffer-timeout',
    default: 250,
    min: 1,
    group: CLIENTS,
    doc: 'default flush interval reported to clients; output is always flushed in the same event loop iteration',
  }),
  connectionBytes: connectionBytesOption(CLIENTS),
  sharedReadBuffer: boolean({
    flag: 'shared-read-buffer',
    default: true,
    group: CLIENTS,
    doc: 'read all client sockets into one shared buffer, and write short responses to their descriptors; disable only if a new Node.js version is incompatible with it',
  }),
  httpFastPath: boolean({
    flag: 'http-fast-path',
    default: true,
    group: CLIENTS,
    doc: "serve ordinary requests without Node.js's HTTP parser; if false, it parses every request, which is slower",
  }),
  maxChannelConsumers: integer({
    flag: 'max-channel-consumers',
    default: BROKER_DEFAULTS.maxChannelConsumers,
    min: 0,
    group: CLIENTS,
    doc: 'maximum number of consumers per channel on this node; 0 for unlimited',
  }),

  ...replicationOptions,

  ...topologyOptions,

  ...statisticsOptions,
  ...lookupOptions,
  ...gossipOptions,
  httpClientConnectTimeoutMs: duration({
    flag: 'http-client-connect-timeout',
    default: 2_000,
    min: 1,
    group: DISCOVERY,
    doc: 'timeout for HTTP connections to nsqlookupd and auth servers',
  }),
  httpClientRequestTimeoutMs: duration({
    flag: 'http-client-request-timeout',
    default: 5_000,
    min: 1,
    group: DISCOVERY,
    doc: 'total timeout for HTTP requests to nsqlookupd and auth servers',
  }),

  authHttpAddresses: addressList({
    flag: 'auth-http-address',
    use: readUrlOrAddress,
    restricts: true,
    key: 'auth_http_addresses',
    group: AUTH,
    check: (addresses) => {
      const bad = addresses.find((address) => authUrl(address) === undefined)
      return bad === undefined
        ? undefined
        : `must be host:port or a URL, not ${JSON.stringify(maskSecrets(bad))}`
    },
    doc: 'auth server to query for client permissions: host:port or URL',
  }),
  authHttpRequestMethod: text({
    flag: 'auth-http-request-method',
    default: 'get',
    group: AUTH,
    check: (method) => (method === 'get' || method === 'post' ? undefined : 'must be post or get'),
    doc: 'HTTP method for auth server requests: get or post',
  }),
  ...userOptions,
  httpAuth: boolean({
    flag: 'http-auth',
    restricts: true,
    default: false,
    defaultFrom: hasUsers,
    group: AUTH,
    doc: 'require a secret for HTTP requests too, as a Basic password or Bearer token; health checks are exempt. It is on with users, unless it is set to false',
  }),
  httpAuthLookups: boolean({
    flag: 'http-auth-lookups',
    default: true,
    group: AUTH,
    doc: 'with --http-auth and gossip: require a secret for /lookup, /nodes and the other lookup routes. Turn it off for consumers that send none, such as nsqjs and pynsq',
  }),
  httpAuthTombstones: boolean({
    flag: 'http-auth-tombstones',
    default: true,
    group: AUTH,
    doc: 'with --http-auth and gossip: require the permission "manage" for /topic/tombstone. Turn it off for tools of NSQ that send no secret',
  }),
  ...tlsOptions,

  ...topicsOption,
  ...schedulesOption,

  ...ignoredOptions,
})

export type NsqdOptions = OptionsOf<typeof nsqdOptions>

/** The node id that nsqd derives from a host name. */
function defaultNodeId(hostname: string): number {
  return crc32(createHash('md5').update(hostname).digest()) % NODE_ID_LIMIT
}

/** Whether only clients with a login or a verified certificate are admitted. */
export function restrictsAccess(options: NsqdOptions): boolean {
  return requiresAuth(options) || options.tlsClientAuthPolicy === 'require-verify'
}

/** Validates combinations of options. Returns one message per problem. */
export function nsqdRules(options: NsqdOptions): string[] {
  const problems: string[] = []
  if (options.httpAuth && !requiresAuth(options)) {
    problems.push('--http-auth needs --auth-http-address, --auth-users-file or [[users]]')
  }
  if (options.users.length > 0 && options.usersFile !== '') {
    problems.push('give [[users]] in the configuration file or in --auth-users-file, not both')
  }
  problems.push(...topicsProblems(options.topics, options))
  problems.push(...statisticsRules(options), ...lookupRules(options))
  problems.push(...gossipRules(options, restrictsAccess(options)))
  problems.push(...replicationRules(options))
  return problems
}
