// The flags that every command with a capture shares.

import {
  addressList,
  boolean,
  choice,
  custom,
  defineOptions,
  isHostPort,
  listenAddress,
  type OptionsOf,
  OptionValueError,
  serverAddress,
  size,
  text,
  textList,
} from '@tsq/daemon'
import { UsageError } from '@tsq/daemon/command'
import { parseDuration } from '@tsq/protocol'

import { REQUESTS } from '../http/grammar.ts'
import type { Ports } from '../tcp/classifier.ts'

const NSQD_TCP_PORT = 4150
const NSQD_HTTP_PORT = 4151
const HTTP_PORTS = [80, 8080]
const LOCAL_NSQD = `127.0.0.1:${NSQD_TCP_PORT}`
const CAPTURE = 'Capture'
export const LIVE = 'Live capture'
export const HTTP = 'With --protocol=http'

/** Flags for decoding any capture. */
export const decodingOptions = defineOptions({
  protocol: choice({
    flag: 'protocol',
    choices: ['nsq', 'http'],
    default: 'nsq',
    ignoreCase: true,
    group: CAPTURE,
    doc: "what to decode: NSQ's traffic, or the HTTP/1.x requests and responses of any server",
  }),
  ports: custom<readonly number[]>({
    flag: 'port',
    default: [],
    typeName: 'port,...',
    group: CAPTURE,
    doc: `nsqd's TCP and HTTP ports. The default is ${NSQD_TCP_PORT} and ${NSQD_HTTP_PORT}, and in files also any connection that starts with NSQ's magic bytes. With --protocol=http it is ${HTTP_PORTS.join(' and ')}, and in files also any connection that starts with a request`,
    parse: parsePorts,
    format: (ports) => ports.join(','),
    accepts: (value): value is readonly number[] => Array.isArray(value),
  }),
  isStrict: boolean({
    flag: 'strict',
    default: false,
    group: CAPTURE,
    doc: 'exit with code 1 if the input is incomplete or could not all be decoded',
  }),
  decapsulate: boolean({
    flag: 'decapsulate',
    default: false,
    group: CAPTURE,
    doc: 'decode traffic inside VXLAN, Geneve, GRE and IP-in-IP tunnels',
  }),
  tlsKeyLog: text({
    flag: 'tls-keylog',
    default: '',
    group: CAPTURE,
    doc: 'key log for decrypting TLS connections, as written by --tls-keylog on nsqd or node',
  }),
  verifiesChecksums: boolean({
    flag: 'check-checksums',
    default: false,
    group: CAPTURE,
    doc: "skip packets with a wrong TCP checksum. With checksum offloading, that includes all of the capturing machine's own packets",
  }),
  clocksAhead: textList({
    flag: 'clock-ahead',
    group: CAPTURE,
    doc: 'clock offset of one of several captures, such as queue2.pcap=1.5s; negative if its clock was behind',
    check: clocksProblem,
  }),
  nsqdHttpAddresses: addressList({
    flag: 'nsqd-http-address',
    group: CAPTURE,
    doc: 'nsqd to ask every 10 seconds for the names of clients that connected before the capture, host:port. For live traffic, tsq sniff asks the local nsqd by default',
  }),
  maxBodyBytes: size({
    flag: 'max-body',
    default: 16 << 20,
    min: 0,
    // A request and its response must fit in one block of a recording.
    max: 56 << 20,
    group: HTTP,
    doc: 'keep at most this much of each captured body; a longer one is marked as truncated',
  }),
})

export const captureOptions = defineOptions({
  ...decodingOptions,
  interface: text({
    flag: 'i',
    default: '',
    group: LIVE,
    doc: 'network interface to capture on, in promiscuous mode. The default is all interfaces on Linux, and the loopback interface elsewhere',
  }),
  bpf: text({
    flag: 'bpf',
    default: '',
    group: LIVE,
    doc: 'capture filter in tcpdump syntax, replacing the one derived from --port',
  }),
  proxy: listenAddress({
    flag: 'proxy',
    default: '',
    group: LIVE,
    doc: 'instead of capturing, accept connections on this host:port and forward them to --proxy-to; needs no privileges',
    check: addressProblem,
  }),
  proxyTo: serverAddress({
    flag: 'proxy-to',
    use: { protocol: 'tcp', usualPort: 4150 },
    default: LOCAL_NSQD,
    group: LIVE,
    doc: 'nsqd or HTTP server that --proxy forwards to, host:port',
    check: addressProblem,
  }),
})

export type DecodingValues = OptionsOf<typeof decodingOptions>
export type Protocol = DecodingValues['protocol']
export type LiveValues = Omit<OptionsOf<typeof captureOptions>, keyof DecodingValues>

export function portsOf({ ports, protocol }: Pick<DecodingValues, 'ports' | 'protocol'>): Ports {
  const others = ports.length === 0
  if (protocol === 'nsq') return { nsqd: others ? [NSQD_TCP_PORT, NSQD_HTTP_PORT] : ports, others }
  return { nsqd: others ? HTTP_PORTS : ports, others, isRequest: REQUESTS.begins }
}

/** @throws {UsageError} if an HTTP proxy would forward to the default, which is nsqd's TCP port */
export function checkProxyTarget(protocol: Protocol, proxyTo: string): void {
  if (protocol === 'http' && proxyTo === LOCAL_NSQD)
    throw new UsageError("--proxy needs the HTTP server's address in --proxy-to, host:port")
}

/** Reports flags that do not apply to the chosen protocol. */
export function ignoreOtherProtocol(
  protocol: Protocol,
  ignore: (names: readonly string[], when: string) => void,
): void {
  const http = ['maxBodyBytes', 'redactedHeaders', 'routes']
  if (protocol === 'nsq') ignore(http, 'without --protocol=http')
  else ignore(['nsqdHttpAddresses'], 'with --protocol=http')
}

/** Reports flags that do not apply to the chosen source: files, a proxy or a live capture. */
export function ignoreOtherSources(
  files: readonly string[],
  proxy: string,
  ignore: (names: readonly string[], when: string) => void,
): void {
  const live = ['interface', 'bpf', 'headersOnly']
  if (files.length > 0) {
    ignore([...live, 'proxy', 'proxyTo'], 'when reading a file')
    if (!files.includes('-')) ignore(['forMs'], 'when reading a file')
    return
  }
  ignore(['clocksAhead'], 'without capture files')
  if (proxy === '') ignore(['proxyTo'], 'without --proxy')
  else
    ignore(
      [...live, 'nsqdHttpAddresses', 'ports', 'decapsulate', 'verifiesChecksums'],
      'with --proxy',
    )
}

/**
 * Returns the offsets in microseconds, by file.
 *
 * @throws {Error} for a file that is not among the captures
 */
export function clocksAhead(
  given: readonly string[],
  files: readonly string[],
): ReadonlyMap<string, number> {
  const clocks = new Map(given.map(parseClock))
  const unknown = clocks.keys().find((path) => !files.includes(path))
  if (unknown === undefined) return clocks
  throw new Error(`--clock-ahead names ${unknown}, which is not one of the captures`)
}

function parseClock(given: string): [path: string, us: number] {
  const at = given.lastIndexOf('=')
  const ms = parseDuration(given.slice(at + 1)) ?? Number.NaN
  return [given.slice(0, Math.max(0, at)), Math.round(ms * 1_000)]
}

function clocksProblem(given: readonly string[]): string | undefined {
  const isWrong = given.map(parseClock).some(([path, us]) => path === '' || Number.isNaN(us))
  return isWrong ? 'must be file=duration, such as queue2.pcap=1.5s' : undefined
}

export function addressProblem(address: string): string | undefined {
  return address === '' || isHostPort(address) ? undefined : 'must be host:port'
}

function parsePorts(given: string): readonly number[] {
  const ports = given.split(',').map(Number)
  if (ports.every((port) => Number.isInteger(port) && port > 0 && port < 65_536)) return ports
  throw new OptionValueError('must be a port or a comma-separated list of ports')
}
