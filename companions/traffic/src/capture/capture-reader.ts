// Hot. Splits the bytes of a capture, which arrive in arbitrary chunks, into packets.

import { CaptureError } from './capture-error.ts'
import { MAX_PACKET_BYTES, type PacketReader, type PacketSink } from './packets.ts'
import { isPcap, PCAP_HEADER_BYTES, PcapReader } from './pcap.ts'
import { PcapngReader, SECTION_HEADER } from './pcapng.ts'

const FIRST_WINDOW_BYTES = 1 << 16
const LARGE_WINDOW_BYTES = 1 << 20

/**
 * Reads pcap and pcapng. The caller writes into `space()` and then calls `filled`. Packets are parsed in place; only a
 * trailing partial packet is moved.
 */
export class CaptureReader {
  readonly #sink: PacketSink
  #window = Buffer.allocUnsafeSlow(FIRST_WINDOW_BYTES)
  /** Bytes of a partial packet at the start of the window. */
  #used = 0
  #reader: PacketReader | undefined

  constructor(sink: PacketSink) {
    this.#sink = sink
  }

  /** The free part of the window. Never empty. */
  space(): Buffer {
    return this.#window.subarray(this.#used)
  }

  /** Parses the complete packets after `length` bytes were written into `space()`. */
  filled(length: number): void {
    const to = this.#used + length
    let from = 0
    if (this.#reader === undefined) {
      if (to < PCAP_HEADER_BYTES) {
        this.#used = to
        return
      }
      const header = this.#window.subarray(0, PCAP_HEADER_BYTES)
      const magic = header.readUInt32LE(0)
      if (magic !== SECTION_HEADER && !isPcap(magic)) throw notACapture(header)
      if (magic === SECTION_HEADER) {
        this.#reader = new PcapngReader(this.#sink)
      } else {
        this.#reader = new PcapReader(header, this.#sink)
        from = PCAP_HEADER_BYTES
      }
    }
    const done = this.#reader.read(this.#window, from, to)
    this.#window.copyWithin(0, done, to)
    this.#used = to - done
    // A read that fills the window suggests a long capture, which is faster with larger reads.
    const isFast = to === this.#window.length && to < LARGE_WINDOW_BYTES
    if (isFast || this.#used === this.#window.length) this.#grow()
  }

  /** Copies the bytes into the window and parses them. */
  write(bytes: Uint8Array): void {
    let done = 0
    while (done < bytes.length) {
      const space = this.space()
      const length = Math.min(space.length, bytes.length - done)
      space.set(bytes.subarray(done, done + length))
      this.filled(length)
      done += length
    }
  }

  /**
   * Call at the end of the input. Returns the size of a trailing partial packet, as in a truncated or still growing
   * file.
   */
  end(): number {
    if (this.#reader === undefined) {
      if (this.#used === 0) throw new CaptureError('is empty')
      throw notACapture(this.#window.subarray(0, this.#used))
    }
    return this.#used
  }

  #grow(): void {
    if (this.#window.length >= 2 * MAX_PACKET_BYTES) {
      throw new CaptureError(`damaged: a packet is larger than ${MAX_PACKET_BYTES} bytes`)
    }
    const wider = Buffer.allocUnsafeSlow(2 * this.#window.length)
    this.#window.copy(wider, 0, 0, this.#used)
    this.#window = wider
  }
}

function notACapture(start: Buffer): CaptureError {
  const shown = start.subarray(0, 4).toString('hex')
  return new CaptureError(`not a pcap or pcapng capture (first bytes: ${shown})`)
}
