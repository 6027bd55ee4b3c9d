import {
  addressList,
  boolean,
  custom,
  defineOptions,
  duration,
  integer,
  isHostPort,
  type OptionsOf,
  OptionValueError,
  text,
  textList,
} from '@tsq/daemon'
import { parseDuration } from '@tsq/protocol'

const NSQD_PORT = 4150
const LIVE = 'Live'
const OUTPUT = 'Output'

export const sniffOptions = defineOptions({
  interface: text({
    flag: 'i',
    default: '',
    group: LIVE,
    doc: 'the network interface to listen on. Unless given, all of them; where the system has no name for that, the loopback',
  }),
  bpf: text({
    flag: 'bpf',
    default: '',
    group: LIVE,
    doc: 'what to capture, in the words of tcpdump, instead of the ports of nsqd',
  }),
  headersOnly: boolean({
    flag: 'headers-only',
    default: false,
    group: LIVE,
    doc: 'capture the first 128 bytes of each packet: a hundredth of the work, without most bodies',
  }),
  nsqdHttpAddresses: addressList({
    flag: 'nsqd-http-address',
    group: LIVE,
    doc: 'an nsqd to ask who was subscribed before the capture began, host:port. Unless given, the one on this machine, if it answers',
  }),
  forMs: duration({
    flag: 'for',
    default: 0,
    group: LIVE,
    doc: 'end after this time; 0 to go on until Ctrl-C',
  }),
  proxy: text({
    flag: 'proxy',
    default: '',
    group: LIVE,
    doc: 'capture nothing, but take connections at this address, host:port, and pass them on to nsqd: needs no rights',
    check: addressProblem,
  }),
  proxyTo: text({
    flag: 'proxy-to',
    default: `127.0.0.1:${NSQD_PORT}`,
    group: LIVE,
    doc: 'the nsqd behind --proxy, host:port',
    check: addressProblem,
  }),
  ports: custom<readonly number[]>({
    flag: 'port',
    default: [],
    typeName: 'port,...',
    doc: `where nsqd listens. Unless given, ${NSQD_PORT}, and in files every port where somebody speaks NSQ`,
    parse: parsePorts,
    format: (ports) => ports.join(','),
    accepts: (value): value is readonly number[] => Array.isArray(value),
  }),
  tlsKeyLog: text({
    flag: 'tls-keylog',
    default: '',
    doc: "a file with the secrets of TLS connections, so that these can be read: what clients on Node write with node's own --tls-keylog, and nsqd with its",
  }),
  checksSums: boolean({
    flag: 'check-checksums',
    default: false,
    doc: 'pass over packets whose TCP checksum is wrong. What a machine sends itself often has none yet when it is captured',
  }),
  clocksAhead: textList({
    flag: 'clock-ahead',
    doc: 'by how much the clock was ahead where one of several captures was made, such as queue2.pcap=1.5s; negative if it was behind',
    check: clocksProblem,
  }),
  decapsulate: boolean({
    flag: 'decapsulate',
    default: false,
    doc: 'look into tunnels: VXLAN, GRE, IP in IP',
  }),
  metricsAddress: text({
    flag: 'metrics-address',
    default: '',
    group: LIVE,
    doc: 'tell Prometheus here, host:port, what happened since the start, such as how long consumers work on a message',
    check: addressProblem,
  }),
  json: boolean({ flag: 'json', default: false, group: OUTPUT, doc: 'print JSON' }),
  html: boolean({
    flag: 'html',
    default: false,
    group: OUTPUT,
    doc: 'print the summary as a page with histograms and a timeline of each connection: summary --html > page.html',
  }),
  maxShownBytes: integer({
    flag: 'body',
    default: 256,
    min: 0,
    max: 1 << 20,
    group: OUTPUT,
    doc: 'how many bytes of a message are shown; 0 for none',
  }),
  redacted: textList({
    flag: 'redact',
    group: OUTPUT,
    doc: 'hide a field of JSON bodies, such as customer.name. Bodies that are no JSON are then hidden whole',
  }),
})

export type SniffOptions = OptionsOf<typeof sniffOptions>

/** The ports to look at, and what to capture. */
export function portsOf({ ports }: Pick<SniffOptions, 'ports'>) {
  return { nsqd: ports.length === 0 ? [NSQD_PORT] : ports, others: ports.length === 0 }
}

/**
 * Microseconds, by file.
 *
 * @throws {Error} for a file that isn't read
 */
export function clocksAhead(
  given: readonly string[],
  files: readonly string[],
): ReadonlyMap<string, number> {
  const clocks = new Map(given.map(clockIn))
  const unknown = [...clocks.keys()].find((path) => !files.includes(path))
  if (unknown === undefined) return clocks
  throw new Error(`--clock-ahead names ${unknown}, which is none of the captures`)
}

function clockIn(given: string): [path: string, us: number] {
  const at = given.lastIndexOf('=')
  return [given.slice(0, at), (parseDuration(given.slice(at + 1)) ?? Number.NaN) * 1_000]
}

function clocksProblem(given: readonly string[]): string | undefined {
  const isWrong = given.map(clockIn).some(([path, us]) => path === '' || Number.isNaN(us))
  return isWrong ? 'must be file=duration, such as queue2.pcap=1.5s' : undefined
}

function addressProblem(address: string): string | undefined {
  return address === '' || isHostPort(address) ? undefined : 'must be host:port'
}

function parsePorts(given: string): readonly number[] {
  const ports = given.split(',').map(Number)
  if (ports.every((port) => Number.isInteger(port) && port > 0 && port < 65_536)) return ports
  throw new OptionValueError('must be a port, or several with commas')
}
