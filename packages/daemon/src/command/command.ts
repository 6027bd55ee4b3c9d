// What a command declares. Dispatch, help, reference pages and shell completion are derived from it.

import type { OptionsOf, OptionTable } from '../options/table.ts'
import type { ArgumentsOf, ArgumentTable } from './arguments.ts'

interface Description<T extends OptionTable, A extends ArgumentTable> {
  readonly options: T
  readonly args?: A
  /** Flags shared with sibling verbs that have no effect here. They are hidden from the help. */
  readonly ignored?: readonly (keyof NoInfer<T> & string)[]
  /** Each is the rest of a command line, after the command's name. */
  readonly examples: readonly string[]
  /** Markdown paragraphs for the help and the reference page. */
  readonly notes?: readonly string[]
}

/** A parsed command line. */
export interface Invocation<T extends OptionTable, A extends ArgumentTable = ArgumentTable> {
  readonly options: OptionsOf<T>
  readonly args: ArgumentsOf<A>
  /** Prints a line to standard error, after the command's name. */
  readonly warn: (text: string) => void
  /** Warns about those of the named options that were given, or refuses them in a destructive verb. */
  readonly ignore: (names: readonly string[], when: string) => void
  /** Whether the named option is on the command line, and not from the environment or a default. */
  readonly isGiven: (name: string) => boolean
}

/** A command that the runner parses and runs to its end. */
export interface Verb<
  T extends OptionTable = OptionTable,
  A extends ArgumentTable = ArgumentTable,
> extends Description<T, A> {
  /** Input that it would ignore is refused, and the environment cannot supply `--force` or `--yes`. */
  readonly isDestructive?: boolean
  /** Its output has no bound, so it exits when the reader is gone. Other verbs finish their work. */
  readonly isStreaming?: boolean
  /** What to write instead of a flag that it lacks, if none of its flags and arguments is likely. */
  readonly adviceOnFlag?: (name: string) => string | undefined
  /** Exit code 1 if it returns false or throws, 2 if it throws a `UsageError`. */
  run(invocation: Invocation<T, A>): Promise<boolean | void> | boolean | void
}

/** A daemon or tool, which handles its own signals, log and exit code. */
export interface Service extends Description<OptionTable, ArgumentTable> {
  /** The NSQ program that it replaces. Such a command keeps Go's flag rules and help format. */
  readonly dropIn?: string
  readonly hasConfig?: boolean
  readonly hasVersion?: boolean
  readonly main: (argv: readonly string[]) => Promise<void>
}

export type Command = Verb | Service

/** A row of the command table. Without `load` it only groups the rows whose names extend its own. */
export interface CommandEntry {
  /** As typed: `tsq topic list`. */
  readonly name: string
  readonly summary: string
  /** What its parent's help lists it under; `Commands` by default. */
  readonly heading?: string
  /** Another last word that runs it too, because the web UI or a library uses that word. */
  readonly alias?: string
  /** Only in the first row. */
  readonly vocabulary?: Vocabulary
  readonly load?: () => Promise<Command>
}

/** The words of other tools, for the error about an unknown command. Each key and each synonym is a list with spaces. */
export interface Vocabulary {
  /** The words of the command table that they may stand for, the most likely first. */
  readonly synonyms: Readonly<Record<string, string>>
  /** What to do instead, where no command does it. */
  readonly advice: Readonly<Record<string, string>>
}

/** Infers the types that `run` receives from the declared flags and arguments. */
export function defineVerb<T extends OptionTable, A extends ArgumentTable>(verb: Verb<T, A>): Verb {
  return verb
}

/** The rows one word below `parent`, by that word. */
export function childrenOf<E extends CommandEntry>(
  table: readonly E[],
  parent: string,
): Map<string, E> {
  const below = table.filter(({ name }) => name.startsWith(`${parent} `))
  const byRest = below.map((entry) => [entry.name.slice(parent.length + 1), entry] as const)
  return new Map(byRest.filter(([rest]) => !rest.includes(' ')))
}
