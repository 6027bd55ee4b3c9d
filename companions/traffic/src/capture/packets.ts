/** Receives the packets of a capture. */
export interface PacketSink {
  /**
   * A captured packet. `buffer` is valid only during the call.
   *
   * @param missing how many bytes of its end were not captured
   * @param at whole microseconds since 1970
   * @param linkType the LINKTYPE_ number of its link-layer header
   */
  packet(
    buffer: Buffer,
    from: number,
    to: number,
    missing: number,
    at: number,
    linkType: number,
  ): void
  /** The capture program reported dropped packets. */
  dropped(packets: number): void
  /** TLS key log lines that are embedded in the capture. */
  secrets?(text: string): void
}

/** Parses one capture file format. */
export interface PacketReader {
  /**
   * Parses the complete packets between `from` and `to`.
   *
   * @returns the offset of the first unconsumed byte, which the next call must pass again
   * @throws {CaptureError} if the capture is damaged
   */
  read(buffer: Buffer, from: number, to: number): number
}

/** A larger packet length means that the capture is damaged. */
export const MAX_PACKET_BYTES = 16 << 20
