// Hot. Payload that was ignored because its ports are not watched, to suggest a `--port`.

const PORTS = 65_536

export class OtherPorts {
  /** Bytes by the lower port of each segment, which is usually the server's, and then by the higher one. */
  #bytes: Float64Array | undefined

  /** @param header where the TCP header begins */
  add(buffer: Buffer, header: number, length: number): void {
    if (length === 0) return
    const source = buffer.readUInt16BE(header)
    const destination = buffer.readUInt16BE(header + 2)
    this.#bytes ??= new Float64Array(2 * PORTS)
    this.#bytes[Math.min(source, destination)]! += length
    this.#bytes[PORTS + Math.max(source, destination)]! += length
  }

  has(port: number): boolean {
    return (this.#bytes?.[port] ?? 0) + (this.#bytes?.[PORTS + port] ?? 0) > 0
  }

  busiest(count: number): number[] {
    const all = this.#bytes?.subarray(0, PORTS).entries() ?? []
    return [...all]
      .filter(([, bytes]) => bytes > 0)
      .toSorted((a, b) => b[1] - a[1])
      .slice(0, count)
      .map(([port]) => port)
  }
}
