import { standardLog } from '@tsq/daemon'
import { coloured } from '@tsq/daemon/command'

import type { SupervisedProcess } from './supervised.ts'

const COLOURS = ['cyan', 'yellow', 'magenta', 'green', 'blue', 'red'] as const
const NAME_WIDTH = 15

/** How many lines of the log stay visible above the panel, however many daemons there are. */
const MIN_LOG_LINES = 8

/** What the screen uses of a stream. */
interface Output extends Pick<NodeJS.WriteStream, 'isTTY' | 'columns' | 'rows'> {
  write(text: string): unknown
}

/** Standard output as a log, so that a full disk or a slow reader cannot harm the cluster. */
function standardOutput(): Output {
  const { stdout } = process
  return {
    isTTY: stdout.isTTY,
    get columns() {
      return stdout.columns
    },
    get rows() {
      return stdout.rows
    },
    write: (text) => standardLog('stdout').write(text, (report) => `${report}\n`),
  }
}

/**
 * Shows the log and the state of a cluster: on a terminal in colour with a live panel at the bottom, elsewhere as
 * plain lines.
 */
export class Screen {
  readonly isTerminal: boolean
  readonly #out: Output
  #daemons: readonly SupervisedProcess[] = []
  #instructions: readonly string[] = []
  #panelLines = 0

  constructor(out: Output = standardOutput()) {
    this.#out = out
    this.isTerminal = out.isTTY && process.env['NO_COLOR'] === undefined
  }

  /** @param instructions lines that stay below the state of the daemons. */
  show(daemons: readonly SupervisedProcess[], instructions: readonly string[]): void {
    this.#daemons = daemons
    this.#instructions = instructions
    this.#draw()
  }

  line(daemon: SupervisedProcess, text: string): void {
    const width = Math.max(...this.#daemons.map(({ name }) => name.length), daemon.name.length)
    const name = daemon.name.padEnd(width)
    this.text(this.isTerminal ? `${this.#paint(daemon, name)} ${text}` : `${name} ${text}`)
  }

  /** Writes above the panel. */
  text(text: string): void {
    this.#erase()
    this.#out.write(`${text}\n`)
    this.#draw()
  }

  state(daemon: SupervisedProcess): void {
    if (this.isTerminal) this.text(coloured(`${daemon.name} is ${daemon.state}`, 'dim'))
    else this.text(`${daemon.name} is ${daemon.state}`)
  }

  close(): void {
    this.#erase()
    this.#daemons = []
  }

  #paint(daemon: SupervisedProcess, text: string): string {
    const at = Math.max(0, this.#daemons.indexOf(daemon))
    return coloured(text, COLOURS[at % COLOURS.length])
  }

  #erase(): void {
    // From the first column, because the terminal has written ^C at the cursor.
    if (this.#panelLines > 0) this.#out.write(`\r\u001b[${this.#panelLines}A\u001b[J`)
    this.#panelLines = 0
  }

  #draw(): void {
    if (!this.isTerminal || this.#daemons.length === 0) return
    const { columns, rows: height } = this.#out
    const room = Math.max(1, height - MIN_LOG_LINES - this.#instructions.length - 1)
    const isCut = this.#daemons.length > room
    const rows = this.#daemons.slice(0, isCut ? room - 1 : room).map((daemon) => {
      const { tcp, http } = daemon.ports
      const addresses = [
        tcp === undefined ? '' : `tcp ${tcp}`,
        http === undefined ? '' : `http ${http}`,
      ]
      const restarts = daemon.restarts === 0 ? '' : `  restarts ${daemon.restarts}`
      const name = daemon.name.padEnd(NAME_WIDTH)
      const state = `${daemon.state.padEnd(18)} ${addresses[0]!.padEnd(9)} ${addresses[1]}${restarts}`
      return `${this.#paint(daemon, name)}${state.slice(0, columns - NAME_WIDTH)}`
    })
    if (isCut) rows.push(`and ${this.#daemons.length - rows.length} more: see "tsq status"`)
    // A line that wraps would take two lines to erase.
    const instructions = this.#instructions.map((line) => line.slice(0, columns))
    const lines = [coloured('─'.repeat(Math.min(60, columns)), 'dim'), ...rows, ...instructions]
    this.#out.write(`${lines.join('\n')}\n`)
    this.#panelLines = lines.length
  }
}
