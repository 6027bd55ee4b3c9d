import { custom, defineOptions, duration, OptionValueError, text, textList } from '@tsq/daemon'
import { parseSize } from '@tsq/protocol'

import { portsOf, type SniffOptions, sniffOptions } from '../command/options.ts'
import type { Ports } from '../tcp/introduction.ts'

const {
  interface: networkInterface,
  bpf,
  forMs,
  proxy,
  proxyTo,
  ports,
  tlsKeyLog,
  decapsulate,
} = sniffOptions

export const recordOptions = defineOptions({
  output: text({
    flag: 'output',
    default: 'nsq-%Y%m%d-%H%M%S.tsqrec',
    doc: 'where to write; %Y %m %d %H %M %S stand for the time at which a file begins, and .gz at the end packs it',
  }),
  maxBytes: custom<number>({
    flag: 'max-size',
    default: 0,
    typeName: 'size',
    doc: 'begin a new file when one is that big, such as 100MB',
    parse: readSize,
    format: String,
    accepts: (value): value is number => typeof value === 'number' && value >= 0,
  }),
  maxAgeMs: duration({ flag: 'max-age', default: 0, doc: 'begin a new file after this time' }),
  redacted: textList({
    flag: 'redact',
    doc: 'hide a field of JSON bodies, such as customer.name. Bodies that are no JSON are then hidden whole',
  }),
  interface: networkInterface,
  bpf,
  forMs,
  proxy,
  proxyTo,
  ports: {
    ...ports,
    doc: 'where nsqd listens. Unless given, 4150 and 4151, and in files every port where somebody speaks NSQ',
  },
  tlsKeyLog,
  decapsulate,
})

/** Where publishes are looked for: many producers publish over HTTP. */
export function publishPorts(given: Pick<SniffOptions, 'ports'>): Ports {
  return given.ports.length === 0 ? { nsqd: [4150, 4151], others: true } : portsOf(given)
}

/** Such as 100MB or 5G. */
function readSize(given: string): number {
  const bytes = parseSize(given)
  if (bytes === undefined) throw new OptionValueError('must be a size such as 100MB')
  return bytes
}
