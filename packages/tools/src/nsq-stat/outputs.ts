import { coloured, type Painter, plain } from '@tsq/daemon/command'

import type { Metrics } from './metrics.ts'
import { HEADER, jsonLine, row } from './table.ts'

const HEADER_EVERY = 25
/** Lines of the live table that aren't nodes: title, header, total. */
const FRAME_LINES = 5

/** Prints the metrics of each poll. */
export interface Output {
  /** Called before each poll; prints a header before the first and after every 25th. */
  header(round: number): void
  row(total: Metrics, nodes: readonly Metrics[]): void
}

/** Lines as NSQ's nsq_stat prints them. */
export class PlainOutput implements Output {
  readonly #write: (text: string) => void

  constructor(write: (text: string) => void) {
    this.#write = write
  }

  header(round: number): void {
    if (round % HEADER_EVERY === 0) this.#write(`${HEADER.join('\n')}\n`)
  }

  row(total: Metrics): void {
    this.#write(`${row(total)}\n`)
  }
}

/** One JSON object per line. */
export class JsonOutput implements Output {
  readonly #write: (text: string) => void
  readonly #now: () => Date

  constructor(write: (text: string) => void, now = (): Date => new Date()) {
    this.#write = write
    this.#now = now
  }

  header(): void {}

  row(total: Metrics, nodes: readonly Metrics[]): void {
    this.#write(`${jsonLine(this.#now(), total, nodes)}\n`)
  }
}

/** The parts of a terminal that the live table uses. */
interface Terminal {
  readonly rows: number
  readonly isColoured: boolean
  write(text: string): void
}

/** A table that is redrawn in place: a line for each node, and one for all of them. */
export class LiveOutput implements Output {
  readonly #terminal: Terminal
  readonly #paint: Painter
  readonly #title: string
  readonly #now: () => Date
  #lines = 0

  constructor(terminal: Terminal, title: string, now = (): Date => new Date()) {
    this.#terminal = terminal
    this.#paint = terminal.isColoured ? coloured : plain
    this.#title = title
    this.#now = now
  }

  header(round: number): void {
    if (round === 0) this.#draw([this.#titleLine(false), this.#paint('waiting for data …', 'dim')])
  }

  row(total: Metrics, nodes: readonly Metrics[]): void {
    const room = Math.max(0, this.#terminal.rows - FRAME_LINES)
    const shown = nodes.length > room ? nodes.slice(0, Math.max(0, room - 1)) : nodes
    const names = [...shown.map(({ now }) => now.node), 'total']
    const width = Math.max(...names.map((name) => name.length))
    const line = (name: string, metrics: Metrics): string =>
      `${name.padEnd(width)}  ${row(metrics, this.#paint)}`
    const indent = ' '.repeat(width + 2)
    const hidden = nodes.length - shown.length
    this.#draw([
      this.#titleLine(total.now.paused),
      ...HEADER.map((text) => this.#paint(`${indent}${text}`, 'dim')),
      ...shown.map((metrics) => line(metrics.now.node, metrics)),
      ...(hidden > 0 ? [this.#paint(`and ${hidden} more`, 'dim')] : []),
      line('total', total),
    ])
  }

  #titleLine(isPaused: boolean): string {
    const time = this.#now().toTimeString().slice(0, 8)
    const paused = isPaused ? `  ${this.#paint('paused', 'yellow')}` : ''
    return `${this.#paint(this.#title, 'bold')}  ${time}${paused}`
  }

  /** Draws over the previous table. Lines are cut at the edge, so that each takes one line of the screen. */
  #draw(lines: readonly string[]): void {
    const up = this.#lines === 0 ? '' : `\u001B[${this.#lines}A\r\u001B[J`
    this.#terminal.write(`${up}\u001B[?7l${lines.join('\n')}\u001B[?7h\n`)
    this.#lines = lines.length
  }
}
