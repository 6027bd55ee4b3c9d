// Recognises an ignored key, variable or argument that was meant to restrict access. A warning is not enough for
// those: the daemon would start open.

import { parseBoolean } from '@tsq/protocol'
import { editDistance } from '@tsq/protocol/values'

import type { Option } from './option.ts'
import type { OptionTable } from './table.ts'

/** Input that has no effect. */
export interface Ignored {
  /** Such as `nsqd.toml: unknown key colour`. */
  readonly what: string
  /** The warning, if the daemon starts. */
  readonly warning: string
  /** The access restrictions that it may have meant, by option name. */
  readonly meant: readonly string[]
  /** What to write instead, for one of these options. */
  readonly remedy: (option: Pick<Option<unknown>, 'flag' | 'key' | 'isFileOnly'>) => string
}

/** In `meant`: the configuration file, which may hold any restriction. */
export const CONFIG = '--config'

/**
 * The reasons not to start. Input is harmless if an option that it may have meant is set correctly elsewhere.
 *
 * @param given the names of the options that are set.
 */
export function refusalsOf(
  table: OptionTable,
  ignored: readonly Ignored[],
  given: ReadonlySet<string>,
): string[] {
  return ignored.flatMap(({ what, meant, remedy }) => {
    // Tables add to each other, so one does not replace another.
    if (meant.length === 0 || meant.some((name) => given.has(name) && !table[name]?.isFileOnly))
      return []
    const option = table[meant[0]!] ?? { flag: 'config', key: 'config', isFileOnly: false }
    return `${what} may be meant to restrict access, so it is not ignored: ${remedy(option)}, or remove it`
  })
}

/** Words that users add or omit without changing the meaning. */
const FILLER = /^(?:enabled?|use|is|mode|file|path|list|allowed|servers?|urls?|listen|bind)$/
/** Part of an option's name is enough if it has one of these words. */
const ACCESS_WORD = /^(?:auth|tls|acl|admin|operator|user|secret|permission)s?$/
const SYNONYMS = new Map([
  ['ssl', 'tls'],
  ['authentication', 'auth'],
  ['authorization', 'auth'],
  ['certificate', 'cert'],
  ['requires', 'required'],
])

/** The names of the options that would have restricted access, had `typed = written` been spelled correctly. */
export function restrictionsMeant(table: OptionTable, typed: string, written: unknown): string[] {
  const options = Object.entries(table)
  const typos = options.map(([, option]) =>
    Math.min(typoCount(typed, option.key), typoCount(typed, option.flag)),
  )
  const fewest = Math.min(...typos)
  return options
    .filter(([, option], i) =>
      fewest === Infinity
        ? hasWordsOf(typed, option.key) || hasWordsOf(typed, option.flag)
        : typos[i] === fewest,
    )
    .filter(([, option]) => wouldRestrict(option, written))
    .map(([name]) => name)
}

/** Whether the two names differ only by a typo, or by the order and form of their words. */
export function resembles(typed: string, name: string): boolean {
  return typoCount(typed, name) !== Infinity || hasWordsOf(typed, name)
}

/** For `restricts` of a listener: whether the address excludes some interfaces. */
export function isSpecificAddress(written: unknown): boolean {
  return typeof written === 'string' && !/^(?:0\.0\.0\.0|\[::\])?:\d+$/.test(written)
}

function wouldRestrict({ restricts, default: unset }: Option<unknown>, written: unknown): boolean {
  if (typeof restricts === 'function') return restricts(written)
  if (!restricts || written === unset) return false
  if (Array.isArray(written)) return written.length > 0
  if (typeof written === 'string') return written !== '' && parseBoolean(written) !== false
  return Boolean(written)
}

/** The number of edits between the names, ignoring case and separators; Infinity if it is more than a slip. */
function typoCount(typed: string, name: string): number {
  const [a, b] = [lettersOf(typed), lettersOf(name)]
  if (Math.abs(a.length - b.length) > 2) return Infinity
  const edits = editDistance(a, b)
  const isSwap = a.split('').toSorted().join('') === b.split('').toSorted().join('')
  return edits <= (b.length >= 8 || isSwap ? 2 : 1) ? edits : Infinity
}

function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[^a-z\d]/g, '')
}

function hasWordsOf(typed: string, name: string): boolean {
  const [given, wanted] = [wordsOf(typed), wordsOf(name)]
  if (!given.every((word) => wanted.some((one) => isFormOf(word, one)))) return false
  return given.length === wanted.length || given.some((word) => ACCESS_WORD.test(word))
}

function wordsOf(name: string): string[] {
  return name
    .replace(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .split(/[^a-z\d]+/)
    .filter((word) => word !== '' && !FILLER.test(word))
    .map((word) => SYNONYMS.get(word) ?? word)
}

/** Whether `typed` is `word`, its plural or an abbreviation of it. */
function isFormOf(typed: string, word: string): boolean {
  if (typed.startsWith('http')) return typed === word
  return (
    [word, `${word}s`, `${word}es`].includes(typed) || (typed.length >= 4 && word.startsWith(typed))
  )
}
