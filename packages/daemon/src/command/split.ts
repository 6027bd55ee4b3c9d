import type { OptionTable } from '../options/table.ts'

export interface SplitLine {
  /** Each as one word, `--name` or `--name=value`. */
  readonly flags: readonly string[]
  readonly words: readonly string[]
  /** Those of the words that look like a mistyped flag. */
  readonly doubtful: readonly string[]
}

export function flagName(flag: string): string {
  return flag.replace(/^--?|=.*/gs, '')
}

export function isHelpFlag(word: string): boolean {
  return /^--?h(elp)?$/.test(word)
}

/**
 * Separates flags from arguments. Flags may stand anywhere before `--`. After the first argument, a word with one dash is a flag
 * only if it names one or has the form `-name=value`: `-5` is a valid message and `-old` a valid channel name.
 */
export function splitLine(table: OptionTable, argv: readonly string[]): SplitLine {
  const options = new Map(Object.values(table).map((option) => [option.flag, option]))
  const flags: string[] = []
  const words: string[] = []
  const doubtful: string[] = []
  const rest = argv.values()
  for (const word of rest) {
    const option = word.startsWith('-') ? options.get(flagName(word)) : undefined
    const flagSyntax = words.length === 0 ? /^-./ : /^-(-|[a-z][\w-]*=)/
    if (word === '--') words.push(...rest)
    else if (option !== undefined || isHelpFlag(word) || flagSyntax.test(word)) {
      const takesNext = option?.isBooleanFlag === false && !word.includes('=')
      const value = takesNext ? rest.next().value : undefined
      flags.push(value === undefined ? word : `${word}=${value}`)
    } else {
      words.push(word)
      if (/^-[a-z][\w-]*$/.test(word)) doubtful.push(word)
    }
  }
  return { flags, words, doubtful }
}
