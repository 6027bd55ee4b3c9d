// Hot. Activity over time for each connection. The number of columns is fixed, and they widen as the capture grows.

import type { NsqEvent, SessionState } from '../nsq/event.ts'

export const COLUMNS = 256
const FIRST_COLUMN_US = 1_000
/** Further connections get no timeline. */
const MAX_CONNECTIONS = 1_000

export interface Timeline {
  readonly session: SessionState
  /** Commands and messages. */
  readonly events: Float64Array
  /** Errors, timeouts and missing bytes. */
  readonly problems: Float64Array
  total: number
}

export class Timelines {
  startAt = Number.NaN
  columnUs = FIRST_COLUMN_US
  readonly #lines = new Map<SessionState, Timeline>()

  add({ session, kind, at }: NsqEvent): void {
    if (Number.isNaN(this.startAt)) this.startAt = at
    const line = this.#lines.get(session) ?? this.#begin(session)
    if (line === undefined) return
    while (at - this.startAt >= COLUMNS * this.columnUs) this.#fold()
    const column = Math.max(0, Math.floor((at - this.startAt) / this.columnUs))
    const isProblem = kind === 'error' || kind === 'timeout' || kind === 'hole'
    if (isProblem) line.problems[column]! += 1
    else line.events[column]! += 1
    line.total += 1
  }

  /** The timelines with the most events. */
  busiest(limit: number): Timeline[] {
    return [...this.#lines.values()].toSorted((a, b) => b.total - a.total).slice(0, limit)
  }

  #begin(session: SessionState): Timeline | undefined {
    if (this.#lines.size >= MAX_CONNECTIONS) return undefined
    const line = {
      session,
      events: new Float64Array(COLUMNS),
      problems: new Float64Array(COLUMNS),
      total: 0,
    }
    this.#lines.set(session, line)
    return line
  }

  /** Merges adjacent columns, which doubles the covered time. */
  #fold(): void {
    this.columnUs *= 2
    for (const { events, problems } of this.#lines.values()) {
      for (const cells of [events, problems]) {
        for (let i = 0; i < COLUMNS / 2; i++) cells[i] = cells[2 * i]! + cells[2 * i + 1]!
        cells.fill(0, COLUMNS / 2)
      }
    }
  }
}
