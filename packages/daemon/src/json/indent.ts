// Indents JSON without changing its tokens: a number too big for a double stays as it is.

const TOKEN = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g
const INDENT = '  '
/** Deeper nesting is unreadable anyway, and indenting it could turn a megabyte into hundreds. */
const MAX_DEPTH = 100
/** Longer texts are unreadable anyway, and could exceed the limits of the tokenizing regular expression. */
const MAX_LENGTH = 4 * 1_024 * 1_024

export type TokenKind = 'key' | 'text' | 'number' | 'word'

/**
 * Returns undefined if the text is not a JSON object or array, or is too long or too deep.
 *
 * @param paint decorates each key and value, for example with a colour.
 */
export function indentJson(
  text: string,
  paint: (token: string, kind: TokenKind) => string = (token) => token,
): string | undefined {
  if (text.length > MAX_LENGTH) return undefined
  if (!/^\s*[{[]/.test(text) || !isJson(text)) return undefined
  const tokens = text.match(TOKEN) ?? []
  let depth = 0
  const parts: string[] = []
  const breakLine = (): unknown => parts.push(`\n${INDENT.repeat(depth)}`)
  for (const [index, token] of tokens.entries()) {
    const next = tokens[index + 1]
    switch (token) {
      case '{':
      case '[':
        parts.push(token)
        if (next === '}' || next === ']') break
        depth++
        if (depth > MAX_DEPTH) return undefined
        breakLine()
        break
      case '}':
      case ']':
        if (!isOpening(tokens[index - 1])) {
          depth--
          breakLine()
        }
        parts.push(token)
        break
      case ',':
        parts.push(token)
        breakLine()
        break
      case ':':
        parts.push(': ')
        break
      default:
        parts.push(paint(token, kindOf(token, next)))
    }
  }
  return parts.join('')
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

function isOpening(token: string | undefined): boolean {
  return token === '{' || token === '['
}

function kindOf(token: string, next: string | undefined): TokenKind {
  if (token.startsWith('"')) return next === ':' ? 'key' : 'text'
  return /^[-\d]/.test(token) ? 'number' : 'word'
}
