// The command table in the form that the completion scripts need.

import type { Option } from '@tsq/daemon'
import { childrenOf, type Command, type CommandEntry, visibleOptions } from '@tsq/daemon/command'
import { clientKeys } from '@tsq/tools'

/** The flags whose values are `key,value` with go-nsq's names. */
export const CLIENT_OPTION_FLAGS: readonly string[] = ['consumer-opt', 'producer-opt']

export interface LoadedEntry extends CommandEntry {
  readonly command: Command | undefined
  /** The name of the NSQ program for a drop-in and its subcommands, otherwise `name`. */
  readonly title: string
}

export async function loadCommands(table: readonly CommandEntry[]): Promise<LoadedEntry[]> {
  const loaded: LoadedEntry[] = []
  for (const entry of table) {
    const command = await entry.load?.()
    const parent = loaded.findLast(({ name }) => entry.name.startsWith(`${name} `))
    const inherited = parent ? entry.name.replace(parent.name, parent.title) : entry.name
    loaded.push({
      ...entry,
      command,
      title: (command && 'main' in command && command.dropIn) || inherited,
    })
  }
  return loaded
}

export interface FlagWord extends Pick<
  Option<unknown>,
  'flag' | 'doc' | 'isBooleanFlag' | 'isList'
> {
  /** Possible values, where they are known; a value ending in a comma is only the beginning of one. */
  readonly values: readonly string[]
}

export interface CommandWord {
  readonly typed: string
  readonly flags: readonly FlagWord[]
  /** Subcommands and known values of arguments, each with its description. */
  readonly words: ReadonlyMap<string, string>
}

const HELP = { flag: 'help', doc: 'print the help', isBooleanFlag: true, isList: false, values: [] }

/** Every command under each of its names. */
export async function commandWords(table: readonly CommandEntry[]): Promise<CommandWord[]> {
  return (await loadCommands(table)).flatMap(({ name, title, command }) => {
    const flags = Object.values(command ? visibleOptions(command) : {})
      .filter(({ deprecated, isFileOnly }) => deprecated === undefined && !isFileOnly)
      .map((option) => ({ ...option, values: valuesOf(option) }))
    const words = new Map(
      [...childrenOf(table, name)].map(([word, { summary }]) => [word, summary]),
    )
    for (const [kind, argument] of Object.entries(command?.args ?? {})) {
      for (const word of argument.words ?? []) words.set(word, kind)
    }
    return [...new Set([name, title])].map((typed) => ({ typed, flags: [...flags, HELP], words }))
  })
}

export function programsOf(commands: readonly CommandWord[]): readonly string[] {
  return commands.map(({ typed }) => typed).filter((typed) => !typed.includes(' '))
}

function valuesOf({ kind, typeName, flag }: Option<unknown>): readonly string[] {
  if (kind === 'choice') return typeName.split('|')
  if (CLIENT_OPTION_FLAGS.includes(flag)) return Object.keys(clientKeys).map((key) => `${key},`)
  return []
}
