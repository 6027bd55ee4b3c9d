// Finds what a programmer meant by a name that tsq does not have.

import { nearest } from '../values/nearest.ts'

/**
 * What to write instead of the names that other tools use. Each key lists names, separated by
 * spaces. Case, `_`, `-` and `.` do not matter, so `maxRetries` also stands for `max_retries`.
 */
export type Advice = Readonly<Record<string, string>>

/** What to write instead of `name`; undefined if it resembles nothing. */
export function adviceOn(
  name: string,
  known: readonly string[],
  advice: Advice = {},
): string | undefined {
  const typed = plain(name)
  const respelled = known.find((one) => plain(one) === typed)
  if (respelled !== undefined) return `write ${respelled}`
  for (const [names, text] of Object.entries(advice))
    if (names.split(' ').some((one) => plain(one) === typed)) return text
  const near =
    known.find((one) => plain(one) === `${typed}ms` || `${plain(one)}ms` === typed) ??
    nearest(name, known)
  return near === undefined ? undefined : `did you mean ${near}?`
}

/** The end of a message about an unknown option: the advice, or else the list of options. */
export function unknownOption(name: string, known: readonly string[], advice?: Advice): string {
  const all = known.length === 0 ? 'it takes no options' : `the options are ${known.join(', ')}`
  return adviceOn(name, known, advice) ?? all
}

function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.]/g, '')
}
