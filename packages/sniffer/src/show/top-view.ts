import { type Painter, tableLines } from '@tsq/daemon/command'

import { Traffic } from '../measure/traffic.ts'
import type { NsqEvent } from '../nsq/event.ts'
import {
  channelColumns,
  channelsOf,
  topicColumns,
  topicsOf,
  describeLosses,
} from './summary/traffic-tables.ts'
import type { Totals, View } from './view.ts'

const EVERY_US = 1_000_000
/** Lines that aren't topics or channels. */
const FRAME_LINES = 6

export interface Terminal {
  /** Undefined if tables are appended instead of redrawn. */
  readonly rows: number | undefined
  readonly paint: Painter
  write(text: string): void
}

/** Per-second rates by topic and channel, redrawn every second. */
export class TopView implements View {
  readonly #traffic = new Traffic()
  readonly #terminal: Terminal
  readonly #now: () => number
  #nextAt = Number.NaN
  #lines = 0

  /** @param now returns the time in microseconds since 1970, so that the table refreshes without traffic too */
  constructor(terminal: Terminal, now: () => number) {
    this.#terminal = terminal
    this.#now = now
  }

  event(event: NsqEvent): void {
    this.#traffic.event(event)
  }

  refresh(totals: Totals): void {
    const now = this.#now()
    if (Number.isNaN(this.#nextAt)) this.#nextAt = now + EVERY_US
    if (now < this.#nextAt) return
    this.#draw(totals, (now - this.#nextAt + EVERY_US) / EVERY_US)
    this.#nextAt = now + EVERY_US
    this.#traffic.reset()
  }

  #draw({ lost }: Totals, seconds: number): void {
    const { rows, paint } = this.#terminal
    const room = rows === undefined ? Infinity : Math.max(2, rows - FRAME_LINES)
    const channels = channelsOf(this.#traffic).slice(0, Math.ceil(room / 2))
    const topics = topicsOf(this.#traffic).slice(0, room - channels.length)
    const losses = describeLosses(this.#traffic, lost)
    this.#replace([
      ...tableLines(topicColumns(seconds), topics, paint),
      '',
      ...tableLines(channelColumns(seconds), channels, paint),
      losses === '' ? '' : paint(losses, 'red'),
    ])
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
