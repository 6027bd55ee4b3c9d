/** The first byte of every message. */
export const MessageType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compressed: 9,
  encrypted: 10,
  nack: 11,
  checksummed: 12,
  error: 13,
  labelled: 244,
} as const

export const MIN_PROTOCOL = 1
export const PROTOCOL = 2
export const MAX_PROTOCOL = 5
/** Members of at least this version answer pings over TCP. */
export const PROTOCOL_WITH_TCP_PING = 3
export const PROTOCOL_WITH_NACK = 4
export const PROTOCOL_WITH_CHECKSUM = 5

export const DEFAULT_PORT = 7946
export const MAX_META_BYTES = 512
export const MAX_NAME_BYTES = 512
export const MAX_LABEL_BYTES = 255

/** The maximum size of a gossip packet. */
export const PACKET_BYTES = 1_400
export const COMPOUND_HEADER_BYTES = 2
export const COMPOUND_PART_BYTES = 2
export const MAX_COMPOUND_PARTS = 255

export const MAX_PUSH_PULL_MEMBERS = 1_048_576
export const MAX_USER_BYTES = 20 * 1_024 * 1_024
/** For `sendBestEffort`; close to UDP's own limit. */
export const MAX_USER_PACKET_BYTES = 60_000
export const MAX_ENCRYPTED_STREAM_BYTES = 20 * 1_024 * 1_024
export const MAX_INFLATED_STREAM_BYTES = 40 * 1_024 * 1_024
/** Go allows 40 MiB for packets too, which lets any sender exhaust a CPU. */
export const MAX_INFLATED_PACKET_BYTES = 1_024 * 1_024

/**
 * Near the end of the uint32 range a node could no longer refute. Only forged messages get this
 * high.
 */
export const MAX_INCARNATION = 0xffff_0000
