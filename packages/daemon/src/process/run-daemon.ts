import { named } from '@tsq/protocol/system-errors'

import { createLogger } from '../log/logger.ts'
import type { Logger } from '../log/logger.ts'
import { maskSecretsIn } from '../log/mask-secrets.ts'
import { loggerOf } from '../log/options.ts'
import { RecordingLogger } from '../log/recording-logger.ts'
import type { LogOptionTable } from '../log/options.ts'
import { resolveOptions } from '../options/resolve.ts'
import type { OptionRules, OptionsOf, OptionTable } from '../options/table.ts'
import { exitWithoutStart, runProcess } from './run-process.ts'
import type { ExitReporter, Running } from './run-process.ts'
import { StartupError } from './startup-error.ts'

/** Passed to a daemon's `start`. */
interface DaemonContext {
  /** Stops the daemon as a signal would. */
  readonly stop: () => void
  /** Aborted when the daemon is to stop. A start that waits for other services should end then. */
  readonly stopping: AbortSignal
  /** The path of the configuration file; empty without one. */
  readonly configFile: string
}

interface DaemonSpec<T extends OptionTable, D extends Running> {
  /** The command's name, such as `nsqd`. */
  readonly program: string
  readonly table: T
  /** The words after the command's name. */
  readonly argv: readonly string[]
  /** What `--version` prints, without the newline. */
  readonly versionText: string
  readonly rules?: OptionRules<T>
  /** Groups of option names. A group of which nothing else sets any is read from `TSQ_CLI_<FLAG>`. */
  readonly shared?: readonly (readonly (keyof T & string)[])[]
  /** Starts it. What is thrown ends the process with code 1; a `StartupError` needs no stack trace. */
  readonly start: (values: OptionsOf<T>, logger: Logger, context: DaemonContext) => Promise<D>
  /** Called on SIGUSR1, which otherwise is ignored, as by nsqd. */
  readonly onUser1?: (daemon: D) => void
  /** How long closing may take before the process ends anyway. */
  readonly closeTimeoutMs?: number
}

/** Runs a daemon for the life of the process. For `main.ts` files only. */
export async function runDaemon<T extends OptionTable & LogOptionTable, D extends Running>(
  spec: DaemonSpec<T, D>,
): Promise<void> {
  const { program, versionText } = spec
  const resolution = resolveOptions(spec.table, spec)
  if (resolution.kind !== 'options') {
    return exitWithoutStart(resolution, versionText, (text, reason) => {
      // No options, hence no log settings yet: the default line format.
      const logger = createLogger({ prefix: `[${program}] ` })
      logger.fatal(reason === 'value' ? notInstantiated(program, text) : text)
    })
  }
  const { values, warnings, configFile } = resolution
  const logger = new RecordingLogger(loggerOf(values))
  // A setting that was ignored stays ignored for as long as the process runs.
  for (const warning of warnings) logger.warn(warning, { lasts: () => true })
  const exitReporter = exitReporterFor(logger, program)
  // nsqd dies of SIGHUP without writing anything.
  await runProcess<D>({ ...spec, exitReporter, onHangup: 'stop' }, (stop, stopping) =>
    spec.start(values, logger, { stop, stopping, configFile }),
  )
}

function exitReporterFor(logger: RecordingLogger, program: string): ExitReporter {
  return {
    notStarted: (error) => {
      if (error instanceof StartupError)
        logger.fatal(notInstantiated(program, maskSecretsIn(error.message)))
      else if (error instanceof Error) logger.fatal(named(error).message, { stack: error.stack })
      else logger.fatal(String(error))
    },
    notClosed: (error) => logger.fatal('failed to stop cleanly', { err: error }),
    crashed: (error) => {
      const stack = error instanceof Error ? error.stack : String(error)
      logger.fatal(`${program} crashed`, { err: error, stack })
      logger.recent.onCrash?.()
    },
    gaveUp: (text) => logger.fatal(text),
  }
}

function notInstantiated(program: string, reason: string): string {
  return `failed to instantiate ${program} - ${reason}`
}
