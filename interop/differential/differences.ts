// The deliberate differences from nsqd 1.3.0. Every entry is also documented in docs/differences.md.
import type { Observation, Seen } from './player.ts'

/** What the two nsqds showed at the same step. */
export interface Pair {
  readonly theirs: Observation
  readonly ours: Observation
}

export interface Difference {
  readonly name: string
  readonly reason: string
  /** Removes the difference and nothing else. Absent when the generator avoids it. */
  readonly reconcile?: (pair: Pair) => Pair
  /** The rest of the script cannot be compared. */
  readonly endsScript?: boolean
}

const TOPOLOGY_KEYS = ['topology_region', 'topology_zone', 'global_msg_count']
const LAG_KEYS = ['lag', 'durability', 'node', 'flow']

const SELECTOR_REFUSALS = [
  'parameter "channel" is not supported here; this route takes topic, dry_run, cluster, request_id',
  'parameter "channel" is not supported here; this route takes topic, dry_run, cluster, request_id, tombstone',
  'parameter "topic" is given more than once',
].map((detail) => JSON.stringify({ message: 'UNSUPPORTED_ARG', detail }))

export const differences: readonly Difference[] = [
  {
    name: 'MPUB names its error code once',
    reason: 'the reference doubles it: E_BAD_TOPIC E_BAD_TOPIC MPUB topic name …',
    reconcile: ({ theirs, ours }) => ({
      theirs: mapResponses(theirs, (text) =>
        text.replace('1 E_BAD_TOPIC E_BAD_TOPIC MPUB', '1 E_BAD_TOPIC MPUB'),
      ),
      ours,
    }),
  },
  {
    name: 'the error before a close can be read',
    reason: 'the reference resets a connection with unread input, which loses the error frame',
    reconcile: ({ theirs, ours }) => {
      const connections = mapSeen(theirs, (their, on) => {
        const our = ours.connections[on]
        if (their.state !== 'reset' || our?.state !== 'ended') return their
        const last = our.responses.at(-1)
        const isLost =
          last?.startsWith('1 E_') === true && our.responses.length === their.responses.length + 1
        const responses = isLost ? [...their.responses, last] : their.responses
        return { ...their, responses, state: 'ended' }
      })
      return { theirs: { ...theirs, connections }, ours }
    },
  },
  {
    name: "handshake errors use OpenSSL's wording",
    reason: 'the reference has those of Go',
    reconcile: ({ theirs, ours }) => ({
      theirs: mapResponses(theirs, withoutHandshakeReason),
      ours: mapResponses(ours, withoutHandshakeReason),
    }),
  },
  {
    name: 'recent Unicode characters are not escaped in errors',
    reason: 'Go 1.19 does not know them yet, and escapes them',
    reconcile: ({ theirs, ours }) => ({
      theirs: mapResponses(theirs, withoutEscapes),
      ours: mapResponses(ours, withoutEscapes),
    }),
  },
  {
    name: 'deleting a topic fails no publish',
    reason:
      'while the reference deletes a topic, publishes to it fail with exiting; ours is gone at once and made anew',
    reconcile: ({ theirs, ours }) => {
      const isExiting =
        theirs.http?.body.includes('"EXITING"') === true ||
        Object.values(theirs.connections).some(
          ({ responses }) => responses.at(-1)?.endsWith(' failed exiting') === true,
        )
      return isExiting ? { theirs: ours, ours } : { theirs, ours }
    },
    endsScript: true,
  },
  {
    name: 'emptying and deleting refuse a selector that they would ignore',
    reason: 'the reference ignores channel= on a topic route, and a second topic=',
    reconcile: ({ theirs, ours }) => {
      const isRefused = ours.http?.status === 400 && SELECTOR_REFUSALS.includes(ours.http.body)
      return isRefused ? { theirs: ours, ours } : { theirs, ours }
    },
    endsScript: true,
  },
  {
    name: 'a delay over the limit is explained',
    reason: 'INVALID_DEFER has a detail that names the flag',
    reconcile: ({ theirs, ours }) => {
      const body = ours.http?.body.replace(/^(\{"message":"INVALID_DEFER"),"detail":.*/, '$1}')
      return { theirs, ours: { ...ours, http: ours.http && { ...ours.http, body: body! } } }
    },
  },
  {
    name: 'topology is reported',
    reason:
      'IDENTIFY, /info and /stats have the keys of topology-aware consumption, which came after the release',
    reconcile: ({ theirs, ours }) => ({
      theirs,
      ours: {
        ...mapResponses(ours, withoutTopologyText),
        http: ours.http && { ...ours.http, body: withoutKeys(ours.http.body, TOPOLOGY_KEYS) },
      },
    }),
  },
  {
    name: '/info names features',
    reason: 'what nsqd has that the reference does not, behind its keys',
    reconcile: ({ theirs, ours }) => ({
      theirs,
      ours: {
        ...ours,
        http: ours.http && { ...ours.http, body: withoutKeys(ours.http.body, ['features']) },
      },
    }),
  },
  {
    name: '/stats reports lag',
    reason:
      'the age of the oldest message, the pace, the level of durability, and what the node takes are behind the keys of the reference',
    reconcile: ({ theirs, ours }) => ({
      theirs,
      ours: {
        ...ours,
        http: ours.http && { ...ours.http, body: withoutKeys(ours.http.body, LAG_KEYS) },
      },
    }),
  },
  {
    name: 'an emptied list of nsqlookupds is []',
    reason: 'the reference says null when it was emptied with null',
    reconcile: ({ theirs, ours }) =>
      theirs.http?.body === 'null' && ours.http?.body === '[]'
        ? { theirs: { ...theirs, http: { ...theirs.http, body: '[]' } }, ours }
        : { theirs, ours },
  },
  {
    name: 'plain HTTP on the HTTPS port is explained',
    reason: 'by GET, HEAD, POST and PUT, which OpenSSL knows; the reference knows OPTIONS too',
  },
  {
    name: '/debug is for Node',
    reason:
      'what Go tells of itself means nothing here; only paths, methods and bad input are compared',
  },
  {
    name: 'auth patterns match whole names',
    reason: 'in the reference any part may match; the scripts anchor theirs',
  },
  {
    name: 'skippable snappy chunks may have any length',
    reason: 'as the format says; the reference closes for one of more than 76,490 bytes',
  },
  {
    name: 'a corrupt deflate stream is read no further',
    reason: 'the reference takes what comes out before the break for a command, and answers it',
  },
  {
    name: 'IDENTIFY after an upgrade is refused',
    reason: 'the reference may then send outside the layer',
  },
  {
    name: "malformed HTTP follows Node's parser",
    reason:
      'requests after an empty line or without a version, other versions, a broken chunk and the target *',
  },
  {
    name: 'an invalid publish creates no topic',
    reason:
      'the reference makes the topic before it looks at the body of MPUB and /mpub, or at the delay of /pub',
  },
  {
    name: 'numbers do not wrap',
    reason: 'RDY, DPUB and REQ past 64 bits are too large; in the reference 2^64 + 1 is 1',
  },
  {
    name: 'sample_rate is exact',
    reason: 'the reference delivers one percent more than it is asked for',
  },
  {
    name: 'a message on its first attempt is redelivered as soon as its connection closes',
    reason: 'in the reference they wait for their timeout',
  },
  {
    name: 'messages do not wait in an output buffer',
    reason:
      'the reference holds them for up to output_buffer_timeout, or without end when that is -1',
  },
  {
    name: 'timeouts and delays have millisecond precision',
    reason: 'the reference looks every 100 ms, at 20 channels, and at new ones only after 5 s',
  },
  {
    name: 'a repeated IDENTIFY takes full effect',
    reason: 'the reference reports it, but beats and delivers as the first one said',
  },
  {
    name: 'pub_counts has every topic',
    reason: 'the reference lists one of them at random',
  },
]

function withoutHandshakeReason(text: string): string {
  return text.replace(/^(1 E_IDENTIFY_FAILED IDENTIFY failed) .*$/s, '$1')
}

/** Characters that Go's literals escape numerically. Responses are shown byte by byte. */
function withoutEscapes(text: string): string {
  return text.replaceAll(/\\u([0-9a-f]{4})|\\U([0-9a-f]{8})/g, (_, short?: string, long?: string) =>
    Buffer.from(String.fromCodePoint(Number.parseInt(short ?? long ?? '', 16))).toString('latin1'),
  )
}

/** From the answer to IDENTIFY. */
function withoutTopologyText(text: string): string {
  return text.replace(',"topology_region":"","topology_zone":""}', '}')
}

/** From masked JSON, which has a key a line. */
function withoutKeys(body: string, keys: readonly string[]): string {
  if (!keys.some((key) => body.includes(`"${key}":`))) return body
  return JSON.stringify(
    JSON.parse(body, (key, value: unknown) => (keys.includes(key) ? undefined : value)),
    undefined,
    1,
  )
}

function mapSeen(
  seen: Observation,
  change: (seen: Seen, on: number) => Seen,
): Observation['connections'] {
  return Object.fromEntries(
    Object.entries(seen.connections).map(([on, one]) => [on, change(one, Number(on))]),
  )
}

function mapResponses(seen: Observation, change: (text: string) => string): Observation {
  const connections = mapSeen(seen, (one) => ({ ...one, responses: one.responses.map(change) }))
  return { ...seen, connections }
}
