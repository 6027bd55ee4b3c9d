import { type ErrorCode, ProtocolError } from '@tsq/protocol'

/** An error that echoes the client's input byte for byte, since that need not be UTF-8. */
export class EchoError extends ProtocolError {
  /** The text as it is sent to the client. */
  readonly bytes: Buffer

  /** @param echoed copied. It is inserted between `description` and `rest`. */
  constructor(code: ErrorCode, description: string, echoed: Buffer, rest = '') {
    super(code, description + echoed.toString() + rest)
    this.bytes = Buffer.concat([Buffer.from(`${code} ${description}`), echoed, Buffer.from(rest)])
  }
}
