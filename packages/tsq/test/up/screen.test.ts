import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Screen } from '../../src/up/screen.ts'
import { SupervisedProcess } from '../../src/up/supervised.ts'

const COLUMNS = 80
const ROWS = 24
/** Text, a line break, or one of the sequences that a screen writes. */
// eslint-disable-next-line no-control-regex
const TOKEN = /\u001b\[(\d*)([AJm])|[\r\n]|[^\u001b\r\n]/gu

/** A terminal that remembers what it shows. Throws for a control sequence it doesn't know. */
class Terminal {
  readonly isTTY = true
  readonly columns = COLUMNS
  readonly rows = ROWS
  readonly lines: string[] = ['']
  #row = 0
  #column = 0

  write(text: string): boolean {
    for (const [token, count, command] of text.matchAll(TOKEN)) {
      if (command === 'A') this.#row = Math.max(this.#top, this.#row - Number(count))
      else if (command === 'J') this.#clearBehind()
      else if (token === '\r') this.#column = 0
      else if (token === '\n') this.#breakLine()
      else if (command === undefined) this.#put(token)
    }
    return true
  }

  get visible(): string[] {
    return this.lines.slice(this.#top)
  }

  get #top(): number {
    return Math.max(0, this.lines.length - ROWS)
  }

  #put(char: string): void {
    if (this.#column === COLUMNS) this.#breakLine()
    const line = this.lines[this.#row]!.padEnd(this.#column)
    this.lines[this.#row] = line.slice(0, this.#column) + char + line.slice(this.#column + 1)
    this.#column++
  }

  #breakLine(): void {
    this.#row++
    this.#column = 0
    if (this.#row === this.lines.length) this.lines.push('')
  }

  #clearBehind(): void {
    this.lines[this.#row] = this.lines[this.#row]!.slice(0, this.#column)
    this.lines.fill('', this.#row + 1)
  }
}

function cluster(nsqd: number): SupervisedProcess[] {
  const names = ['nsqlookupd-1', ...Array.from({ length: nsqd }, (_, i) => `nsqd-${i + 1}`)]
  const events = { onLine: () => {}, onState: () => {} }
  return [...names, 'archiver', 'nsqadmin'].map((name) => {
    const ports = { tcp: 4150, http: 4151 }
    return new SupervisedProcess({ name, program: '', ports, args: () => [] }, events)
  })
}

function screenOn(terminal: Terminal): Screen {
  return new Screen(terminal)
}

const INSTRUCTIONS = ['see it: http://127.0.0.1:4171', `publish: ${'x'.repeat(100)}`]

for (const nsqd of [3, 20]) {
  test(`at 80x24 with ${nsqd} nsqd the instructions stay below the log`, () => {
    const terminal = new Terminal()
    const screen = screenOn(terminal)
    const daemons = cluster(nsqd)
    screen.show(daemons, INSTRUCTIONS)
    for (let i = 0; i < 50; i++) screen.line(daemons[1]!, `${i} ${'word '.repeat(30)}`)
    const shown = terminal.visible
    assert.equal(shown.at(-3), INSTRUCTIONS[0])
    assert.equal(shown.filter((line) => line.startsWith('─')).length, 1)
    assert.ok(shown.some((line) => line.includes('49 word')))
    assert.equal(terminal.lines.filter((line) => line === INSTRUCTIONS[0]).length, 1)
  })
}

test('the ^C that the terminal echoes below the panel is erased', () => {
  const terminal = new Terminal()
  const screen = screenOn(terminal)
  screen.show(cluster(1), INSTRUCTIONS)
  terminal.write('^C')
  screen.text('stopping')
  screen.close()
  assert.deepEqual(
    terminal.lines.filter((line) => line !== ''),
    ['stopping'],
  )
})
