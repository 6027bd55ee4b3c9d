// The runner: finds a command in the table, parses its command line, runs it and sets the exit code.

import { named } from '@tsq/protocol/system-errors'

import { standardLog } from '../log/standard-streams.ts'
import { nearest } from '../options/nearest.ts'
import { resolveOptions } from '../options/resolve.ts'
import { nameProcess } from '../process/process-name.ts'
import { checkShortWrites } from '../process/standard-output.ts'
import { parseArguments, UsageError } from './arguments.ts'
import { childrenOf, type Command, type CommandEntry, type Service, type Verb } from './command.ts'
import { environmentOf } from './environment.ts'
import { commandHelp, synopsis, visibleOptions } from './help.ts'
import { type Io, withIo } from './io.ts'
import { flagName, isHelpFlag, splitLine, type SplitLine } from './split.ts'
import { print } from './terminal.ts'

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
  const { entry, argv } = await findCommand(table, table[0]!, given)
  const command = await entry.load?.()
  const start = (service: Service, words: readonly string[]): Promise<void> => {
    if (io !== process) throw new Error(`${entry.name} needs a process of its own`)
    return service.main(words)
  }
  if (command !== undefined && 'dropIn' in command) return start(command, argv)
  const warn = (text: string): void => void io.stderr.write(`${entry.name}: ${text}\n`)
  const line = split(command, argv)
  // `tsq chanel --help` is a mistyped command, not a request for the help of `tsq`.
  const isHelp = line.flags.some(isHelpFlag) && (command !== undefined || line.words.length === 0)
  if (command !== undefined && 'main' in command && !isHelp) {
    const words = command.args === undefined ? [] : line.words
    if (words.length < line.words.length) warn(`ignoring arguments: ${line.words.join(' ')}`)
    return start(command, words.length === 0 ? line.flags : [...line.flags, '--', ...words])
  }
  const verb = command !== undefined && 'run' in command ? command : undefined
  const log = io === process ? logOf(entry.name) : warn
  handleOutputErrors(io, verb, warn)
  try {
    if (isHelp) print(commandHelp(table, entry, command))
    else if (verb === undefined) throw unknownCommand(table, entry.name, line.words[0])
    else if ((await runVerb(entry.name, verb, line, warn, log)) === false) io.exitCode = 1
  } catch (error) {
    warn(error instanceof Error ? named(error).message : String(error))
    io.exitCode = error instanceof UsageError ? 2 : 1
    if (!(error instanceof UsageError)) return
    const usage = verb ? `Usage: ${synopsis(entry.name, verb)}` : `\n${commandHelp(table, entry)}`
    io.stderr.write(`${usage}\n`)
  }
}

function split(command: Command | undefined, argv: readonly string[]): SplitLine {
  return splitLine(command ? { ...command.options, ...visibleOptions(command) } : {}, argv)
}

async function findCommand(
  table: readonly CommandEntry[],
  entry: CommandEntry,
  argv: readonly string[],
): Promise<{ entry: CommandEntry; argv: readonly string[] }> {
  const [first = '', ...rest] = argv
  const child = childrenOf(table, entry.name).get(first)
  if (child !== undefined) return findCommand(table, child, rest)
  if (first === 'help' && !entry.load) return findCommand(table, entry, [...rest, '--help'])
  if (!first.startsWith('-')) return { entry, argv }
  // Flags come before the verb. Only the verb's own options tell a flag's value from a word.
  for (const below of table.filter(({ name }) => name.startsWith(`${entry.name} `)).toReversed()) {
    const path = below.name.slice(entry.name.length + 1).split(' ')
    const command = path.every((word) => argv.includes(word)) ? await below.load?.() : undefined
    if (command === undefined) continue
    const leading = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv
    const { flags, words } = split(command, leading)
    if (path.some((word, i) => words[i] !== word)) continue
    return {
      entry: below,
      argv: [...words.slice(path.length), ...flags, ...argv.slice(leading.length)],
    }
  }
  return { entry, argv }
}

function unknownCommand(table: readonly CommandEntry[], group: string, word?: string): UsageError {
  const likely = nearest(word ?? '', childrenOf(table, group).keys())
  if (word === undefined || likely === word) return new UsageError('missing or unknown command')
  const hint = likely === undefined ? '' : `; did you mean "${group} ${likely}"?`
  return new UsageError(`unknown command ${JSON.stringify(word)}${hint}`)
}

function runVerb(
  name: string,
  verb: Verb,
  { flags, words, doubtful }: SplitLine,
  warn: (text: string) => void,
  log: (text: string) => void,
): ReturnType<Verb['run']> {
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
  const resolved = resolveOptions(verb.options, { program: name, argv: flags, env, builtIn })
  if (resolved.kind !== 'options') {
    throw new UsageError(resolved.kind === 'error' ? resolved.message : '--help takes no value')
  }
  resolved.warnings.forEach(warn)
  ignore(verb.ignored ?? [], 'on this command')
  for (const { flag, isList } of Object.values(verb.options)) {
    const values = new Set(given(flag).map((word) => word.replace(/^[^=]*/, '')))
    if (values.size > 1 && !isList)
      reportIgnored(`--${flag} takes one value, but got ${values.size}`)
    // An unset shell variable leaves an address list empty, or makes the next flag the value.
    const missing = isList ? /^=([\s,]*$|--)/ : /^=--/
    if (verb.isDestructive && [...values].some((value) => missing.test(value))) {
      throw new UsageError(`--${flag} needs a value`)
    }
  }
  const unknown = verb.isDestructive ? doubtful.find((word) => word.includes('=')) : undefined
  if (unknown !== undefined) throw new UsageError(`unknown flag -${flagName(unknown)}`)
  const args = parseArguments(verb.args ?? {}, words)
  for (const word of doubtful) warn(`"${word}" is not a flag and is used as an argument`)
  const isGiven = (one: string): boolean => given(verb.options[one]!.flag).length > 0
  return verb.run({ options: resolved.values, args, warn: log, ignore, isGiven })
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
