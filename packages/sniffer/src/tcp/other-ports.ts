// Hot. Payload on ports that are not watched, to suggest a `--port` when nothing was decoded.

const PORTS = 65_536

export class OtherPorts {
  #bytes: Float64Array | undefined

  /** @param header where the TCP header begins */
  add(buffer: Buffer, header: number, length: number): void {
    if (length === 0) return
    this.#bytes ??= new Float64Array(PORTS)
    // A server's port is usually the lower one.
    this.#bytes[Math.min(buffer.readUInt16BE(header), buffer.readUInt16BE(header + 2))]! += length
  }

  busiest(count: number): number[] {
    const used = [...(this.#bytes?.entries() ?? [])].filter(([, bytes]) => bytes > 0)
    return used
      .toSorted((a, b) => b[1] - a[1])
      .slice(0, count)
      .map(([port]) => port)
  }
}
