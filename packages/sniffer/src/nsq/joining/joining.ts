// A connection that is joined in the middle, or lost because bytes are missing. Where commands and frames begin can only be
// guessed then, since a body may hold anything, NSQ's own bytes too. So events are held until both sides agree:
//
// - the client finishes a message that nsqd was seen to deliver, or answers a heartbeat, or
// - twice in a row the client asks something, and nsqd answers just as often before the client says more, or
// - there are about as many answers as questions, and either ten reads in a row were whole commands, or there were more questions than
//   a client leaves open.

/** A client with so many questions open is not known. */
const MANY = 1_100
const ROUNDS = 2
const WHOLE_READS = 10

/** Weighs what speaks for a guess. */
export class Joining {
  /** Questions since the client's last read, and in all. */
  #asked = 0
  #allAsked = 0
  #answered = 0
  #allAnswered = 0
  #rounds = 0
  #wholeReads = 0

  /** Nothing speaks for the guess any more. */
  restart(): void {
    this.#asked = 0
    this.#allAsked = 0
    this.#answered = 0
    this.#allAnswered = 0
    this.#rounds = 0
    this.#wholeReads = 0
  }

  asks(): void {
    this.#asked += 1
    this.#allAsked += 1
  }

  answers(): void {
    this.#answered += 1
    this.#allAnswered += 1
  }

  /** The client's bytes are about to be read. */
  clientSpeaks(): void {
    if (this.#asked > 0) {
      this.#rounds = this.#asked === this.#answered ? this.#rounds + 1 : 0
      this.#wholeReads += 1
    }
    this.#asked = 0
    this.#answered = 0
  }

  /** Bytes were read that were no whole commands or frames. */
  stumbles(): void {
    this.#rounds = 0
    this.#wholeReads = 0
    this.#asked = 0
    this.#answered = 0
  }

  get isSure(): boolean {
    if (this.#rounds >= ROUNDS) return true
    const isLong = this.#wholeReads >= WHOLE_READS || this.#allAsked > MANY
    const share = this.#allAnswered / this.#allAsked
    return isLong && share > 0.5 && share < 2
  }
}
