import { NsqError } from '@tsq/client'
import {
  exitProcess,
  exitWithoutStart,
  type ExitReporter,
  type OptionsOf,
  type OptionTable,
  resolveOptions,
  runProcess,
  type Running,
  type SignalHandlers,
} from '@tsq/daemon'

import { FatalError } from './fatal-error.ts'
import { logLine, logPlain } from './go-log.ts'
import { versionText } from './identity.ts'

/** Passed to a tool's `start`. */
export interface ToolContext {
  /** The arguments after the flags. */
  readonly positional: readonly string[]
  /** The work is done: closes the tool as a signal would; exit code 0. */
  readonly end: () => void
  /** A fatal error: prints it as one line and exits immediately with code 1. */
  readonly fail: (error: unknown) => never
  /**
   * Exits immediately with `code` and prints nothing, for a tool that has logged the reason itself.
   */
  readonly exit: (code: number) => never
}

interface ToolSpec<T extends OptionTable, R extends Running> extends Pick<
  SignalHandlers<R>,
  'onHangup'
> {
  /** The command's name, such as `nsq_tail`. */
  readonly program: string
  readonly table: T
  /** The arguments after the command's name. */
  readonly argv: readonly string[]
  /** Whether the tool has `--version`; true by default. */
  readonly hasVersion?: boolean
  /** Whether the tool reads the words after its flags. Otherwise they get a warning. */
  readonly takesArguments?: boolean
  /** Groups of option names. A group of which nothing else sets any is read from `TSQ_CLI_<FLAG>`. */
  readonly shared?: readonly (readonly (keyof T & string)[])[]
  /** `process.env` by default. */
  readonly env?: NodeJS.ProcessEnv
  /** Returns the first problem with the values, which ends the process with exit code 1. */
  readonly check: (values: OptionsOf<T>, positional: readonly string[]) => string | undefined
  /** Returns a problem with the values that must end the process even if `--version` was given. */
  readonly checkFirst?: (values: OptionsOf<T>, positional: readonly string[]) => string | undefined
  /** Completes the values. Runs before signal handlers are installed, so Ctrl-C interrupts it. An error is fatal. */
  readonly prepare?: (values: OptionsOf<T>, positional: readonly string[]) => Promise<OptionsOf<T>>
  /** Starts the tool. An error ends the process with exit code 1. */
  readonly start: (values: OptionsOf<T>, context: ToolContext) => Promise<R>
}

/** Runs a tool until the process exits. */
export async function runTool<T extends OptionTable, R extends Running>(
  spec: ToolSpec<T, R>,
): Promise<void> {
  const { program, table, argv, hasVersion = true, shared = [], env = process.env } = spec
  const builtIn = { config: false, version: hasVersion }
  const { takesArguments = false } = spec
  const resolution = resolveOptions(table, { program, argv, builtIn, shared, env, takesArguments })
  if (resolution.kind === 'version' || resolution.kind === 'options') {
    refuse(spec.checkFirst?.(resolution.values, resolution.positional))
  }
  if (resolution.kind !== 'options') {
    return exitWithoutStart(resolution, versionText(program), logLine)
  }
  const { values, warnings, positional } = resolution
  for (const warning of warnings) logLine(warning)
  refuse(spec.check(values, positional))
  const prepared = (await spec.prepare?.(values, positional).catch(fail)) ?? values
  await runProcess({ ...spec, exitReporter: exitReporterOf(program) }, (end) =>
    spec.start(prepared, { positional, end, fail, exit }),
  )
}

function refuse(problem: string | undefined): void {
  if (problem !== undefined) fail(new FatalError(problem))
}

function exitReporterOf(program: string): ExitReporter {
  return {
    notStarted: explain,
    notClosed: explain,
    crashed: (error) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
      logPlain(`${program} crashed: ${text}\n`)
    },
    gaveUp: logLine,
  }
}

/** Prints one line, and a stack trace only for an unexpected error. */
function explain(error: unknown): void {
  const isExpected = error instanceof FatalError || error instanceof NsqError
  logLine(error instanceof Error ? error.message : String(error))
  if (!isExpected && error instanceof Error) logPlain(`${error.stack ?? ''}\n`)
}

function fail(error: unknown): never {
  explain(error)
  return exit(1)
}

function exit(code: number): never {
  exitProcess(code)
}
