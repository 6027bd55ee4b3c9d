import { ByteReader, ByteWriter } from './bytes.ts'

/** The metadata that a gossiping node advertises. */
export interface NodeMeta {
  /** Unix milliseconds. */
  readonly startedAt: number
  readonly broadcastAddress: string
  readonly hostname: string
  /** 0 for a node that serves no clients, such as an nsqlookupd: it is never listed. */
  readonly tcpPort: number
  readonly httpPort: number
  readonly version: string
  readonly topologyZone: string
  readonly topologyRegion: string
  /** Identifies an nsqd's data path across restarts. Missing for nsqlookupd. */
  readonly identity?: string | undefined
}

/**
 * Format version of the metadata and of all messages. Older nodes must still understand a new one during a rolling
 * upgrade.
 */
export const LAYOUT = 1
const MAX_BYTES = 512

// about => layout(uint8)  started at(uint48, ms)  tcp port(uint16)  http port(uint16)
//          broadcast address, hostname, version, zone, region(length(uint8) utf8 each)
//          identity(length(uint8) utf8)?  whatever later versions add
/** @throws {RangeError} when it needs more than 512 bytes */
export function encodeMeta(about: NodeMeta): Uint8Array {
  const writer = new ByteWriter()
    .number(LAYOUT, 1)
    .number(about.startedAt, 6)
    .number(about.tcpPort, 2)
    .number(about.httpPort, 2)
    .text(about.broadcastAddress)
    .text(about.hostname)
    .text(about.version)
    .text(about.topologyZone)
    .text(about.topologyRegion)
  if (about.identity !== undefined && writer.length + 1 + about.identity.length <= MAX_BYTES) {
    writer.text(about.identity)
  }
  if (writer.length <= MAX_BYTES) return writer.bytes
  const text = 'the broadcast address, host name, zone and region are too long in total'
  throw new RangeError(`${text}: ${writer.length} bytes > ${MAX_BYTES}`)
}

/** Undefined for a member that is not a tsq node. */
export function decodeMeta(bytes: Uint8Array): NodeMeta | undefined {
  try {
    const reader = new ByteReader(bytes)
    if (reader.number(1) !== LAYOUT) return undefined
    const about = {
      startedAt: reader.number(6),
      tcpPort: reader.number(2),
      httpPort: reader.number(2),
      broadcastAddress: reader.text(),
      hostname: reader.text(),
      version: reader.text(),
      topologyZone: reader.text(),
      topologyRegion: reader.text(),
    }
    const identity = identityIn(reader)
    return identity === undefined ? about : { ...about, identity }
  } catch {
    return undefined
  }
}

function identityIn(reader: ByteReader): string | undefined {
  try {
    return reader.text()
  } catch {
    return undefined
  }
}

/** Whether two members are runs of the same node. */
export function isSameNode(oneMeta: Uint8Array, otherMeta: Uint8Array): boolean {
  const [one, other] = [decodeMeta(oneMeta), decodeMeta(otherMeta)]
  if (one === undefined || other === undefined) return false
  if (one.identity !== undefined && other.identity !== undefined) {
    return one.identity === other.identity
  }
  const keys = ['hostname', 'broadcastAddress', 'tcpPort', 'httpPort'] as const
  return keys.every((key) => one[key] === other[key])
}
