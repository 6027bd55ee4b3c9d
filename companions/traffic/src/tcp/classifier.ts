// Decides whether a connection is NSQ, and which side is the client.

import { MAGIC_V1, MAGIC_V2 } from '@tsq/protocol'

import { NULL_LISTENER } from './half-stream.ts'
import type {
  Connection,
  ConnectionListener,
  Endpoint,
  OnConnection,
  StreamListener,
} from './stream.ts'
import type { Side, TrackedConnection } from './tracked-connection.ts'

/** The first bytes that clients of nsqd and of nsqlookupd send. */
const MAGICS = [MAGIC_V2, MAGIC_V1].map((magic) => Buffer.from(magic))

export interface Ports {
  /** Where nsqd listens. */
  readonly nsqd: readonly number[]
  /** Whether to also decode connections on other ports that begin with NSQ's magic bytes. */
  readonly others: boolean
  /** For a protocol other than NSQ: recognises the bytes that a client sends first, in place of the magic. */
  readonly isRequest?: (bytes: Uint8Array) => boolean
}

/** Classifies each connection by its ports and first bytes, and then reports it to `onConnection`. */
export class ConnectionClassifier {
  /** Ports that are not watched, on which a client began with NSQ's magic bytes. */
  readonly detectedPorts = new Set<number>()
  readonly #ports: Ports
  readonly #onConnection: OnConnection
  #count = 0

  constructor(ports: Ports, onConnection: OnConnection) {
    this.#ports = ports
    this.#onConnection = onConnection
  }

  /** Installs listeners that classify a new connection at its first event. */
  prepare(connection: TrackedConnection): void {
    connection.halves[0].listener = this.#classifyOnFirstBytes(connection, 0)
    connection.halves[1].listener = this.#classifyOnFirstBytes(connection, 1)
  }

  /** Adds the addresses that a connection has on the other side of a NAT. @param key of side 0 */
  addAlias(connection: TrackedConnection, key: Buffer): void {
    const { nsqd } = connection
    nsqd?.aliases.push(endpointOf(key, nsqd.side))
    // A published port may differ from nsqd's own. The watched one says which side nsqd is.
    const isBetter = nsqd === undefined && !this.#isWatched(connection.key) && this.#isWatched(key)
    connection.aliases.push(isBetter ? connection.key : key)
    if (isBetter) connection.key = key
  }

  #isWatched(key: Buffer): boolean {
    return this.#ports.nsqd.includes(portOf(key, 0)) || this.#ports.nsqd.includes(portOf(key, 1))
  }

  #classifyOnFirstBytes(connection: TrackedConnection, side: Side): StreamListener {
    const half = connection.halves[side]
    return {
      bytes: (view, at) => {
        const client = this.#clientOf(connection, side, view)
        // The magic is sent only once, unlike a request.
        const isMagic = this.#ports.isRequest === undefined && beginsWithMagic(view)
        if (client === side && isMagic) connection.isMidStream = false
        this.#classify(connection, client)
        half.listener.bytes(view, at)
      },
      hole: (length, at, isTimed) => {
        this.#classify(connection, this.#clientOf(connection))
        half.listener.hole(length, at, isTimed)
      },
      end: (at, how) => {
        // A connection without payload is reported only if it was opened during the capture.
        const client = connection.isMidStream ? undefined : this.#clientOf(connection)
        this.#classify(connection, client)
        half.listener.end(at, how)
      },
    }
  }

  /** Which side the client is; undefined when it isn't NSQ. */
  #clientOf({ key, opener }: TrackedConnection, side?: Side, bytes?: Uint8Array): Side | undefined {
    const isNsqd = [0, 1].map((one) => this.#ports.nsqd.includes(portOf(key, one)))
    if (isNsqd[0] && isNsqd[1]) return opener ?? 0
    if (isNsqd[1]) return 0
    if (isNsqd[0]) return 1
    const { others, isRequest = beginsWithMagic } = this.#ports
    return others && bytes !== undefined && isRequest(bytes) ? side : undefined
  }

  #classify(connection: TrackedConnection, client: Side | undefined): void {
    const { halves, key, openedAt, isMidStream } = connection
    if (client === undefined) {
      connection.isIgnored = true
      halves[0].listener = NULL_LISTENER
      halves[1].listener = NULL_LISTENER
      return
    }
    const nsqd = client === 0 ? 1 : 0
    if (!this.#isWatched(key)) this.detectedPorts.add(portOf(key, nsqd))
    const nsqdAliases = connection.aliases.map((alias) => endpointOf(alias, nsqd))
    connection.nsqd = { side: nsqd, aliases: nsqdAliases }
    const classified: Connection = {
      number: ++this.#count,
      client: endpointOf(key, client),
      nsqd: endpointOf(key, nsqd),
      nsqdAliases,
      openedAt,
      isMidStream,
    }
    const { fromClient, fromNsqd }: ConnectionListener = this.#onConnection(classified)
    halves[client].listener = fromClient
    halves[nsqd].listener = fromNsqd
  }
}

function beginsWithMagic(bytes: Uint8Array): boolean {
  return MAGICS.some((magic) => {
    const length = Math.min(bytes.length, magic.length)
    return Buffer.compare(bytes.subarray(0, length), magic.subarray(0, length)) === 0
  })
}

/** @param side 0 for the key's source port, and 1 for its destination port */
export function portOf(key: Buffer, side: number): number {
  return key.readUInt16BE(key.length - 4 + 2 * side)
}

function endpointOf(key: Buffer, side: Side): Endpoint {
  const bytes = (key.length - 4) / 2
  const address = key.subarray(side * bytes, (side + 1) * bytes)
  return { host: bytes === 4 ? address.join('.') : v6Text(address), port: portOf(key, side) }
}

/** The canonical text form, with the longest run of zero groups shortened to `::`. */
function v6Text(address: Buffer): string {
  const groups = Array.from({ length: 8 }, (_, i) => address.readUInt16BE(2 * i).toString(16))
  const whole = groups.join(':')
  const runs = whole.match(/(?<![^:])0(?::0)+(?![^:])/g) ?? []
  const longest = runs.toSorted((a, b) => b.length - a.length)[0]
  if (longest === undefined) return whole
  const at = whole.search(new RegExp(`(?<![^:])${longest}(?![^:])`))
  const before = whole.slice(0, at).replace(/:$/, '')
  const after = whole.slice(at + longest.length).replace(/^:/, '')
  return `${before}::${after}`
}
