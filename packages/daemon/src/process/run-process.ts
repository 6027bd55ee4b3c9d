// The process lifecycle of a daemon or tool: signals, crashes and exit codes. No other code ends the process.

import { exitProcess } from './exit.ts'
import type { Resolution } from '../options/resolve.ts'
import type { OptionTable } from '../options/table.ts'
import { nameProcess } from './process-name.ts'
import { checkShortWrites, printLast } from './standard-output.ts'

/** The program that runs in the process. */
export interface Running {
  /** How long `close` would currently wait for clients to drain. It is added to the close timeout. */
  readonly closeGraceMs?: number
  close(): Promise<void>
  /** Read after `close`: what it has failed to do. The exit code is then 1. */
  readonly closeFailure?: Error | undefined
  /** Read after a `close` that has not failed. The default is 0. */
  readonly exitCode?: number
}

/** Reports an abnormal exit: to the log in a daemon, to standard error in a tool. */
export interface ExitReporter {
  notStarted(error: unknown): void
  notClosed(error: unknown): void
  crashed(error: unknown): void
  /** The close timeout expired. `text` is a complete sentence. */
  gaveUp(text: string): void
}

/** What SIGHUP and SIGUSR1 do while the program runs. */
export interface SignalHandlers<R extends Running> {
  /** On SIGHUP, which otherwise ends the process at once. */
  readonly onHangup?: 'stop' | ((running: R) => void)
  /** On SIGUSR1, which otherwise is ignored. */
  readonly onUser1?: (running: R) => void
}

interface ProcessOptions<R extends Running> extends SignalHandlers<R> {
  readonly program: string
  readonly exitReporter: ExitReporter
  /** How long closing may take before the process ends anyway. */
  readonly closeTimeoutMs?: number
}

const DEFAULT_CLOSE_TIMEOUT_MS = 30_000

/**
 * Exits for `--help`, `--version` or invalid options.
 *
 * @param refuse reports an invalid configuration file or value.
 */
export function exitWithoutStart(
  resolution: Exclude<Resolution<OptionTable>, { kind: 'options' }>,
  versionText: string,
  refuse: (text: string, reason: 'config' | 'value') => void,
): never {
  if (resolution.kind === 'version') process.exit(printLast(`${versionText}\n`))
  if (resolution.kind === 'help') process.stderr.write(resolution.text)
  else if (resolution.reason === 'flag') {
    process.stderr.write(`${resolution.message}\n${resolution.usage}`)
  } else refuse(resolution.message, resolution.reason)
  process.exit(resolution.exitCode)
}

/**
 * Runs the program and then exits: with code 0 after a graceful shutdown, 1 if it fails to start or close, 2 after a
 * crash. A program may replace the 0 with its own {@link Running.exitCode}.
 *
 * @param start receives a function that stops the program as a signal would, and a signal that is aborted on shutdown.
 */
export async function runProcess<R extends Running>(
  options: ProcessOptions<R>,
  start: (stop: () => void, stopping: AbortSignal) => Promise<R>,
): Promise<void> {
  nameProcess(options.program)
  checkShortWrites()
  // Progress lines and libraries write to the stream itself, and not through the log.
  process.stderr.on('error', () => {})
  const lifecycle = new Lifecycle(options)
  lifecycle.watchForCrashes()
  lifecycle.watchForSignals(options)
  lifecycle.watchForParent()
  try {
    lifecycle.started(await start(() => lifecycle.stop(), lifecycle.stopping.signal))
  } catch (error) {
    options.exitReporter.notStarted(error)
    lifecycle.exit(1)
  }
}

class Lifecycle<R extends Running> {
  readonly stopping = new AbortController()
  readonly #program: string
  readonly #reporter: ExitReporter
  readonly #closeTimeoutMs: number
  #running: R | undefined
  #stopMs: number | undefined

  constructor({ program, exitReporter, closeTimeoutMs }: ProcessOptions<R>) {
    this.#program = program
    this.#reporter = exitReporter
    this.#closeTimeoutMs = closeTimeoutMs ?? DEFAULT_CLOSE_TIMEOUT_MS
  }

  watchForCrashes(): void {
    const crash = (error: unknown): void => {
      this.#reporter.crashed(error)
      this.exit(2)
    }
    process.on('uncaughtException', crash)
    process.on('unhandledRejection', crash)
  }

  watchForSignals({ onHangup, onUser1 }: SignalHandlers<R>): void {
    const stop = (): void => this.stop()
    process.on('SIGTERM', stop)
    process.on('SIGINT', stop)
    if (onHangup === 'stop') process.on('SIGHUP', stop)
    else if (onHangup !== undefined) process.on('SIGHUP', () => this.#dispatch(onHangup))
    // Ignored by default, as by NSQ's programs. Node would open its debugger on SIGUSR1 and end on SIGUSR2.
    process.on('SIGUSR1', () => this.#dispatch(onUser1))
    process.on('SIGUSR2', () => undefined)
  }

  /** Stops when a parent with an IPC channel to this process, such as `tsq up`, is gone. */
  watchForParent(): void {
    // The parent may have gone while this process was loading.
    if ('connected' in process && !process.connected) this.stop()
    process.channel?.unref()
    process.on('disconnect', () => this.stop())
  }

  started(running: R): void {
    this.#running = running
    // A signal came while it was starting.
    if (this.stopping.signal.aborted) void this.#close(running)
  }

  stop(): void {
    if (this.stopping.signal.aborted) return
    this.#stopMs = performance.now()
    this.stopping.abort()
    const timeoutMs = this.#closeTimeoutMs + (this.#running?.closeGraceMs ?? 0)
    setTimeout(() => {
      this.#reporter.gaveUp(
        `${this.#program} did not stop within ${timeoutMs / 1_000} s, giving up`,
      )
      this.exit(1)
    }, timeoutMs)
    if (this.#running !== undefined) void this.#close(this.#running)
  }

  #dispatch(handler: ((running: R) => void) | undefined): void {
    if (this.#running !== undefined && !this.stopping.signal.aborted) handler?.(this.#running)
  }

  async #close(running: R): Promise<void> {
    try {
      await running.close()
      if (running.closeFailure !== undefined) throw running.closeFailure
    } catch (error) {
      this.#reporter.notClosed(error)
      this.exit(1)
    }
    this.exit(running.exitCode ?? 0)
  }

  exit(code: number): never {
    exitProcess(code, this.#stopMs === undefined ? 0 : performance.now() - this.#stopMs)
  }
}
