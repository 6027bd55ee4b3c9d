// Generates what a connection sends: mostly ordinary requests, some of them changed in ways that parsers disagree about.

import type { Random } from '@tsq/testing'

export const MAX_MSG_SIZE = 3_000
export const MAX_BODY_SIZE = 6_000

interface Draft {
  line: string
  headers: string[]
  body: string
}

const PARAMETERS = [
  'defer=100',
  'defer=x',
  'key=k%201',
  'id=7',
  'ttl=30s',
  'answer=id',
  'channel=c',
  'topic=b',
  'x=%zz',
  'a;b',
]
const TOPICS = ['a', 'a', 'a', 'b', 'b', 'e%23ephemeral', 'bad!']
const HARMLESS_HEADERS = [
  'Accept: */*',
  'accept-encoding: gzip, deflate',
  'Connection: keep-alive',
  'Content-Type: application/json',
  'User-Agent: Go-http-client/1.1',
  'sec-fetch-mode: cors',
  'X-Forwarded-For: 10.0.0.1, 10.0.0.2',
  'X-Forwarded-Host: example.com',
  'traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  'X-Nsqext-Tenant: a "b" c',
  'x-nsqext-z_1: 1',
]
const ODD_HEADERS = [
  'Connection: close',
  'Connection: Close',
  'Connection: keep-alive, close',
  'Connection: upgrade',
  'Proxy-Connection: close',
  'Upgrade: h2c',
  'Expect: 100-continue',
  'Expect: other',
  'Transfer-Encoding: chunked',
  'Transfer-Encoding: identity',
  'Transfer-Encoding : chunked',
  'Transfer_Encoding: chunked',
  'Content-Length: 1',
  'Content_Length: 1',
  'Host: other',
  'Origin: http://elsewhere',
  'Sec-Fetch-Site: cross-site',
  'Authorization: Bearer wrong',
  'X-Nsqext-Tenant: second',
  'X-Nsqext-Name: \xc3\xa9',
  'X-Nsqext-Empty:',
  'X-Nsqext-Padded:  a ',
  'X-Nsqext-: a',
  'X-Nsqext-A.b: a',
  'Accept: a\nContent-Length: 2',
  'Accept: a\rTransfer-Encoding: chunked',
  ' folded',
  '\tfolded',
  '__proto__: a',
  ': a',
  `Accept: ${'a'.repeat(3_950)}`,
  `Accept: ${'a'.repeat(17_000)}`,
]
const ODD_LENGTHS = [
  '0$',
  '+$',
  '-$',
  '$ ',
  ' $',
  '\t$',
  '$, $',
  '$.0',
  '0x$',
  '$e0',
  '',
  '0',
  '$0',
]
const ODD_BYTES = '\0\t\n\r :#?%/"\\^`{|<[\x7f\x80\xa0\xff0aA'
const ODD_LINES = [
  'GET /pub?topic=a HTTP/1.1',
  'PUT /pub?topic=a HTTP/1.1',
  'post /pub?topic=a HTTP/1.1',
  'POST /PUB?topic=a HTTP/1.1',
  'POST /pub/?topic=a HTTP/1.1',
  'POST /p%75b?topic=a HTTP/1.1',
  'POST /pubs?topic=a HTTP/1.1',
  'POST /pub HTTP/1.1',
  'POST /pub? HTTP/1.1',
  'POST /pub?topic=e#ephemeral HTTP/1.1',
  'POST http://x/pub?topic=a HTTP/1.1',
  'POST  /pub?topic=a HTTP/1.1',
  'POST /pub?topic=a HTTP/1.2',
  'POST /pub?topic=a HTTP/2.0',
  'POST /pub?topic=a',
  '\r\nPOST /pub?topic=a HTTP/1.1',
]
const OTHER_ROUTES = ['GET /message', 'POST /message/cancel', 'PUT /topic/settings']
/** A body that a parser would run if it got the length wrong. */
const SMUGGLED = 'POST /pub?topic=b HTTP/1.1\r\nHost: x\r\nContent-Length: 8\r\n\r\nsmuggled'

const CHANGES: readonly ((draft: Draft, random: Random) => void)[] = [
  (draft, random) => insert(draft.headers, random.pick(ODD_HEADERS), random),
  (draft, random) => insert(draft.headers, random.pick(ODD_HEADERS), random),
  (draft, random) => insert(draft.headers, random.pick(draft.headers), random),
  (draft, random) => draft.headers.splice(random.below(draft.headers.length), 1),
  (draft, random) => (draft.line = random.pick(ODD_LINES)),
  (draft) => (draft.line = draft.line.replace('1.1', '1.0')),
  (draft, random) => setFraming(draft, `Content-Length: ${oddLength(draft, random)}`),
  (draft, random) => setFraming(draft, `Content-Length: ${random.below(draft.body.length + 9)}`),
  (draft) => {
    setFraming(draft, 'Transfer-Encoding: chunked')
    draft.body = `${draft.body.length.toString(16)}\r\n${draft.body}\r\n0\r\n\r\n`
  },
]

/** Each odd line, header and length once, in an otherwise ordinary request that another follows at once. */
export function listedStreams(): Buffer[] {
  const [line, length, body] = ['POST /pub?topic=a HTTP/1.1', 'Content-Length: 2', 'ab']
  const drafts: Draft[] = [
    ...ODD_LINES.map((odd) => ({ line: odd, headers: [length], body })),
    ...ODD_HEADERS.map((odd) => ({ line, headers: [length, odd], body })),
    ...ODD_LENGTHS.map((odd) => ({
      line,
      headers: [`Content-Length: ${odd.split('$').join('2')}`],
      body,
    })),
    ...OTHER_ROUTES.map((route) => ({ line: `${route}?topic=a HTTP/1.1`, headers: [], body: '' })),
  ]
  return drafts.map((one) => {
    const head = [one.line, 'Host: x', ...one.headers].join('\r\n')
    return Buffer.from(`${head}\r\n\r\n${one.body}${SMUGGLED}`, 'latin1')
  })
}

/** One to four requests, in the pieces in which they arrive. */
export function randomStream(random: Random): Buffer[] {
  let text = ''
  const cuts: number[] = []
  for (let count = random.between(1, 4); count > 0; count--) {
    const request = randomRequest(random)
    if (random.chance(0.2)) cuts.push(text.length + request.indexOf('\r\n\r\n') + 4)
    text += request
    if (random.chance(0.5)) cuts.push(text.length)
  }
  if (random.chance(0.05)) text = text.slice(0, random.below(text.length))
  while (random.chance(0.4)) cuts.push(random.below(text.length))
  // A section that arrives byte by byte.
  if (random.chance(0.03))
    for (let i = 0, at = random.below(text.length); i < 12; i++) cuts.push(at + i)
  const bytes = Buffer.from(text, 'latin1')
  const bounds = [0, ...cuts.toSorted((a, b) => a - b), bytes.length]
  return bounds
    .slice(1)
    .map((end, i) => bytes.subarray(bounds[i], end))
    .filter(({ length }) => length > 0)
}

function randomRequest(random: Random): string {
  const draft = random.chance(0.25) ? otherRequest(random) : ordinaryRequest(random)
  while (random.chance(0.2) && draft.headers.length > 0) random.pick(CHANGES)(draft, random)
  let head = `${[draft.line, ...draft.headers].join('\r\n')}\r\n\r\n`
  while (random.chance(0.12)) {
    const at = random.below(head.length)
    const byte = random.chance(0.7)
      ? ODD_BYTES[random.below(ODD_BYTES.length)]!
      : String.fromCharCode(random.below(256))
    head = head.slice(0, at) + (random.chance(0.8) ? byte : '') + head.slice(at + random.below(2))
  }
  return head + draft.body
}

function ordinaryRequest(random: Random): Draft {
  const kind = random.pick(['pub', 'pub', 'pub', 'lines', 'binary'])
  const query = [`topic=${random.pick(TOPICS)}`]
  if (kind === 'binary') query.push('binary=true')
  while (random.chance(0.15)) query.push(random.pick(PARAMETERS))
  const count = kind === 'pub' ? 1 : random.between(1, 4)
  const messages = Array.from({ length: count }, () => randomMessage(random))
  const body =
    kind === 'binary'
      ? int32(count) + messages.map((message) => int32(message.length) + message).join('')
      : messages.join('\n')
  const headers = HARMLESS_HEADERS.filter(() => random.chance(0.15))
  insert(headers, 'Host: example.com:4151', random)
  insert(headers, `${random.pick(['Content-Length', 'content-length'])}: ${body.length}`, random)
  if (random.chance(0.95)) insert(headers, `Authorization: Bearer s${random.below(4)}`, random)
  const path = kind === 'pub' ? '/pub' : '/mpub'
  return { line: `POST ${path}?${query.join('&')} HTTP/1.1`, headers, body }
}

/** A request to another route, usually without a body. */
function otherRequest(random: Random): Draft {
  const route = random.pick(OTHER_ROUTES)
  const body = random.chance(0.2) ? random.pick(['{}', SMUGGLED]) : ''
  const headers = ['Host: example.com:4151', `Authorization: Bearer s${random.below(4)}`]
  if (body !== '' || random.chance(0.5)) insert(headers, `Content-Length: ${body.length}`, random)
  return { line: `${route}?topic=a HTTP/1.1`, headers, body }
}

function randomMessage(random: Random): string {
  if (random.chance(0.03)) return 'x'.repeat(MAX_MSG_SIZE + random.between(-1, 1))
  if (random.chance(0.05)) return random.pick(['', '\r\n\r\n', '0\r\n\r\n', SMUGGLED])
  return random.bytes(random.between(1, 24)).toString('latin1')
}

function oddLength({ body }: Draft, random: Random): string {
  return random.pick(ODD_LENGTHS).split('$').join(String(body.length))
}

function setFraming(draft: Draft, header: string): void {
  draft.headers = draft.headers.map((old) => (/^content-length/i.test(old) ? header : old))
}

function insert(headers: string[], header: string, random: Random): void {
  headers.splice(random.between(0, headers.length), 0, header)
}

function int32(value: number): string {
  return String.fromCharCode(0, 0, value >> 8, value & 0xff)
}
