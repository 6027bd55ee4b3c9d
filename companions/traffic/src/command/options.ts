import {
  boolean,
  defineOptions,
  duration,
  integer,
  listenAddress,
  type OptionsOf,
  textList,
} from '@tsq/daemon'

import { routesProblem } from '../http/route.ts'
import { addressProblem, captureOptions, HTTP, LIVE } from '../pipeline/options.ts'

const OUTPUT = 'Output'
const MASKING = 'Masking'

export const httpOptions = defineOptions({
  keepsCredentials: boolean({
    flag: 'keep-credentials',
    default: false,
    group: MASKING,
    doc: 'do not mask Authorization, Proxy-Authorization, Cookie and Set-Cookie, nor other secrets in requests and messages unless --redact-secrets is given',
  }),
  redactsSecrets: boolean({
    flag: 'redact-secrets',
    default: true,
    defaultFrom: ({ keepsCredentials }) => keepsCredentials !== true,
    defaultText: 'true without --keep-credentials',
    group: MASKING,
    doc: 'mask fields, parameters and headers with the usual names of secrets, such as password, access_token and X-Api-Key. With --redact-secrets=false, only the Authorization and cookies of HTTP are masked',
  }),
  redactedHeaders: textList({
    flag: 'redact-header',
    group: HTTP,
    doc: 'mask this header too, such as X-Api-Key',
    check: (names) =>
      names.every((name) => /^[\w.-]+(?:, ?[\w.-]+)*$/.test(name))
        ? undefined
        : 'must be the name of a header',
  }),
  routes: textList({
    flag: 'route',
    group: HTTP,
    doc: 'count matching paths as one route, such as /users/:name or /static/*. Numbers and other ids are recognised without it',
    check: routesProblem,
  }),
})

export type HttpValues = OptionsOf<typeof httpOptions>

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
  metricsAddress: listenAddress({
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
    doc: "mask a field of JSON bodies, such as customer.name, 'keys[].token' or '**.password'. With --protocol=http it also masks that field of forms and queries. Other bodies are then masked entirely",
  }),
  ...httpOptions,
})

export type SniffOptions = OptionsOf<typeof sniffOptions>
