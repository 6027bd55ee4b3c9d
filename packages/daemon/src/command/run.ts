// The runner: finds a command in the table, parses its command line, runs it and sets the exit code.

import { named } from '@tsq/protocol/system-errors'

import { standardLog } from '../log/standard-streams.ts'
import { resolveOptions } from '../options/resolve.ts'
import { nameProcess } from '../process/process-name.ts'
import { checkShortWrites } from '../process/standard-output.ts'
import { parseArguments, UsageError } from './arguments.ts'
import { childrenOf, type Command, type CommandEntry, type Service, type Verb } from './command.ts'
import { aliasVariableProblems, environmentOf } from './environment.ts'
import { commandHelp, synopsis, visibleOptions } from './help.ts'
import { type Io, withIo } from './io.ts'
import { flagName, isHelpFlag, splitLine, type SplitLine } from './split.ts'
import {
  argumentWarnings,
  failureAdvice,
  mistypedVerbWarnings,
  unknownFlagAdvice,
  wordAdvice,
} from './advice.ts'
import { print } from './terminal.ts'
import { commandAdvice } from './unknown-command.ts'

/**
 * @param table its first row is the program itself.
 * @param io where a verb reads, writes and leaves its exit code. A daemon or tool runs only with the process itself.
 */
export function runCommand(
  table: readonly CommandEntry[],
  given: readonly string[],
  io: Io = process,
): Promise<void> {
  if (io === process) nameProcess(table[0]!.name)
  return withIo(io, () => dispatch(table, given, io))
}

async function dispatch(
  table: readonly CommandEntry[],
  given: readonly string[],
  io: Io,
): Promise<void> {
  const found = await findCommand(table, table[0]!, given)
  const { entry, argv } = found
  const command = await entry.load?.()
  const start = (service: Service, words: readonly string[]): Promise<void> => {
    if (io !== process) throw new Error(`${entry.name} needs a process of its own`)
    return service.main(words)
  }
  const warn = (text: string): void => void io.stderr.write(`${entry.name}: ${text}\n`)
  if (command !== undefined) mistypedVerbWarnings(table, entry.name, argv[0]).forEach(warn)
  if (command !== undefined && 'dropIn' in command) return start(command, argv)
  const line = split(command, argv)
  // `tsq chanel --help` is a mistyped command, not a request for the help of `tsq`.
  const isHelp = line.flags.some(isHelpFlag) && (command !== undefined || line.words.length === 0)
  if (command !== undefined && 'main' in command && !isHelp) {
    const words = command.args === undefined ? [] : line.words
    if (words.length === line.words.length) argumentWarnings(command, line).forEach(warn)
    else
      warn(
        `ignoring arguments: ${line.words.join(' ')}${wordAdvice(command, line, line.words[0]!)}`,
      )
    return start(command, words.length === 0 ? line.flags : [...line.flags, '--', ...words])
  }
  const verb = command !== undefined && 'run' in command ? command : undefined
  const log = io === process ? logOf(entry.name) : warn
  handleOutputErrors(io, verb, warn)
  try {
    if (isHelp) print(commandHelp(table, entry, command))
    else if (verb === undefined)
      refuseCommand(table, entry, line, found.argv[0]?.startsWith('-') === true, io)
    else if ((await runVerb(table, found, verb, line, warn, log)) === false) io.exitCode = 1
  } catch (error) {
    warn(error instanceof Error ? named(error).message : String(error))
    io.exitCode = error instanceof UsageError ? 2 : 1
    if (error instanceof UsageError) io.stderr.write(`Usage: ${synopsis(entry.name, verb)}\n`)
  }
}

function split(command: Command | undefined, argv: readonly string[]): SplitLine {
  return splitLine(command ? { ...command.options, ...visibleOptions(command) } : {}, argv)
}

interface Found {
  readonly entry: CommandEntry
  /** The rest of the command line. */
  readonly argv: readonly string[]
  readonly isAliased?: boolean
}

async function findCommand(
  table: readonly CommandEntry[],
  entry: CommandEntry,
  argv: readonly string[],
): Promise<Found> {
  const [first = '', ...rest] = argv
  const children = childrenOf(table, entry.name)
  const child = children.get(first)
  if (child !== undefined) return findCommand(table, child, rest)
  const aliased = children.values().find(({ alias }) => alias === first)
  if (aliased !== undefined) return { entry: aliased, argv: rest, isAliased: true }
  if (first === 'help' && !entry.load) return findCommand(table, entry, [...rest, '--help'])
  if (!first.startsWith('-')) return { entry, argv }
  // Flags come before the verb. Only the verb's own options tell a flag's value from a word.
  for (const below of table.filter(({ name }) => name.startsWith(`${entry.name} `)).toReversed()) {
    const own = below.name.slice(entry.name.length + 1).split(' ')
    const isAliased = below.alias !== undefined && !argv.includes(own.at(-1)!)
    const path = isAliased ? [...own.slice(0, -1), below.alias] : own
    const command = path.every((word) => argv.includes(word)) ? await below.load?.() : undefined
    if (command === undefined) continue
    const leading = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv
    const { flags, words } = split(command, leading)
    if (path.some((word, i) => words[i] !== word)) continue
    return {
      entry: below,
      isAliased,
      argv: [...words.slice(path.length), ...flags, ...argv.slice(leading.length)],
    }
  }
  return { entry, argv }
}

function refuseCommand(
  table: readonly CommandEntry[],
  group: CommandEntry,
  { flags, words }: SplitLine,
  startsWithFlag: boolean,
  io: Io,
): void {
  const [word] = words
  const isCommand = (one: string): boolean => childrenOf(table, group.name).has(one)
  const isMissing = word === undefined || isCommand(word)
  const problem = isMissing
    ? 'missing or unknown command'
    : `unknown command ${JSON.stringify(word)}`
  // The value of an unknown flag is taken for the command. Kafka's tools write the verb as a flag.
  const advice =
    startsWithFlag && words.slice(1).some(isCommand) && !isMissing
      ? '; write the flags after the command'
      : commandAdvice(table, group.name, words.length > 0 ? words : flags.map(flagName))
  // The whole help would push the advice off the screen.
  const usage =
    advice === '' ? `\n${commandHelp(table, group)}` : `Usage: ${synopsis(group.name, undefined)}`
  io.stderr.write(`${group.name}: ${problem}${advice}\n${usage}\n`)
  io.exitCode = 2
}

async function runVerb(
  table: readonly CommandEntry[],
  { entry, isAliased }: Found,
  verb: Verb,
  line: SplitLine,
  warn: (text: string) => void,
  log: (text: string) => void,
): Promise<boolean | void> {
  const { name } = entry
  const { flags, words, doubtful } = line
  const reportIgnored = (text: string): void => {
    if (verb.isDestructive) throw new UsageError(text)
    warn(text)
  }
  const given = (flag: string): string[] => flags.filter((word) => flagName(word) === flag)
  const ignore = (names: readonly string[], when: string): void => {
    for (const { flag } of names.flatMap((one) => verb.options[one] ?? [])) {
      if (given(flag).length > 0) reportIgnored(`--${flag} has no effect ${when}`)
    }
  }
  const env = environmentOf(name, verb, flags.map(flagName), warn)
  const builtIn = { config: false, version: false }
  const resolved = resolveOptions(verb.options, {
    program: name,
    argv: flags,
    env,
    builtIn,
    adviceOnFlag: (flag) => unknownFlagAdvice(name, verb, flag),
  })
  if (resolved.kind !== 'options') {
    throw new UsageError(resolved.kind === 'error' ? resolved.message : '--help takes no value')
  }
  resolved.warnings.forEach(warn)
  // Ignoring one that restricts a destructive verb would destroy more than was asked.
  if (isAliased) aliasVariableProblems(entry).forEach(reportIgnored)
  ignore(verb.ignored ?? [], 'on this command')
  for (const { flag, isList } of Object.values(verb.options)) {
    const values = new Set(given(flag).map((word) => word.replace(/^[^=]*/, '')))
    if (values.size > 1 && !isList)
      reportIgnored(`--${flag} takes one value, but got ${values.size}`)
    // An unset shell variable leaves an address list empty, or makes the next flag the value.
    const missing = isList ? /^=([\s,]*$|--)/ : /^=--/
    const isMissing = (value: string): boolean =>
      verb.isDestructive ? missing.test(value) : isOwnFlag(verb, value.slice(1))
    if ([...values].some(isMissing)) throw new UsageError(`--${flag} needs a value`)
  }
  const unknown = doubtful.find((word) => /^-[a-z].*=/.test(word))
  if (verb.isDestructive && unknown !== undefined)
    throw new UsageError(`unknown flag -${flagName(unknown)}${wordAdvice(verb, line, unknown)}`)
  const options = resolved.values
  const isGiven = (one: string): boolean => given(verb.options[one]!.flag).length > 0
  try {
    const args = parseArguments(verb.args ?? {}, words)
    argumentWarnings(verb, line).forEach(warn)
    return await verb.run({ options, args, warn: log, ignore, isGiven })
  } catch (error) {
    if (!(error instanceof Error)) throw error
    const advice = await failureAdvice({ error, command: name, words, options }, table, verb, line)
    if (advice !== '') error.message += advice
    throw error
  }
}

/** Any other word may be a value, as a random id that begins with two dashes is. */
function isOwnFlag({ options }: Verb, word: string): boolean {
  return word.startsWith('--') && Object.values(options).some(({ flag }) => flag === flagName(word))
}

/** A verb may run for days, so what it writes to standard error meanwhile is a log. */
function logOf(name: string): (text: string) => void {
  const format = (text: string): string => `${name}: ${text}\n`
  return (text) => {
    const output = standardLog()
    output.waitsForReader = true
    output.write(format(text), format)
    output.flush()
  }
}

/** A reader that leaves early, like `head`, is not an error. A full disk is. */
function handleOutputErrors(io: Io, verb: Verb | undefined, warn: (text: string) => void): void {
  if (io === process) checkShortWrites()
  io.stderr.on('error', () => {})
  io.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') {
      warn(`cannot write the output: ${error.message}`)
      io.exitCode = 1
    }
    if (verb?.isStreaming && io === process) process.exit()
  })
}
