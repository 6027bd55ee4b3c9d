// Hot: runs for every request on the fast path.
//
// This is not an HTTP parser. It matches a small subset of requests that can only be read in one way, and leaves all others,
// valid or not, to Node's parser (docs/dev/delivery.md#the-http-fast-path).
//
// head   => ("GET" | "POST" | "PUT") " " path ["?" query] " HTTP/1." ("0" | "1") CRLF (header CRLF)+ CRLF
// path   => "/" word ["/" word]
// header => name ": " value       a known name, at most once; printable ASCII without spaces at either end
//
// Longer paths are those of profiles and heap snapshots. Their download may take longer than the fast path waits for a response.

const MAX_HEAD_BYTES = 4 * 1024
const END_OF_HEAD = Buffer.from('\r\n\r\n')

const REQUEST_LINE =
  /^(GET|POST|PUT) ((\/[a-z]+(?:\/[a-z]+)?)(?:\?[\w!$%&'()*+,./:;=@~-]*)?) HTTP\/1\.([01])\r\n/
const HEADER = /([\w.-]+): ([!-~](?:[ -~]*[!-~])?)\r\n/y
const LENGTH = /^(?:0|[1-9]\d{0,8})$/

/** Headers that affect neither framing nor the connection, and the three that are interpreted here. Browsers send others. */
const KNOWN_HEADERS = [
  'connection',
  'content-length',
  'host',

  'accept',
  'accept-encoding',
  'accept-language',
  'authorization',
  'cache-control',
  'content-type',
  // Node's fetch sends it.
  'sec-fetch-mode',
  'user-agent',
  'x-tsq-worker',

  // Proxies
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-port',
  'x-forwarded-proto',
  'x-real-ip',

  // Tracing
  'baggage',
  'traceparent',
  'tracestate',
  'x-amzn-trace-id',
  'x-request-id',
]
/** By their usual spellings, since a lookup is faster than `toLowerCase`. */
const KNOWN_NAMES = new Map(
  KNOWN_HEADERS.flatMap((name) => [
    [name, name],
    [name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase()), name],
  ]),
)
/** The prefix of message headers. */
const KNOWN_PREFIX = 'x-nsqext-'

export interface RecognisedHead {
  readonly method: string
  readonly url: string
  readonly path: string
  /** By lower-case name, in the order in which they were sent. */
  readonly headers: Record<string, string>
  /** The request line and the headers, as they were sent. */
  readonly headText: string
  readonly keepsAlive: boolean
  readonly headBytes: number
  readonly bodyBytes: number
}

/** Returns the head that `bytes` begins with. Undefined if it is incomplete or outside the subset. */
export function recognise(bytes: Buffer): RecognisedHead | undefined {
  const end = bytes.indexOf(END_OF_HEAD)
  const headBytes = end + END_OF_HEAD.length
  if (end === -1 || headBytes > MAX_HEAD_BYTES) return undefined
  // Every line with its CRLF, without the empty one.
  const text = bytes.toString('latin1', 0, end + 2)
  const line = REQUEST_LINE.exec(text)
  if (line === null) return undefined
  const headers = headersIn(text, line[0].length)
  if (headers?.['host'] === undefined) return undefined
  const length = headers['content-length'] ?? '0'
  if (!LENGTH.test(length) || (line[1] === 'GET' && length !== '0')) return undefined
  const connection =
    headers['connection']?.toLowerCase() ?? (line[4] === '1' ? 'keep-alive' : 'close')
  const keepsAlive = connection === 'keep-alive'
  if (!keepsAlive && connection !== 'close') return undefined
  return {
    method: line[1]!,
    url: line[2]!,
    path: line[3]!,
    headers,
    headText: text,
    keepsAlive,
    headBytes,
    bodyBytes: Number(length),
  }
}

function headersIn(text: string, start: number): Record<string, string> | undefined {
  const headers: Record<string, string> = {}
  HEADER.lastIndex = start
  while (HEADER.lastIndex < text.length) {
    const header = HEADER.exec(text)
    if (header === null) return undefined
    const name = KNOWN_NAMES.get(header[1]!) ?? knownName(header[1]!.toLowerCase())
    if (name === undefined || headers[name] !== undefined) return undefined
    headers[name] = header[2]!
  }
  return headers
}

function knownName(name: string): string | undefined {
  return KNOWN_NAMES.has(name) || name.startsWith(KNOWN_PREFIX) ? name : undefined
}
