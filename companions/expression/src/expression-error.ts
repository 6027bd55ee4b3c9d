/** A range of offsets in the source text. The end is exclusive. */
export interface Span {
  readonly start: number
  readonly end: number
}

/** How much of a long line is shown on each side of an error. */
const SHOWN_AROUND = 50

/**
 * An invalid expression. The message has the line, the column and the underlined text:
 *
 * ```
 * line 1, column 1: unknown name topc
 *   topc == "orders"
 *   ^^^^
 *   did you mean topic?
 * ```
 */
export class ExpressionError extends Error {
  override readonly name = 'ExpressionError'
  readonly code = 'ERR_EXPRESSION'
  /** The message without the position. */
  readonly reason: string
  /** A suggested fix, if there is one. */
  readonly hint: string | undefined
  /** Both count from 1; columns are characters. */
  readonly line: number
  readonly column: number
  /** Which part of the text is wrong. */
  readonly span: Span

  constructor(text: string, span: Span, reason: string, hint?: string) {
    const lineStart = text.lastIndexOf('\n', span.start - 1) + 1
    const nextLine = text.indexOf('\n', lineStart)
    const lineEnd = nextLine === -1 ? text.length : nextLine
    const line = text.slice(0, lineStart).split('\n').length
    const column = lengthOf(text.slice(lineStart, span.start)) + 1
    const shown = underline(text, span, lineStart, lineEnd)
    const advice = hint === undefined ? '' : `\n  ${hint}`
    super(`line ${line}, column ${column}: ${reason}\n${shown}${advice}`)
    this.reason = reason
    this.hint = hint
    this.line = line
    this.column = column
    this.span = span
  }
}

function underline(text: string, span: Span, lineStart: number, lineEnd: number): string {
  const from = Math.max(lineStart, span.start - SHOWN_AROUND)
  const to = Math.min(lineEnd, Math.max(span.start + SHOWN_AROUND, from + 2 * SHOWN_AROUND))
  const before = (from > lineStart ? '…' : '') + plain(text.slice(from, span.start))
  const marked = plain(text.slice(span.start, Math.min(span.end, to)))
  const after = plain(text.slice(Math.min(span.end, to), to)) + (to < lineEnd ? '…' : '')
  const marks = '^'.repeat(Math.max(1, lengthOf(marked)))
  return `  ${before}${marked}${after}\n  ${' '.repeat(lengthOf(before))}${marks}`
}

/** Tabs and other control characters would shift the marks. */
function plain(text: string): string {
  return text.replace(/\p{Cc}/gu, ' ')
}

function lengthOf(text: string): number {
  return Array.from(text).length
}
