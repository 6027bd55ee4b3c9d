import { typographyHint } from '@tsq/protocol/values'
import { parse, stringify, TomlError } from 'smol-toml'

/** A string may lack its end, so that no text is searched twice. */
const STRING = String.raw`"""[^]*?(?:"""|$)|'''[^]*?(?:'''|$)|"(?:[^\n]*?(?<!\\)(?:\\\\)*"|.*)|'[^'\n]*'?`
/** Matches strings and comments, in order to skip them, and captures values such as `10.000`. */
const AMBIGUOUS_NUMBER = new RegExp(String.raw`${STRING}|#.*|=[ \t]*\+?([1-9]\d*\.000)\b`, 'g')
/** Likewise, and captures the marks that begin a table or a value. */
const MARK = new RegExp(String.raw`${STRING}|#.*|([.=,[{])`, 'g')
/** Each takes a few hundred bytes while it is parsed, however short it is. */
const MAX_VALUES = 250_000
/** Deeper values would overflow the stack of the functions that walk them. */
const MAX_DEPTH = 64
const TOO_DEEP = `it is nested too deeply: the limit is ${MAX_DEPTH} levels`
/** A longer line was not typed. */
const MAX_HINTED_CHARS = 1_000
const STRING_OR_COMMENT = /"(?:\\.|[^"\\])*"|'[^']*'|#.*/g

/** Common mistakes, by the look of the line. */
const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^\s*```/, 'remove the Markdown fence'],
  [/^\s*(?:;|\/\/)/, 'a comment starts with #'],
  [/^\s*[\w-]+\s*:/, 'write key = value'],
  [/^\s*[\w-]+\s*=\s*(?:True|False|TRUE|FALSE)\s*$/, 'write true or false in lower case'],
  [/=\s*"[^"]*\\/, "put text with backslashes in single quotes: 'C:\\data'"],
  [/^\s*[\w-]+\s*=\s*\d+(?:[, ]\d{3})+\s*$/, 'omit thousands separators'],
  [/^\s*[\w-]+\s*=\s*\[?\s*(?!true\b|false\b|[\d._]+\s*(?:[#,\]]|$))[\w/.]/, 'put text in quotes'],
]

/**
 * Integers are returned as bigint, to distinguish 1 from 1.0. `10.000` is returned as a string, so that a count
 * can refuse it: its author may have meant ten thousand.
 *
 * @throws {SyntaxError} with the line number and the likely cause. It never quotes the document, which may contain
 *   secrets.
 */
export function parseToml(source: string): Record<string, unknown> {
  checkSize(source)
  const quoted = source.replace(AMBIGUOUS_NUMBER, (match, number: string | undefined) =>
    number === undefined ? match : `= "${number}"`,
  )
  try {
    const document = parse(quoted, { integersAsBigInt: true })
    checkDepth(document, 0)
    return document
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    // oxlint-disable-next-line preserve-caught-error -- it quotes the file, which may hold secrets
    if (error.message.includes('excessively nested')) throw new SyntaxError(TOO_DEEP)
    const hint = hintFor(
      source.split('\n', error.line)[error.line - 1]?.slice(0, MAX_HINTED_CHARS) ?? '',
    )
    // oxlint-disable-next-line preserve-caught-error -- as above
    throw new SyntaxError(`line ${error.line}: ${error.message.split('\n')[0]!}${hint}`)
  }
}

function checkSize(source: string): void {
  let count = 0
  for (const [, mark] of source.matchAll(MARK)) {
    if (mark !== undefined && ++count > MAX_VALUES)
      throw new SyntaxError(`it has too many tables and values: the limit is ${MAX_VALUES}`)
  }
}

function checkDepth(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null || value instanceof Date) return
  if (depth > MAX_DEPTH) throw new SyntaxError(TOO_DEEP)
  for (const inner of Object.values(value)) checkDepth(inner, depth + 1)
}

/** The reverse of {@link parseToml}. */
export function formatToml(values: Readonly<Record<string, unknown>>): string {
  return stringify(values, { numbersAsFloat: true })
}

function hintFor(line: string): string {
  const mistake = MISTAKES.find(([pattern]) => pattern.test(line))?.[1]
  return (
    typographyHint(line.replace(STRING_OR_COMMENT, '')) ||
    (mistake === undefined ? '' : ` (${mistake})`)
  )
}
