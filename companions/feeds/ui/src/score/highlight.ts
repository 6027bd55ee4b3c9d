// Splits a score expression into spans for syntax highlighting.

import type { ExpressionError } from '@tsq/expression'

type Kind = 'name' | 'call' | 'number' | 'text' | 'other'

interface Span {
  readonly start: number
  readonly text: string
  readonly kind: Kind
  readonly isWrong: boolean
}

const TOKEN =
  /(?<text>"[^"]*"?|'[^']*'?)|(?<number>\d[\w.]*)|(?<call>[a-z_]\w*(?=\s*\())|(?<name>[a-z_][\w.]*)|(?<other>\s+|.)/gi

export function highlight(text: string, wrong: ExpressionError['span'] | undefined): Span[] {
  const { start: from, end: to } = wrong ?? { start: -1, end: -1 }
  const spans = [...text.matchAll(TOKEN)].flatMap(({ index, 0: token, groups = {} }) => {
    const kind = Object.keys(groups).find((name) => groups[name] !== undefined) as Kind
    const end = index + token.length
    const cuts = [index, from, to, end].filter((cut) => cut >= index && cut <= end)
    return cuts.slice(1).flatMap((cut, at): Span[] => {
      const start = cuts[at]!
      if (start === cut) return []
      const isWrong = start >= from && cut <= to
      return [{ start, text: text.slice(start, cut), kind, isWrong }]
    })
  })
  // An error at the end of the text needs a character to mark.
  const isAtEnd = wrong !== undefined && from >= text.length
  return isAtEnd
    ? [...spans, { start: text.length, text: ' ', kind: 'other', isWrong: true }]
    : spans
}
