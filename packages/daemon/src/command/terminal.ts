// Output of commands: colours, tables and JSON.

import { styleText } from 'node:util'

import { currentIo } from './io.ts'

const TEXT_WIDTH = 80

export type Colour = Extract<Parameters<typeof styleText>[0], string>
export type Painter = (text: string, colour: Colour | undefined) => string

export const plain: Painter = (text) => text
export const coloured: Painter = (text, colour) =>
  colour === undefined ? text : styleText(colour, text, { validateStream: false })

/** Colours on a terminal, unless `NO_COLOR` or `TERM` rule them out. */
export function painterFor(stream: NodeJS.WriteStream = currentIo().stdout): Painter {
  return stream.isTTY && stream.hasColors() ? coloured : plain
}

export function print(...lines: readonly string[]): void {
  currentIo().stdout.write(lines.map((line) => `${line}\n`).join(''))
}

export function printJson(value: unknown): void {
  print(JSON.stringify(value, undefined, 2))
}

/** Pads cells so that their columns line up, on the left unless `isRight` says otherwise. */
export function alignColumns(
  rows: readonly (readonly string[])[],
  isRight?: (column: number) => boolean,
): string[] {
  const widths: number[] = []
  for (const row of rows) {
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length)
  }
  const pad = (cell: string, i: number): string =>
    isRight?.(i) ? cell.padStart(widths[i]!) : cell.padEnd(widths[i]!)
  return rows.map((row) => row.map(pad).join('  ').trimEnd())
}

export interface Column<Row> {
  readonly name: string
  readonly of: (row: Row) => string
  /** Text is aligned left, numbers right. */
  readonly isText?: boolean
}

/** A table with a header line. */
export function tableLines<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  paint: Painter = painterFor(),
): string[] {
  const cells = rows.map((row) => columns.map((column) => column.of(row)))
  const lines = alignColumns(
    [columns.map(({ name }) => name), ...cells],
    (i) => !columns[i]!.isText,
  )
  return lines.with(0, paint(lines[0]!, 'dim'))
}

/** Breaks a paragraph into indented lines. */
export function wrap(text: string, indent = 0): string {
  const lines =
    text.match(new RegExp(`\\S.{0,${TEXT_WIDTH - indent - 1}}(?=\\s|$)|\\S+`, 'g')) ?? []
  return lines.map((line) => ' '.repeat(indent) + line).join('\n')
}
