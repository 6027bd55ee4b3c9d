import os from 'node:os'

import { gossipOptions, gossipRules } from '@tsq/gossip'
import {
  allowedHostsOption,
  connectionBytesOption,
  defineOptions,
  duration,
  hostOption,
  integer,
  isSpecificAddress,
  listenAddress,
  logOptions,
  type OptionsOf,
  tlsOptions,
} from '@tsq/daemon'

const LISTENING = 'Listening'
const LIFETIMES = 'Lifetimes'
const LIMITS = 'Limits'

/** Every option of nsqlookupd: the flag, the key in the configuration file, the check and the help text. */
export const nsqlookupdOptions = defineOptions({
  ...logOptions('nsqlookupd'),

  tcpAddress: listenAddress({
    flag: 'tcp-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4160',
    group: LISTENING,
    doc: 'address to listen on for nsqd: host:port or a Unix socket path. Also accepts TLS when --tls-cert is set',
  }),
  httpAddress: listenAddress({
    flag: 'http-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4161',
    group: LISTENING,
    doc: 'address to listen on for HTTP clients; may be empty if HTTPS is enabled',
  }),
  httpsAddress: listenAddress({
    flag: 'https-address',
    restricts: isSpecificAddress,
    default: '0.0.0.0:4162',
    group: LISTENING,
    doc: 'address to listen on for HTTPS clients when --tls-cert is set; empty to disable',
  }),
  allowedHosts: allowedHostsOption(LISTENING),
  broadcastAddress: hostOption({
    flag: 'broadcast-address',
    default: os.hostname(),
    group: LISTENING,
    doc: 'host name or IP address advertised to nsqd for HTTP queries',
  }),
  ...tlsOptions,

  ...gossipOptions,

  inactiveProducerTimeoutMs: duration({
    flag: 'inactive-producer-timeout',
    default: 300_000,
    min: 0,
    group: LIFETIMES,
    doc: 'time since its last ping after which an nsqd is omitted from lookups',
  }),
  tombstoneLifetimeMs: duration({
    flag: 'tombstone-lifetime',
    default: 45_000,
    min: 0,
    group: LIFETIMES,
    doc: 'how long a tombstoned nsqd is omitted from lookups of the topic',
  }),

  connectionBytes: connectionBytesOption(LIMITS),
  maxPeers: integer({
    flag: 'max-peers',
    default: 4_096,
    min: 1,
    group: LIMITS,
    doc: 'maximum number of concurrent TCP connections',
  }),
  maxRegistrationsPerPeer: integer({
    flag: 'max-registrations-per-peer',
    default: 100_000,
    min: 1,
    group: LIMITS,
    doc: 'maximum number of topics and channels that one nsqd may register',
  }),
  maxRegistrations: integer({
    flag: 'max-registrations',
    default: 1_000_000,
    min: 1,
    group: LIMITS,
    doc: 'maximum total number of topics, channels and nsqd registrations',
  }),
})

export type NsqlookupdOptions = OptionsOf<typeof nsqlookupdOptions>

/** Validates combinations of options. Returns one message per problem. */
export function nsqlookupdRules(options: NsqlookupdOptions): string[] {
  return gossipRules(options, options.tlsClientAuthPolicy === 'require-verify')
}
