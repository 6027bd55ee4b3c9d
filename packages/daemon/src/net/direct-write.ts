// Hot: short responses and a few messages are written here.
//
// Node's streams cost more than the system call does for a few bytes. The descriptor of a socket has no public name; where it is
// missing, everything is written in the ordinary way.

import { writeSync } from 'node:fs'
import type { Duplex } from 'node:stream'

/** Longer writes often do not fit the socket's buffer, and the stream's cost hardly matters for them. */
const MAX_BYTES = 16 * 1024
const joined = Buffer.allocUnsafeSlow(MAX_BYTES)

/** The descriptor of a plain socket; -1 for any other stream. */
export function descriptorOf(stream: Duplex): number {
  const { _handle: handle, encrypted } = stream as {
    _handle?: { fd?: unknown } | null
    encrypted?: boolean
  }
  return encrypted !== true && typeof handle?.fd === 'number' ? handle.fd : -1
}

/**
 * Writes straight to the socket's descriptor if nothing is queued, and leaves the rest to the stream.
 *
 * @param written called at once if the descriptor took everything.
 */
export function writeDirectly(
  stream: Duplex,
  descriptor: number,
  bytes: Uint8Array,
  written: () => void,
): void {
  const count = mayBypass(stream, descriptor, bytes.length)
    ? tryWrite(descriptor, bytes, bytes.length)
    : 0
  if (count === bytes.length) written()
  else stream.write(count === 0 ? bytes : bytes.subarray(count), written)
}

/** As {@link writeDirectly}, for pieces that leave together. */
export function writeGathered(
  stream: Duplex,
  descriptor: number,
  pieces: readonly Uint8Array[],
  written: () => void,
): void {
  const last = pieces.length - 1
  if (last === 0) {
    writeDirectly(stream, descriptor, pieces[0]!, written)
    return
  }
  let length = 0
  for (const piece of pieces) length += piece.length
  let count = mayBypass(stream, descriptor, length) ? tryWrite(descriptor, join(pieces), length) : 0
  if (count === length) {
    written()
    return
  }
  stream.cork()
  for (let i = 0; i <= last; i++) {
    const piece = pieces[i]!
    stream.write(count > 0 ? piece.subarray(count) : piece, i === last ? written : undefined)
    count -= piece.length
  }
  stream.uncork()
}

function join(pieces: readonly Uint8Array[]): Buffer {
  let at = 0
  for (const piece of pieces) {
    joined.set(piece, at)
    at += piece.length
  }
  return joined
}

function mayBypass(stream: Duplex, descriptor: number, length: number): boolean {
  // A stream stops being writable before it closes its descriptor, whose number may then be reused.
  return descriptor >= 0 && length <= MAX_BYTES && stream.writable && stream.writableLength === 0
}

function tryWrite(descriptor: number, bytes: Uint8Array, length: number): number {
  try {
    return writeSync(descriptor, bytes, 0, length)
  } catch {
    // The stream's own write then waits after EAGAIN, and reports any other error.
    return 0
  }
}
