import {
  type ChannelName,
  FRAME_SIZE_BYTES,
  HEADERS_KIND_BYTES,
  JSON_HEADERS,
  MESSAGE_BODY_OFFSET,
  readUint32,
} from '@tsq/protocol'

import type { ChannelFilter } from '../channel/filter/channel-filter.ts'

/** Size of a message's length in an MPUB. */
const SIZE_BYTES = 4

/** A filter reads frames, so a message that is not stored yet is copied into this one. */
let frame = Buffer.alloc(0)

/** The channels of a log that are full, and refuse the publishes that match their filters. */
export class FullFilters {
  readonly channels: { name: ChannelName; filter: ChannelFilter; reason: string }[] = []

  /** Why a message is refused, if it is. With headers it is length(uint16) JSON body. */
  refusalOf(source: Buffer, start: number, end: number, hasHeaders: boolean): string | undefined {
    const offset = MESSAGE_BODY_OFFSET + (hasHeaders ? HEADERS_KIND_BYTES : 0)
    const bytes = offset + end - start
    if (frame.length < bytes) frame = Buffer.alloc(2 * bytes)
    frame.writeUInt32BE(bytes - FRAME_SIZE_BYTES)
    if (hasHeaders) frame[MESSAGE_BODY_OFFSET] = JSON_HEADERS
    source.copy(frame, offset, start, end)
    for (const { filter, reason } of this.channels)
      if (filter.matches(frame, 0, hasHeaders)) return reason
    return undefined
  }

  /** Likewise for any of `count` messages that follow each other, each as size(int32) message. */
  refusalOfAny(
    source: Buffer,
    start: number,
    count: number,
    hasHeaders: boolean,
  ): string | undefined {
    let reason: string | undefined
    for (let i = 0, at = start; i < count && reason === undefined; i++) {
      const message = at + SIZE_BYTES
      at = message + readUint32(source, at)
      reason = this.refusalOf(source, message, at, hasHeaders)
    }
    return reason
  }

  /** Likewise for a message to a single channel, which passes any filter. */
  refusalFor(channel: ChannelName): string | undefined {
    return this.channels.find(({ name }) => name === channel)?.reason
  }
}
