// Advice on the flags that a command lacks, and on arguments that were probably meant as something else.

import { nearest, typographyHint } from '@tsq/protocol'

import { flagAdvice, type Inputs } from '../options/flag-advice.ts'
import { flagIn } from '../options/flags.ts'
import { ArgumentError, type Failure, MissingArgumentError } from './arguments.ts'
import { childrenOf, type Command, type CommandEntry, type Verb } from './command.ts'
import { visibleOptions } from './help.ts'
import type { SplitLine } from './split.ts'
import { commandsMeant, didYouMean } from './unknown-command.ts'

/** Up to this many flags are listed when there is no better advice. */
const MAX_LISTED_FLAGS = 16

/** What to write instead of a flag that a verb does not have. */
export function unknownFlagAdvice(name: string, command: Command, flag: string): string {
  const flags = inputsOf(command).flags.map((one) => `--${one}`)
  const advice = adviceOnFlag(command, flag)
  if (advice !== undefined) return advice
  if (flags.length > MAX_LISTED_FLAGS) return `"${name} --help" lists the flags`
  return flags.length === 0 ? 'it has no flags' : `its flags are ${flags.join(', ')}`
}

/** The end of a message about a word that looks like a flag or a flag's value. Empty for any other word. */
export function wordAdvice(command: Command, line: SplitLine, word: string): string {
  const before = line.afterBoolean.get(word)
  if (before !== undefined) return `; as a flag's value, write --${before}=${word}`
  const inputs = inputsOf(command)
  const name = flagIn(word) || /^[\w.-]+(?==)/.exec(word)?.[0]
  if (inputs.flags.includes(name ?? word)) return `${typographyHint(word)}; write --${name ?? word}`
  const advice = name && adviceOnFlag(command, name)
  return advice ? `; ${advice}` : ''
}

/** For the words that a command takes as arguments, and that may be mistakes. */
export function argumentWarnings(command: Command, line: SplitLine): string[] {
  // A number after a flag is more likely an id.
  const values = [...line.afterBoolean.keys()].filter((word) => !/^\d$/.test(word))
  return [
    ...line.doubtful.map(
      (word) =>
        `"${word}" is not a flag and is used as an argument${wordAdvice(command, line, word)}`,
    ),
    ...values.map((word) => `"${word}" is used as an argument${wordAdvice(command, line, word)}`),
  ]
}

/** For a command that runs by itself and also has verbs, such as `tsq sniff`, if its first word resembles one. */
export function mistypedVerbWarnings(
  table: readonly CommandEntry[],
  name: string,
  word = '',
): string[] {
  const verb = /^[a-z-]+$/i.test(word) ? nearest(word, childrenOf(table, name).keys()) : undefined
  if (verb === undefined) return []
  return [`"${word}" is not read as a command; did you mean "${name} ${verb}"?`]
}

/** The end of a verb's error, if its arguments may be the cause. */
export async function failureAdvice(
  failure: Failure,
  table: readonly CommandEntry[],
  verb: Verb,
  line: SplitLine,
): Promise<string> {
  const { error, command, words } = failure
  if (error instanceof ArgumentError) {
    // The word that does not belong may have taken the place of an argument.
    const advice = [error.word, ...line.afterBoolean.keys(), ...line.doubtful]
    return advice.map((word) => wordAdvice(verb, line, word)).find(Boolean) ?? ''
  }
  for (const argument of Object.values(verb.args ?? {})) {
    const advice = await argument.advise?.(failure)
    if (advice !== undefined) return `; ${advice}`
  }
  // `tsq list topics` is `tsq list` without its channel.
  const [, first, second] = command.split(' ')
  if (!(error instanceof MissingArgumentError) || second !== undefined) return ''
  return didYouMean(commandsMeant(table, [first!, ...words]))
}

function adviceOnFlag(command: Command, name: string): string | undefined {
  const own = 'run' in command && name.length > 1 ? command.adviceOnFlag : undefined
  return flagAdvice(name, inputsOf(command)) ?? own?.(name)
}

function inputsOf(command: Command): Inputs {
  const options = Object.values(visibleOptions(command)).filter(({ isFileOnly }) => !isFileOnly)
  return {
    flags: options.map(({ flag }) => flag),
    booleanFlags: options.filter(({ isBooleanFlag }) => isBooleanFlag).map(({ flag }) => flag),
    args: Object.keys(command.args ?? {}),
  }
}
