import { damage, type Random } from '@tsq/testing'

const MAX_REQUESTS = 30
const LONGEST_BODY = 20_000
/** Longer than a URL or a header may be. */
const HUGE = 100_000

const NAMES = ['t', 'u', 'e%23ephemeral']
const BAD_NAMES = ['bad%2Fname', '', '%', '*', '..', 'x'.repeat(65)]
const NODES = ['127.0.0.1:1', 'localhost', '%00', '[::1]:4151']
const METHODS = ['GET', 'POST', 'PUT', 'DELETE', 'HEAD', 'OPTIONS', 'PATCH', 'TRACE', 'PRI', 'x']
const PARAMETERS: Readonly<Record<string, readonly string[]>> = {
  node: NODES,
  format: ['json', 'text', 'prometheus', 'xml'],
  include_clients: ['true', 'false', '2'],
  binary: ['true', 'false', '1', 'maybe'],
  defer: ['0', '100', '-1', '1e3', '99999999999999999999'],
  limit: ['1', '0', '-1', '1000000'],
  range: ['1h', '24h', '1y'],
}
const BODIES = [
  '',
  'message',
  'one\ntwo\n\nthree',
  'debug',
  'info',
  '["127.0.0.1:1"]',
  '{"topic":"t","channel":"c"}',
  '{"topic":"t","body":"b","defer_ms":-1}',
  '{"action":"pause","targets":[{"topic":"t"},{}]}',
  '{"action":"create"}',
  '{"__proto__":{"topic":"t"}}',
  '[[[[[[',
]

/** The bytes that one connection sends, given the daemon's routes. */
export function oddRequests(random: Random, routes: readonly string[]): Buffer {
  const count = random.between(1, MAX_REQUESTS)
  const requests = Array.from({ length: count }, (_, i) => request(random, routes, i === count - 1))
  return damage(random, Buffer.concat(requests))
}

function request(random: Random, routes: readonly string[], isLast: boolean): Buffer {
  const [usual = '', path = ''] = random.pick(routes).split(' ')
  const method = random.chance(0.9) ? usual : random.pick(METHODS)
  const version = random.chance(0.99) ? 'HTTP/1.1' : random.pick(['HTTP/1.0', 'HTTP/9.9', ''])
  const head = [
    `${method} ${target(random, path)} ${version}`,
    random.chance(0.99) ? 'Host: daemon' : 'X-Nobody: is asked',
    // Without it the connection would stay open until a timeout.
    ...(isLast ? ['Connection: close'] : []),
    ...(random.chance(0.03) ? [oddHeader(random)] : []),
  ].join('\r\n')
  const hasBody = usual !== 'GET' || random.chance(0.05)
  const framed = hasBody ? framedBody(random, bodyOf(random)) : Buffer.from('\r\n\r\n')
  return Buffer.concat([Buffer.from(head), framed])
}

function target(random: Random, path: string): string {
  const name = (): string => random.pick(random.chance(0.95) ? NAMES : BAD_NAMES)
  const filled = path
    .replace('NAME', name)
    .replace('CHANNEL', name)
    .replace('NODE', () => random.pick(NODES))
  const others = Object.entries(PARAMETERS)
    .filter(() => random.chance(0.1))
    .map(([parameter, values]) => `${parameter}=${random.pick(values)}`)
  const parameters = [`topic=${name()}`, `channel=${name()}`, ...others]
  if (random.chance(0.005)) parameters.push('x='.padEnd(HUGE, 'y'))
  return `${filled}?${parameters.join('&')}`
}

function oddHeader(random: Random): string {
  return random.pick([
    'Expect: 100-continue',
    'Upgrade: websocket\r\nConnection: upgrade',
    'Accept-Encoding: gzip;q=nine',
    'Authorization: Basic =',
    'Cookie: a=b; c',
    'Last-Event-ID: -1',
    'Content-Length: 3',
    'Transfer-Encoding: gzip',
    `X-Huge: ${'x'.repeat(HUGE)}`,
    'X-Many: 1\r\n'.repeat(2_000).trimEnd(),
  ])
}

function bodyOf(random: Random): Buffer {
  return random.chance(0.8)
    ? Buffer.from(random.pick(BODIES))
    : random.bytes(random.below(LONGEST_BODY))
}

/** The rest of the head, and the body: with a correct length, a wrong length, or chunked. */
function framedBody(random: Random, body: Buffer): Buffer {
  const withLength = (length: number): Buffer =>
    Buffer.concat([Buffer.from(`\r\nContent-Length: ${length}\r\n\r\n`), body])
  return random.weighted([
    [40, () => withLength(body.length)],
    [1, () => withLength(body.length + random.between(-3, 3))],
    [1, () => withLength(Number.MAX_SAFE_INTEGER)],
    [10, () => chunked(random, body)],
  ])()
}

function chunked(random: Random, body: Buffer): Buffer {
  const parts: Buffer[] = [Buffer.from('\r\nTransfer-Encoding: chunked\r\n\r\n')]
  const longest = random.pick([1, 10, LONGEST_BODY])
  for (let at = 0; at < body.length;) {
    const chunk = body.subarray(at, at + random.between(1, longest))
    const size = random.chance(0.999) ? chunk.length.toString(16) : random.pick(['-1', 'x', 'ff'])
    parts.push(Buffer.from(`${size}\r\n`), chunk, Buffer.from('\r\n'))
    at += chunk.length
  }
  parts.push(Buffer.from(random.chance(0.95) ? '0\r\n\r\n' : '0\r\nTrailer: x\r\n\r\n'))
  return Buffer.concat(parts)
}
