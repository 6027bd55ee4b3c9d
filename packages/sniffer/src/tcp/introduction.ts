// Who is who on a connection, and whether it speaks NSQ at all.

import { MAGIC_V1, MAGIC_V2 } from '@tsq/protocol'

import { NOBODY } from './half.ts'
import type {
  Connection,
  ConnectionListener,
  Endpoint,
  OnConnection,
  StreamListener,
} from './stream.ts'
import type { Side, TrackedConnection } from './tracked-connection.ts'

/** What clients of nsqd and of nsqlookupd say first. */
const MAGICS = [MAGIC_V2, MAGIC_V1].map((magic) => Buffer.from(magic))

export interface Ports {
  /** Where nsqd listens. */
  readonly nsqd: readonly number[]
  /** Whether connections to other ports are of interest when they begin as NSQ does. */
  readonly others: boolean
}

/** Introduces connections when their first bytes are told, so that these can say what it is. */
export class Introductions {
  /** Ports that are not watched, on which a client began with NSQ's magic bytes. */
  readonly detectedPorts = new Set<number>()
  readonly #ports: Ports
  readonly #onConnection: OnConnection
  #count = 0

  constructor(ports: Ports, onConnection: OnConnection) {
    this.#ports = ports
    this.#onConnection = onConnection
  }

  /** Makes a new connection wait for its introduction. */
  prepare(connection: TrackedConnection): void {
    connection.halves[0].listener = this.#doorman(connection, 0)
    connection.halves[1].listener = this.#doorman(connection, 1)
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

  #doorman(connection: TrackedConnection, side: Side): StreamListener {
    const half = connection.halves[side]
    return {
      bytes: (view, at) => {
        const client = this.#clientOf(connection, side, view)
        if (client === side && beginsAsClient(view)) connection.isMidStream = false
        this.#introduce(connection, client)
        half.listener.bytes(view, at)
      },
      hole: (length, at, isTimed) => {
        this.#introduce(connection, this.#clientOf(connection))
        half.listener.hole(length, at, isTimed)
      },
      end: (at, how) => {
        // Who opens a connection and closes it again without a word is of interest; one that was there and silent isn't.
        const client = connection.isMidStream ? undefined : this.#clientOf(connection)
        this.#introduce(connection, client)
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
    return this.#ports.others && bytes !== undefined && beginsAsClient(bytes) ? side : undefined
  }

  #introduce(connection: TrackedConnection, client: Side | undefined): void {
    const { halves, key, openedAt, isMidStream } = connection
    if (client === undefined) {
      connection.isIgnored = true
      halves[0].listener = NOBODY
      halves[1].listener = NOBODY
      return
    }
    const nsqd = client === 0 ? 1 : 0
    if (!this.#isWatched(key)) this.detectedPorts.add(portOf(key, nsqd))
    const nsqdAliases = connection.aliases.map((alias) => endpointOf(alias, nsqd))
    connection.nsqd = { side: nsqd, aliases: nsqdAliases }
    const introduced: Connection = {
      number: ++this.#count,
      client: endpointOf(key, client),
      nsqd: endpointOf(key, nsqd),
      nsqdAliases,
      openedAt,
      isMidStream,
      network: { fromClient: halves[client], fromNsqd: halves[nsqd] },
    }
    const { fromClient, fromNsqd }: ConnectionListener = this.#onConnection(introduced)
    halves[client].listener = fromClient
    halves[nsqd].listener = fromNsqd
  }
}

function beginsAsClient(bytes: Uint8Array): boolean {
  return MAGICS.some((magic) => {
    const length = Math.min(bytes.length, magic.length)
    return Buffer.compare(bytes.subarray(0, length), magic.subarray(0, length)) === 0
  })
}

/** @param side the one that sends the packets whose key it is (0), or the other */
export function portOf(key: Buffer, side: number): number {
  return key.readUInt16BE(key.length - 4 + 2 * side)
}

function endpointOf(key: Buffer, side: Side): Endpoint {
  const bytes = (key.length - 4) / 2
  const address = key.subarray(side * bytes, (side + 1) * bytes)
  return { host: bytes === 4 ? address.join('.') : v6Text(address), port: portOf(key, side) }
}

/** As people write it: the longest run of zeros is left out. */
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
