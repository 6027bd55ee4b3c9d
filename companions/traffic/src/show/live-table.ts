import type { Painter } from '@tsq/daemon/command'

const EVERY_US = 1_000_000
/** Lines that aren't rows. */
const FRAME_LINES = 6

export interface Terminal {
  /** Undefined if tables are appended instead of redrawn. */
  readonly rows: number | undefined
  readonly paint: Painter
  write(text: string): void
}

/** A table that is redrawn every second. */
export class LiveTable {
  readonly #terminal: Terminal
  readonly #now: () => number
  #nextAt = Number.NaN
  #lines = 0

  /** @param now returns the time in microseconds since 1970, so that the table refreshes without traffic too */
  constructor(terminal: Terminal, now: () => number) {
    this.#terminal = terminal
    this.#now = now
  }

  /** Redraws it if that is due. @param draw gets the time since the last table, and how many rows fit */
  refresh(draw: (seconds: number, room: number) => readonly string[]): void {
    const now = this.#now()
    if (Number.isNaN(this.#nextAt)) this.#nextAt = now + EVERY_US
    if (now < this.#nextAt) return
    const { rows } = this.#terminal
    const room = rows === undefined ? Infinity : Math.max(2, rows - FRAME_LINES)
    this.#replace(draw((now - this.#nextAt + EVERY_US) / EVERY_US, room))
    this.#nextAt = now + EVERY_US
  }

  /** Draws over the previous table. Lines are cut at the edge, so that each takes one line of the screen. */
  #replace(lines: readonly string[]): void {
    const isRedrawn = this.#terminal.rows !== undefined
    const up = this.#lines === 0 ? '' : `\u001B[${this.#lines}A\r\u001B[J`
    const text = lines.join('\n')
    this.#terminal.write(isRedrawn ? `${up}\u001B[?7l${text}\u001B[?7h\n` : `${text}\n`)
    this.#lines = lines.length
  }
}
