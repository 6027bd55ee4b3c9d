// Estimates whether a guessed position is right, after a mid-stream start or a hole. A body can contain anything,
// including NSQ's own commands, so events are held until the two directions corroborate each other:
//
// - the client finishes a message that nsqd was seen to deliver, or responds to a heartbeat (see `CommandHandler`), or
// - twice in a row, nsqd responds to exactly the client's requests before the client sends more, or
// - requests and responses roughly match in number, and either ten reads in a row held only whole commands, or there
//   were more requests than a client would pipeline.

/** No known client pipelines this many requests. */
const MAX_PIPELINED = 1_100
const ROUNDS = 2
const WHOLE_READS = 10

export class ResyncConfidence {
  /** Requests since the client's last read, and in total. */
  #requests = 0
  #totalRequests = 0
  #responses = 0
  #totalResponses = 0
  #rounds = 0
  #wholeReads = 0

  /** Discards all evidence. */
  restart(): void {
    this.#requests = 0
    this.#totalRequests = 0
    this.#responses = 0
    this.#totalResponses = 0
    this.#rounds = 0
    this.#wholeReads = 0
  }

  countRequest(): void {
    this.#requests += 1
    this.#totalRequests += 1
  }

  countResponse(): void {
    this.#responses += 1
    this.#totalResponses += 1
  }

  /** Call it before each of the client's reads. */
  beforeClientRead(): void {
    if (this.#requests > 0) {
      this.#rounds = this.#requests === this.#responses ? this.#rounds + 1 : 0
      this.#wholeReads += 1
    }
    this.#requests = 0
    this.#responses = 0
  }

  /** Call it when a read ends inside a command or frame. */
  onPartialRead(): void {
    this.#rounds = 0
    this.#wholeReads = 0
    this.#requests = 0
    this.#responses = 0
  }

  get isSure(): boolean {
    if (this.#rounds >= ROUNDS) return true
    const isLong = this.#wholeReads >= WHOLE_READS || this.#totalRequests > MAX_PIPELINED
    const share = this.#totalResponses / this.#totalRequests
    return isLong && share > 0.5 && share < 2
  }
}
