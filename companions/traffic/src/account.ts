// Accounts for every payload byte on a watched port: decoded, or not decoded for a stated reason.

/** Why payload bytes were not decoded. */
export const REASONS = [
  'missing',
  'skipped',
  'tls',
  'deflate',
  'tunnel',
  'late',
  'partial',
  'aborted',
  'upgraded',
  'http2',
] as const
export type Reason = (typeof REASONS)[number]

/** Encodings that cannot be decoded without the start of the connection, or without keys. */
export type OpaqueEncoding = Extract<Reason, 'tls' | 'deflate'>

/** Further problems are only counted. */
const MAX_PROBLEMS = 100

/** A connection's bytes are added when it ends, so the totals are final only after the capture. */
export class CaptureAccount {
  decodedBytes = 0
  readonly undecodedBytes = Object.fromEntries(REASONS.map((reason) => [reason, 0])) as Record<
    Reason,
    number
  >
  /** Retransmissions and copies from other interfaces or files. Not part of `payloadBytes`. */
  duplicateBytes = 0
  /** Messages published or delivered, or HTTP exchanges. */
  messages = 0
  /** HTTP requests that were left out of NSQ's traffic because they publish nothing. */
  otherRequests = 0
  /** Errors from nsqd that could belong to more than one publish. */
  unmatchedErrors = 0
  /** Losses of unknown size, such as a truncated file. Each is a sentence. */
  readonly problems: string[] = []
  /** Called for each connection that turns out to be unreadable. */
  onOpaque: (encoding: OpaqueEncoding) => void = () => {}
  #omittedProblems = 0

  get payloadBytes(): number {
    return REASONS.reduce((sum, reason) => sum + this.undecodedBytes[reason], this.decodedBytes)
  }

  /** A command that its sender aborted had no effect, so it does not count as a loss. */
  get isComplete(): boolean {
    const isDecoded = this.decodedBytes + this.undecodedBytes.aborted === this.payloadBytes
    return isDecoded && this.problems.length === 0
  }

  addProblem(text: string): void {
    if (this.problems.length < MAX_PROBLEMS) this.problems.push(text)
    else this.problems[MAX_PROBLEMS] = `${++this.#omittedProblems} more problems`
  }
}
