import {
  boolean,
  choice,
  defineOptions,
  hostOption,
  integer,
  type Option,
  type OptionsOf,
  text,
} from '@tsq/daemon'

const CLUSTER = 'Cluster'

const clusterOptions = defineOptions({
  nsqd: integer({
    flag: 'nsqd',
    default: 1,
    min: 1,
    max: 20,
    group: CLUSTER,
    doc: 'number of nsqd nodes',
  }),
  nsqlookupd: integer({
    flag: 'nsqlookupd',
    default: 1,
    min: 0,
    max: 20,
    group: CLUSTER,
    doc: 'number of nsqlookupd nodes',
  }),
  gossip: boolean({
    flag: 'gossip',
    default: false,
    group: CLUSTER,
    doc: 'discover nodes by gossip instead of nsqlookupd; every nsqd serves the lookup API',
  }),
  data: text({
    flag: 'data',
    default: 'tsq-data',
    group: CLUSTER,
    doc: 'data directory of the cluster',
  }),
  bind: hostOption({
    flag: 'bind',
    default: '127.0.0.1',
    group: CLUSTER,
    doc: 'address the daemons listen on and advertise',
  }),
  basePort: integer({
    flag: 'base-port',
    default: 4100,
    min: 0,
    max: 60_000,
    group: CLUSTER,
    doc: 'base for all ports: nsqd +50 (TCP), +51 (HTTP) and +52 (gossip), nsqlookupd +60 and +61, nsqadmin +71, NATS +80 to +84, feeds +90, the demo +91; each further node adds 100; 0 picks free ports',
  }),
  nsqadmin: boolean({
    flag: 'nsqadmin',
    default: true,
    group: CLUSTER,
    doc: 'run nsqadmin, the web UI; --nsqadmin=false disables it',
  }),
  demo: choice({
    flag: 'demo',
    choices: ['none', 'feeds'],
    default: 'none',
    group: CLUSTER,
    doc: 'demo to run; "feeds" starts the feeds service, 1,000 simulated users and a ranking demo page',
  }),
  archive: text({
    flag: 'archive',
    default: '',
    group: CLUSTER,
    doc: 'archive every topic to files in this directory, which is created if missing',
  }),
  replicated: boolean({
    flag: 'replicated',
    default: false,
    group: CLUSTER,
    doc: "start three NATS servers and replicate every topic to them, so that a lost nsqd fails over; requires nats-server in PATH or in tsq's archive",
  }),
})

const ackAfter = choice({
  flag: 'ack-after',
  choices: ['memory', 'write', 'fsync'],
  default: 'fsync',
  defaultText: 'fsync',
  group: CLUSTER,
  doc: 'when each nsqd acknowledges a publish to a topic that is not replicated',
}) as Option<string | undefined>

export const upOptions = {
  ...clusterOptions,
  // Undefined unless it is given, so that its default does not override the configuration file.
  ackAfter: { ...ackAfter, default: undefined, problem: () => undefined } as typeof ackAfter,
  topology: text({
    flag: 'topology',
    default: '',
    group: CLUSTER,
    doc: 'file of topics, channels and schedules to apply at every start, except for changes that would discard messages',
  }),
  stopWithStdin: boolean({
    flag: 'stop-with-stdin',
    default: false,
    group: CLUSTER,
    doc: 'stop when standard input closes, so that the cluster ends with a test that has started it',
  }),
  // `defineOptions` reserves this flag for a daemon's own file.
  config: text({
    flag: 'config',
    default: '',
    group: CLUSTER,
    doc: 'TOML configuration file for every nsqd, for example with [[topics]] tables; addresses, data paths and node ids in it are ignored',
  }),
}

export type UpOptions = OptionsOf<typeof upOptions>

/** Where a process listens; undefined where it doesn't. */
export interface Ports {
  readonly tcp?: number
  readonly http?: number
}

const NSQD_OFFSET = 50
const GOSSIP_OFFSET = 52
const NSQLOOKUPD_OFFSET = 60
const NSQADMIN_OFFSET = 71
const NATS_OFFSET = 80
const FEEDS_DEFAULT_PORT = 4180
const FEEDS_OFFSET = 90
const DEMO_OFFSET = 91
const STEP = 100

/** The ports of the daemon with this index, counted from 0; a base port of 0 means any free ports. */
export function portsOf(kind: 'nsqd' | 'nsqlookupd', index: number, basePort: number): Ports {
  if (basePort === 0) return { tcp: 0, http: 0 }
  const offset = kind === 'nsqd' ? NSQD_OFFSET : NSQLOOKUPD_OFFSET
  const tcp = basePort + offset + index * STEP
  return { tcp, http: tcp + 1 }
}

/** Where the nsqd with this index gossips. */
export function gossipPort(index: number, basePort: number): number {
  return basePort === 0 ? 0 : basePort + GOSSIP_OFFSET + index * STEP
}

/** The ports of a NATS server: for clients, for monitoring over HTTP, and for the other servers. */
export function natsPorts(
  index: number,
  basePort: number,
): Required<Ports> & { readonly route: number } {
  if (basePort === 0) return { tcp: 0, http: 0, route: 0 }
  const first = basePort + NATS_OFFSET + index * STEP
  // Feeds uses this port by default, and commonly the next for realtime updates.
  if (first === FEEDS_DEFAULT_PORT) return { tcp: first + 3, route: first + 4, http: first + 2 }
  return { tcp: first, route: first + 1, http: first + 2 }
}

export function nsqadminPorts(basePort: number): Ports {
  return { http: basePort === 0 ? 0 : basePort + NSQADMIN_OFFSET }
}

export function feedsPorts(basePort: number): Ports {
  return { http: basePort === 0 ? 0 : basePort + FEEDS_OFFSET }
}

/** The page of the demo. */
export function demoPorts(basePort: number): Ports {
  return { http: basePort === 0 ? 0 : basePort + DEMO_OFFSET }
}
