import {
  addressList,
  boolean,
  defineOptions,
  duration,
  float,
  integer,
  maskSecrets,
  type OptionsOf,
  readUrl,
  text,
  textList,
} from '@tsq/daemon'

import { addressProblem, sourceOptions } from '../common/sources.ts'
import { headerTokens, parseHeader } from './headers.ts'
import { SECRETS } from './redirects.ts'
import { parsePostUrl, UrlTemplate } from './url-template.ts'

const DEFAULT_CONTENT_TYPE = 'application/octet-stream'
const REQUESTS = 'Requests'
const TLS = 'TLS'

export const nsqToHttpOptions = defineOptions({
  topic: text({ flag: 'topic', default: '', doc: 'topic to consume' }),
  channel: text({ flag: 'channel', default: 'nsq_to_http', doc: 'channel to consume' }),
  ...sourceOptions(),
  concurrency: integer({
    flag: 'n',
    default: 100,
    min: 1,
    max: 100_000,
    group: REQUESTS,
    doc: 'maximum number of messages sent concurrently',
  }),
  post: addressList({
    flag: 'post',
    use: readUrl,
    group: REQUESTS,
    doc: 'URL to POST each message to, as the request body',
  }),
  get: addressList({
    flag: 'get',
    use: readUrl,
    group: REQUESTS,
    doc: 'URL to GET for each message; %s in the path or query is replaced by the message, %% by a percent sign',
  }),
  mode: text({
    flag: 'mode',
    default: 'hostpool',
    group: REQUESTS,
    doc: 'how to choose among several URLs: hostpool, round-robin, epsilon-greedy, or multicast to send to all',
  }),
  retries: integer({
    flag: 'retries',
    default: 0,
    min: 0,
    max: 1_000,
    group: REQUESTS,
    doc: 'number of retries before a failed message is requeued, with exponential backoff from 250ms to 10s',
  }),
  sample: float({
    flag: 'sample',
    default: 1,
    group: REQUESTS,
    doc: 'fraction of messages to send, 0.0 to 1.0; the rest are finished without being sent',
  }),
  contentType: text({
    flag: 'content-type',
    default: DEFAULT_CONTENT_TYPE,
    group: REQUESTS,
    doc: 'Content-Type of POST requests',
  }),
  headers: textList({
    flag: 'header',
    group: REQUESTS,
    doc: `request header, "Name: value"; ${Object.keys(headerTokens).join(' ')} in the value are replaced for each message`,
  }),
  connectTimeoutMs: duration({
    flag: 'http-client-connect-timeout',
    default: 2_000,
    min: 1,
    group: REQUESTS,
    doc: 'HTTP connection timeout',
  }),
  requestTimeoutMs: duration({
    flag: 'http-client-request-timeout',
    default: 20_000,
    min: 1,
    group: REQUESTS,
    doc: 'HTTP request timeout, including the response body',
  }),
  statusEvery: integer({
    flag: 'status-every',
    default: 250,
    min: 0,
    max: 10_000_000,
    doc: 'number of requests between latency reports; 0 to disable',
  }),
  tlsRootCaFile: text({
    flag: 'tls-root-ca-file',
    default: '',
    group: TLS,
    doc: 'PEM file of CA certificates to trust instead of the system trust store',
  }),
  tlsCert: text({
    flag: 'tls-cert',
    default: '',
    group: TLS,
    doc: 'PEM file of the client certificate',
  }),
  tlsKey: text({
    flag: 'tls-key',
    default: '',
    group: TLS,
    doc: 'PEM file of the private key for --tls-cert',
  }),
  tlsInsecureSkipVerify: boolean({
    flag: 'tls-insecure-skip-verify',
    default: false,
    group: TLS,
    doc: 'do not verify the server certificate',
  }),
})

export type NsqToHttpOptions = OptionsOf<typeof nsqToHttpOptions>

/** The first problem with the options, in NSQ's words and order. */
export function nsqToHttpProblem(values: NsqToHttpOptions): string | undefined {
  const { post, get, contentType, sample } = values
  const badHeader = values.headers.find((given) => parseHeader(given) === undefined)
  if (badHeader !== undefined) {
    return `--header value format should be 'key: value', not ${JSON.stringify(maskSecrets(badHeader))}`
  }
  if (values.topic === '' || values.channel === '') return '--topic and --channel are required'
  if (contentType !== DEFAULT_CONTENT_TYPE) {
    if (post.length === 0) return '--content-type only used with --post'
    if (contentType === '') return '--content-type requires a value when used'
  }
  const address = addressProblem(values.nsqdTcpAddresses, values.lookupdHttpAddresses)
  if (address !== undefined) return address
  if (post.length === 0 && get.length === 0) return '--get or --post required'
  if (post.length > 0 && get.length > 0) return 'use --get or --post not both'
  const badUrl = urlProblem(values)
  if (badUrl !== undefined) return badUrl
  if (sample < 0 || sample > 1) return 'ERROR: --sample must be between 0.0 and 1.0'
  if ((values.tlsCert === '') !== (values.tlsKey === '')) {
    return '--tls-cert and --tls-key must be given together'
  }
  return plainSecretProblem(values)
}

/** With a `--tls-` flag, the user expects that credentials are encrypted. */
function plainSecretProblem(values: NsqToHttpOptions): string | undefined {
  if (values.tlsRootCaFile === '' && values.tlsCert === '' && !values.tlsInsecureSkipVerify)
    return undefined
  const hasHeader = values.headers.some((one) =>
    SECRETS.has(one.split(':')[0]!.trim().toLowerCase()),
  )
  const plain = [...values.post, ...values.get].find(
    (url) => /^http:/i.test(url) && (hasHeader || /^[^/]*\/\/[^/?#]*@/.test(url)),
  )
  return (
    plain &&
    `${maskSecrets(plain)} would get credentials without TLS, although a --tls- flag is given; use an https URL`
  )
}

function urlProblem({ post, get }: NsqToHttpOptions): string | undefined {
  try {
    for (const url of post) parsePostUrl(url)
    for (const template of get) UrlTemplate.parse(template)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
