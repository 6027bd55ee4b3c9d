import { nsqdSecretOption } from '@tsq/admin'
import {
  addressList,
  allowedHostsOption,
  boolean,
  connectionBytesOption,
  connectionOption,
  defineOptions,
  duration,
  integer,
  isSpecificAddress,
  listenAddress,
  logOptions,
  type OptionRules,
  type OptionsOf,
  readUrl,
  serverAddress,
  text,
  textList,
} from '@tsq/daemon'

const LISTENING = 'Listening'
const CLUSTER = 'Cluster'
const ACCESS_CONTROL = 'Access control'
const SAMPLES = 'Samples and history'
const GRAPHITE = 'Graphite'

const EVERY_ADDRESS = '0.0.0.0:4171'

/** Every option of nsqadmin: the flag, the key in the configuration file, the check and the help text. */
export const nsqadminOptions = defineOptions({
  ...logOptions('nsqadmin'),

  httpAddress: listenAddress({
    flag: 'http-address',
    restricts: isSpecificAddress,
    default: EVERY_ADDRESS,
    defaultFrom: (values) => (lendsCredential(values) ? '127.0.0.1:4171' : EVERY_ADDRESS),
    group: LISTENING,
    doc: 'address for the web UI and its API: host:port, or the path of a Unix socket. With a secret or a client certificate of its own and no --user, the default is 127.0.0.1:4171',
  }),
  allowedHosts: allowedHostsOption(LISTENING),
  basePath: text({
    flag: 'base-path',
    default: '/',
    group: LISTENING,
    doc: 'URL path prefix for the web UI and its API',
    check: (path) =>
      /^[\w./~-]*$/.test(path) && !path.includes('//')
        ? undefined
        : 'must be a path of letters, digits, "-", "_", "." and "~"',
  }),
  tlsCert: text({
    flag: 'tls-cert',
    restricts: true,
    default: '',
    group: LISTENING,
    doc: 'certificate file; enables HTTPS',
  }),
  tlsKey: text({
    flag: 'tls-key',
    restricts: true,
    default: '',
    group: LISTENING,
    doc: 'private key file for --tls-cert',
  }),
  connectionBytes: connectionBytesOption(LISTENING),
  devStaticDir: text({
    flag: 'dev-static-dir',
    default: '',
    group: LISTENING,
    doc: 'serve /static and /fonts from this directory, for developing the web UI',
  }),

  lookupdHttpAddresses: addressList({
    flag: 'lookupd-http-address',
    key: 'nsqlookupd_http_addresses',
    group: CLUSTER,
    doc: 'HTTP address of an nsqlookupd (host:port)',
  }),
  nsqdHttpAddresses: addressList({
    flag: 'nsqd-http-address',
    key: 'nsqd_http_addresses',
    group: CLUSTER,
    doc: 'HTTP address of an nsqd (host:port), for a cluster without nsqlookupd',
  }),
  nsqdSecretFile: nsqdSecretOption({ group: CLUSTER }),
  connectionFile: connectionOption({
    group: CLUSTER,
    isOptIn: true,
    uses: [
      {
        addresses: ['lookupd-http-address', 'nsqd-http-address'],
        byDefault: ({ lookupds }) => lookupds,
        logins: ['nsqd-secret-file', 'http-client-tls-root-ca-file'],
      },
    ],
  }),
  httpClientConnectTimeoutMs: duration({
    flag: 'http-client-connect-timeout',
    default: 2_000,
    min: 1,
    group: CLUSTER,
    doc: 'timeout for connecting to nsqlookupd or nsqd',
  }),
  httpClientRequestTimeoutMs: duration({
    flag: 'http-client-request-timeout',
    default: 5_000,
    min: 1,
    group: CLUSTER,
    doc: 'timeout for a request to nsqlookupd or nsqd',
  }),
  httpClientTlsInsecureSkipVerify: boolean({
    flag: 'http-client-tls-insecure-skip-verify',
    default: false,
    group: CLUSTER,
    doc: 'do not verify the certificates of nsqlookupd and nsqd',
  }),
  httpClientTlsRootCaFile: text({
    flag: 'http-client-tls-root-ca-file',
    default: '',
    group: CLUSTER,
    doc: 'CA file for verifying nsqlookupd and nsqd, instead of the system trust store',
  }),
  httpClientTlsCert: text({
    flag: 'http-client-tls-cert',
    default: '',
    group: CLUSTER,
    doc: 'client certificate file for nsqlookupd and nsqd',
  }),
  httpClientTlsKey: text({
    flag: 'http-client-tls-key',
    default: '',
    group: CLUSTER,
    doc: 'private key file for --http-client-tls-cert',
  }),

  users: textList({
    flag: 'user',
    restricts: true,
    key: 'users',
    group: ACCESS_CONTROL,
    doc: 'login account as name:role:hash; the role is viewer, operator or admin, and the hash comes from "nsqadmin hash-password"',
  }),
  sessionLifetimeMs: duration({
    flag: 'session-lifetime',
    default: 12 * 3_600_000,
    min: 60_000,
    group: ACCESS_CONTROL,
    doc: 'lifetime of a login session',
  }),
  adminUsers: textList({
    flag: 'admin-user',
    restricts: true,
    key: 'admin_users',
    group: ACCESS_CONTROL,
    doc: 'user name in --acl-http-header that has the admin role; if no users are configured, everyone is an admin',
  }),
  operatorUsers: textList({
    flag: 'operator-user',
    restricts: true,
    key: 'operator_users',
    group: ACCESS_CONTROL,
    doc: 'user name in --acl-http-header that has the operator role: everything except deleting and /config',
  }),
  aclHttpHeader: text({
    flag: 'acl-http-header',
    restricts: true,
    default: 'X-Forwarded-User',
    group: ACCESS_CONTROL,
    doc: 'HTTP header in which a proxy passes the authenticated user name',
    check: (name) =>
      /^[\w!#$%&'*+.^`|~-]+$/.test(name) ? undefined : 'must be an HTTP header name',
  }),
  readOnly: boolean({
    flag: 'read-only',
    restricts: true,
    default: false,
    group: ACCESS_CONTROL,
    doc: 'refuse all changes',
  }),
  allowConfigFromCidr: text({
    flag: 'allow-config-from-cidr',
    default: '127.0.0.1/8',
    group: ACCESS_CONTROL,
    doc: 'CIDR range of client addresses that may use /config; empty allows all',
  }),
  auditLog: text({
    flag: 'audit-log',
    default: '',
    group: ACCESS_CONTROL,
    doc: 'append every action to this file, one JSON object per line',
  }),
  notificationHttpEndpoint: serverAddress({
    flag: 'notification-http-endpoint',
    use: readUrl,
    default: '',
    group: ACCESS_CONTROL,
    doc: 'POST every action to this URL',
    check: (url) => (url === '' || isHttpUrl(url) ? undefined : 'must be an http or https URL'),
  }),

  sampleIntervalMs: duration({
    flag: 'sample-interval',
    default: 5_000,
    min: 1_000,
    max: 60_000,
    group: SAMPLES,
    doc: 'interval between polls of every node for statistics, shared by all viewers',
  }),
  maxHistorySeries: integer({
    flag: 'max-history-series',
    default: 1_000,
    min: 0,
    group: SAMPLES,
    doc: 'maximum number of topics, channels and nodes with history (about 70 kB each after a day); the least busy are evicted first',
  }),

  graphiteUrl: serverAddress({
    flag: 'graphite-url',
    use: readUrl,
    default: '',
    group: GRAPHITE,
    doc: 'URL of the Graphite server that renders graphs',
  }),
  proxyGraphite: boolean({
    flag: 'proxy-graphite',
    default: false,
    group: GRAPHITE,
    doc: 'proxy requests for Graphite graphs through /render',
  }),
  statsdPrefix: text({
    flag: 'statsd-prefix',
    default: 'nsq.%s',
    group: GRAPHITE,
    doc: "prefix of statsd keys (%s is the host); must match nsqd's --statsd-prefix",
  }),
  statsdCounterFormat: text({
    flag: 'statsd-counter-format',
    default: 'stats.counters.%s.count',
    group: GRAPHITE,
    doc: 'format of statsd counter names (%s is the key)',
  }),
  statsdGaugeFormat: text({
    flag: 'statsd-gauge-format',
    default: 'stats.gauges.%s',
    group: GRAPHITE,
    doc: 'format of statsd gauge names (%s is the key)',
  }),
  statsdIntervalMs: duration({
    flag: 'statsd-interval',
    default: 60_000,
    min: 1_000,
    group: GRAPHITE,
    doc: 'interval between statsd pushes; must match --statsd-interval of nsqd',
  }),
})

export type NsqadminOptions = OptionsOf<typeof nsqadminOptions>

/** Rules across the options, in the words of nsqadmin 1.3.0 where it has the same. */
export const nsqadminRules: OptionRules<typeof nsqadminOptions> = (options) => {
  const { lookupdHttpAddresses: lookupds, nsqdHttpAddresses: nsqds } = options
  const problems: string[] = []
  if (lookupds.length === 0 && nsqds.length === 0) {
    problems.push('--nsqd-http-address or --lookupd-http-address required')
  }
  if (lookupds.length > 0 && nsqds.length > 0) {
    problems.push('use --nsqd-http-address or --lookupd-http-address not both')
  }
  problems.push(
    ...pairProblems('http-client-tls', options.httpClientTlsCert, options.httpClientTlsKey),
  )
  problems.push(...pairProblems('tls', options.tlsCert, options.tlsKey))
  if (options.users.length > 0 && options.adminUsers.length + options.operatorUsers.length > 0) {
    problems.push('use --user, or --admin-user and --operator-user, not both')
  }
  return problems
}

/** Whether a visitor acts with one of nsqadmin's credentials without logging in. Anyone can send the header that `--admin-user` relies on. */
function lendsCredential(values: Readonly<Record<string, unknown>>): boolean {
  const { nsqdSecretFile, httpClientTlsCert, proxyGraphite, graphiteUrl, users } = values
  if (Array.isArray(users) && users.length > 0) return false
  const graphite = proxyGraphite === true ? URL.parse(String(graphiteUrl)) : null
  const hasGraphiteLogin = graphite !== null && graphite.username + graphite.password !== ''
  return nsqdSecretFile !== '' || httpClientTlsCert !== '' || hasGraphiteLogin
}

function pairProblems(prefix: string, cert: string, key: string): string[] {
  if (cert !== '' && key === '') return [`--${prefix}-key must be specified with --${prefix}-cert`]
  if (key !== '' && cert === '') return [`--${prefix}-cert must be specified with --${prefix}-key`]
  return []
}

function isHttpUrl(url: string): boolean {
  return /^https?:\/\//.test(url) && URL.canParse(url)
}
