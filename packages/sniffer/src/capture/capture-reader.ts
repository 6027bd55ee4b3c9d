// Hot. Bytes of a capture come in pieces; whole packets go out.

import { CaptureError } from './capture-error.ts'
import { MAX_PACKET_BYTES, type PacketReader, type PacketSink } from './packets.ts'
import { isPcap, PCAP_HEADER_BYTES, PcapReader } from './pcap.ts'
import { PcapngReader, SECTION_HEADER } from './pcapng.ts'

const FIRST_WINDOW_BYTES = 1 << 16
const LARGE_WINDOW_BYTES = 1 << 20

/**
 * Reads pcap and pcapng. Bytes are put into `space()`, then `filled` reads them: a packet is looked at where it lies, and only what is left
 * of the last one is moved.
 */
export class CaptureReader {
  readonly #sink: PacketSink
  #window = Buffer.allocUnsafeSlow(FIRST_WINDOW_BYTES)
  /** How much of the window is filled; all of it begins a packet that is not whole yet. */
  #used = 0
  #reader: PacketReader | undefined

  constructor(sink: PacketSink) {
    this.#sink = sink
  }

  /** Where the next bytes of the capture belong. Never empty. */
  space(): Buffer {
    return this.#window.subarray(this.#used)
  }

  /** Reads the packets that are whole, now that `length` more bytes are there. */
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
      if (magic !== SECTION_HEADER && !isPcap(magic)) throw noCapture(header)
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
    // A long capture is read in large pieces.
    const isFast = to === this.#window.length && to < LARGE_WINDOW_BYTES
    if (isFast || this.#used === this.#window.length) this.#grow()
  }

  /** The same for bytes that lie elsewhere. */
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
   * Call it when nothing more comes.
   *
   * @returns how many bytes at the end are no whole packet: the capture was copied while it was written, or cut off
   */
  end(): number {
    if (this.#reader === undefined) {
      if (this.#used === 0) throw new CaptureError('is empty')
      throw noCapture(this.#window.subarray(0, this.#used))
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

function noCapture(start: Buffer): CaptureError {
  const shown = start.subarray(0, 4).toString('hex')
  return new CaptureError(`not a pcap or pcapng capture (first bytes: ${shown})`)
}
