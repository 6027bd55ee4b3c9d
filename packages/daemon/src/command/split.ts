import { nearest } from '@tsq/protocol'

import { flagIn } from '../options/flags.ts'
import type { OptionTable } from '../options/table.ts'

export interface SplitLine {
  /** Each as one word, `--name` or `--name=value`. */
  readonly flags: readonly string[]
  readonly words: readonly string[]
  /** Those of the words that look like a mistyped flag. */
  readonly doubtful: readonly string[]
  /** Those of the words that look like the value of the boolean flag before them, with the name of that flag. */
  readonly afterBoolean: ReadonlyMap<string, string>
}

const BOOLEAN_WORD = /^(?:true|false|yes|no|on|off|0|1)$/i
const LIKE_FLAG = /^-[a-z][\w-]*(=|$)/i

export function flagName(flag: string): string {
  return flag.replace(/^--?|=.*/gs, '')
}

export function isHelpFlag(word: string): boolean {
  return /^--?h(elp)?$/.test(word)
}

/**
 * Separates flags from arguments. Flags may stand anywhere before `--`. After the first argument, a word with one dash is a flag
 * only if it names one, or is `-name=value` with a name that resembles one: `-5` and `-x=1` are valid messages, and `-old` is a
 * valid channel name.
 */
export function splitLine(table: OptionTable, argv: readonly string[]): SplitLine {
  const options = new Map(Object.values(table).map((option) => [option.flag, option]))
  const flags: string[] = []
  const words: string[] = []
  const doubtful: string[] = []
  const afterBoolean = new Map<string, string>()
  const rest = argv.values()
  let bareBoolean: string | undefined
  for (const word of rest) {
    const option = word.startsWith('-') ? options.get(flagName(word)) : undefined
    const isFlagLike =
      (words.length === 0 ? /^-./ : /^--/).test(word) ||
      (/^-[a-z][\w-]*=/.test(word) && resembles(flagName(word), [...options.keys()]))
    if (word === '--') words.push(...rest)
    else if (option !== undefined || isHelpFlag(word) || isFlagLike) {
      const takesNext = option?.isBooleanFlag === false && !word.includes('=')
      const value = takesNext ? rest.next().value : undefined
      flags.push(value === undefined ? word : `${word}=${value}`)
    } else {
      words.push(word)
      // The second test finds a flag with a typographic dash.
      if (LIKE_FLAG.test(word) || options.has(flagIn(word))) doubtful.push(word)
      if (bareBoolean !== undefined && BOOLEAN_WORD.test(word)) afterBoolean.set(word, bareBoolean)
    }
    bareBoolean = option?.isBooleanFlag && !word.includes('=') ? option.flag : undefined
  }
  return { flags, words, doubtful, afterBoolean }
}

/** Whether the name is one of the flags with a typo, abbreviated, or with its letters swapped. */
function resembles(name: string, flags: readonly string[]): boolean {
  const isVariant = (flag: string): boolean =>
    (name.length >= 3 && flag.startsWith(name)) || sortLetters(flag) === sortLetters(name)
  return nearest(name, flags) !== undefined || flags.some(isVariant)
}

function sortLetters(name: string): string {
  return name.split('').toSorted().join('')
}
