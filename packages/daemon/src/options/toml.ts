import { typographyHint } from '@tsq/protocol/values'
import { parse, stringify, TomlError } from 'smol-toml'

/** Matches strings and comments, in order to skip them, and captures values such as `10.000`. */
const AMBIGUOUS_NUMBER =
  /"""[^]*?"""|'''[^]*?'''|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|#.*|=[ \t]*\+?([1-9]\d*\.000)\b/g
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
  const quoted = source.replace(AMBIGUOUS_NUMBER, (match, number: string | undefined) =>
    number === undefined ? match : `= "${number}"`,
  )
  try {
    return parse(quoted, { integersAsBigInt: true })
  } catch (error) {
    if (!(error instanceof TomlError)) throw error
    const hint = hintFor(source.split('\n')[error.line - 1] ?? '')
    throw new SyntaxError(`line ${error.line}: ${error.message.split('\n')[0]!}${hint}`)
  }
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
