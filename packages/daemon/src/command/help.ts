import { flagsText } from '../options/help.ts'
import type { Option } from '../options/option.ts'
import type { OptionTable } from '../options/table.ts'
import { boolean, text } from '../options/kinds.ts'
import { childrenOf, type Command, type CommandEntry } from './command.ts'
import { alignColumns, wrap } from './terminal.ts'

/** The flags that have an effect, with `--config` and `--version` where they exist. */
export function visibleOptions(command: Command): OptionTable {
  const table: Record<string, Option<unknown>> = { ...command.options }
  for (const name of command.ignored ?? []) delete table[name]
  if ('main' in command && command.hasConfig) {
    table['config'] = text({
      flag: 'config',
      default: '',
      doc: 'path of a TOML configuration file',
    })
  }
  if ('main' in command && command.hasVersion) {
    table['version'] = boolean({
      flag: 'version',
      default: false,
      doc: 'print the version and exit',
    })
  }
  return table
}

export function synopsis(name: string, command: Command | undefined): string {
  if (command === undefined) return `${name} <command> [flags]`
  const args = Object.entries(command.args ?? {}).map(([word, { isOptional, isRepeated }]) => {
    return `${isOptional ? `[${word}]` : `<${word}>`}${isRepeated ? '...' : ''}`
  })
  return [name, ...(Object.keys(command.options).length > 0 ? ['[flags]'] : []), ...args].join(' ')
}

/** The text of `--help`, for a command or for a group of commands. */
export function commandHelp(
  table: readonly CommandEntry[],
  { name, summary }: CommandEntry,
  command?: Command,
): string {
  const { args = {}, examples = [], notes = [] } = command ?? {}
  return [
    `Usage: ${synopsis(name, command)}`,
    `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`,
    ...notes.map((note) => wrap(note.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1'))),
    ...commandSections([...childrenOf(table, name)]),
    section(
      'Arguments',
      Object.entries(args).map(([word, { doc }]) => `${word}\n${wrap(doc, 6)}`),
    ),
    command === undefined
      ? `Run "${name} <command> --help" for details.`
      : flagsText(visibleOptions(command), (doc) => wrap(doc, 6)),
    section(
      'Examples',
      examples.map((example) => `${name} ${example}`.trim()),
    ),
  ]
    .filter(Boolean)
    .join('\n\n')
}

/** One section for each heading, with the columns aligned across all. */
function commandSections(children: readonly (readonly [string, CommandEntry])[]): string[] {
  const lines = alignColumns(
    children.map(([word, { summary, alias }]) => [
      word,
      alias === undefined ? summary : `${summary}; also "${alias}"`,
    ]),
  )
  const headings = children.map(([, { heading = 'Commands' }]) => heading)
  return [...new Set(headings)].map((heading) =>
    section(
      heading,
      lines.filter((_, i) => headings[i] === heading),
    ),
  )
}

function section(title: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : [`${title}:`, ...lines].join('\n  ')
}
