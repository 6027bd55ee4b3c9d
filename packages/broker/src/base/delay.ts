// Hot: runs for every message of a batch with delays.

import { HeaderFinder, HEADERS_LENGTH_BYTES, readDigits } from '@tsq/protocol'

const DEFER = new HeaderFinder('##defer', { isRare: true })

/** The delay of the message with checked headers that begins at `start`, or 0. */
export function delayOf(source: Buffer, start: number): number {
  const json = start + HEADERS_LENGTH_BYTES
  if (!DEFER.find(source, json, json + source.readUInt16BE(start))) return 0
  return readDigits(source, DEFER.start, DEFER.end)
}
