// Finds the commands that a line may have meant, also if it has another tool's words or their order.

import { nearest } from '@tsq/protocol'

import { childrenOf, type CommandEntry, type Vocabulary } from './command.ts'

const MAX_SUGGESTIONS = 4

/**
 * The end of the error for words that name no command of `group`. Empty if nothing is likely.
 *
 * @param table its first row is the program itself.
 */
export function commandAdvice(
  table: readonly CommandEntry[],
  group: string,
  words: readonly string[],
): string {
  const { advice = {} } = table[0]!.vocabulary ?? {}
  const [first = ''] = words
  const known = Object.entries(advice).find(([names]) =>
    names.split(' ').includes(first.toLowerCase()),
  )
  if (known !== undefined) return `; ${known[1]}`

  const meant = commandsMeant(table, [...pathOf(group), ...words])
  if (meant.length > 0) return didYouMean(meant)
  // A command of one word, or a verb without its group, as in `tsq purge`, or in the wrong group.
  const [verbs = []] = meaningsOf(table[0]!.vocabulary, [first])
  const children = childrenOf(table, group)
  const named = verbs.flatMap((verb) => commandsEndingIn(table, verb))
  if (named.length > 0 && !children.has(first.toLowerCase())) return didYouMean(named)
  const typo = nearest(first, children.keys())
  if (typo === undefined) return ''
  const corrected = commandsMeant(table, [...pathOf(group), typo, ...words.slice(1)])
  return didYouMean(corrected.length > 0 ? corrected : [`${group} ${typo}`])
}

/** The verbs whose own word and whose group are both among the typed words, in any order and spelling. */
export function commandsMeant(table: readonly CommandEntry[], typed: readonly string[]): string[] {
  const [first = [], second = []] = meaningsOf(table[0]!.vocabulary, typed.slice(0, 2))
  const names = new Set(table.map(({ name }) => name))
  const pairs = first.flatMap((a) => second.flatMap((b) => [`${a} ${b}`, `${b} ${a}`]))
  return pairs.map((pair) => `${table[0]!.name} ${pair}`).filter((name) => names.has(name))
}

/** The command with that name, or else that verb of each group. */
function commandsEndingIn(table: readonly CommandEntry[], word: string): string[] {
  const names = table.map(({ name }) => name).filter((name) => name.endsWith(` ${word}`))
  const own = `${table[0]!.name} ${word}`
  return names.includes(own) ? [own] : names
}

export function didYouMean(commands: readonly string[]): string {
  const names = [...new Set(commands)].slice(0, MAX_SUGGESTIONS).map((name) => `"${name}"`)
  return names.length === 0 ? '' : `; did you mean ${names.join(' or ')}?`
}

/** For each word, or each part of one such as `list_queues`, the words of the table that it may stand for. */
function meaningsOf(vocabulary: Vocabulary | undefined, typed: readonly string[]): string[][] {
  const synonyms = Object.entries(vocabulary?.synonyms ?? {})
  const meaningsOfPart = (part: string): string[] => {
    const forms = [part, part.replace(/s$/, '')]
    const rows = synonyms.filter(([names]) => names.split(' ').some((one) => forms.includes(one)))
    return [...new Set([...rows.flatMap(([, meanings]) => meanings.split(' ')), ...forms])]
  }
  return typed.flatMap((given) => {
    const word = given.toLowerCase().replaceAll(/[_:]/g, '-')
    const isKnown = synonyms.some(([names]) => names.split(' ').includes(word))
    const [first = '', ...rest] = isKnown ? [word] : word.split('-')
    return [[...new Set([...meaningsOfPart(first), word])], ...rest.map(meaningsOfPart)]
  })
}

function pathOf(name: string): string[] {
  return name.split(' ').slice(1)
}
