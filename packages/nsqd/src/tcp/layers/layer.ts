/** Compression between a session and its socket, in both directions. */
export interface Layer {
  readonly name: 'deflate' | 'snappy'
  /** More than 0 while something given to `write` has not left for the socket. */
  readonly pendingBytes: number
  /** Bytes in either direction that have not been handed on yet. */
  readonly bufferedBytes: number
  /**
   * Sends the pieces in order and flushes, so that the peer can decompress all of them.
   *
   * @param written called once the pieces are no longer needed and everything has been written to the socket.
   */
  write(pieces: readonly Uint8Array[], written: () => void): void
  /** @param bytes what the peer sent; borrowed for the call. */
  receive(bytes: Buffer): void
  /** The peer sends no more. */
  receiveEnd(): void
  /** Pauses or resumes the delivery of received bytes. Resuming may deliver bytes before it returns. */
  setPaused(isPaused: boolean): void
  /** Ends the connection once everything has been sent. */
  end(): void
  /** The connection is gone. */
  close(): void
}

/** The socket below a layer. */
export interface Below {
  /** @param pieces borrowed until `written`. */
  write(pieces: readonly Uint8Array[], written: () => void): void
  end(): void
  /** Called with true when the layer's input buffer is full, so that the socket is not read. */
  setFull(isFull: boolean): void
}

/** The session above a layer. */
export interface Above {
  /** @param bytes borrowed for the call, which may call `setPaused`. */
  onBytes(bytes: Buffer): void
  onEnd(): void
  /** What the peer sent can't be read. Called at most once. */
  onBroken(why: string): void
}

/**
 * Joins adjacent small pieces up to `limit` bytes, to save calls of the compressor. Larger pieces are passed on unchanged.
 */
export function joinSmall(pieces: readonly Uint8Array[], limit: number): Uint8Array[] {
  const joined: Uint8Array[] = []
  let first = 0
  while (first < pieces.length) {
    let bytes = pieces[first]!.length
    let end = first + 1
    while (end < pieces.length && bytes + pieces[end]!.length <= limit) {
      bytes += pieces[end]!.length
      end += 1
    }
    joined.push(end - first === 1 ? pieces[first]! : Buffer.concat(pieces.slice(first, end), bytes))
    first = end
  }
  return joined
}
