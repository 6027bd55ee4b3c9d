import {
  boolean,
  defineOptions,
  duration,
  integer,
  type OptionsOf,
  text,
  textList,
} from '@tsq/daemon'

import { addressProblem, captureOptions, LIVE } from '../pipeline/options.ts'

const OUTPUT = 'Output'

export const sniffOptions = defineOptions({
  ...captureOptions,
  forMs: duration({
    flag: 'for',
    default: 0,
    group: LIVE,
    doc: 'stop a live capture or a pipe after this time; 0 to run until Ctrl-C',
  }),
  headersOnly: boolean({
    flag: 'headers-only',
    default: false,
    group: LIVE,
    doc: 'capture only the first 128 bytes of each packet, which is much cheaper but omits most bodies',
  }),
  metricsAddress: text({
    flag: 'metrics-address',
    default: '',
    group: LIVE,
    doc: 'serve Prometheus metrics, such as handler latencies, on this host:port',
    check: addressProblem,
  }),
  json: boolean({ flag: 'json', default: false, group: OUTPUT, doc: 'print JSON' }),
  html: boolean({
    flag: 'html',
    default: false,
    group: OUTPUT,
    doc: 'print the summary as an HTML page with histograms and a timeline for each connection',
  }),
  maxShownBytes: integer({
    flag: 'body',
    default: 256,
    min: 0,
    max: 1 << 20,
    group: OUTPUT,
    doc: 'maximum number of bytes to show of each message; 0 for none',
  }),
  redacted: textList({
    flag: 'redact',
    group: OUTPUT,
    doc: 'mask a field of JSON bodies, such as customer.name. Bodies that are not JSON are then masked entirely',
  }),
})

export type SniffOptions = OptionsOf<typeof sniffOptions>
