import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'

const running = new Set<ChildProcess>()

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** A child process whose standard error is appended to a file. It is killed when this process exits. */
export class LoggedProcess {
  readonly child: ChildProcess
  readonly logFile: string
  readonly #exited: Promise<void>
  #isExitExpected = false

  /** @param stdio for standard input and output. */
  constructor(
    command: readonly string[],
    logFile: string,
    stdio: readonly ('ignore' | 'pipe' | 'ipc')[] = ['ignore', 'ignore'],
  ) {
    const [program = '', ...args] = command
    const log = openSync(logFile, 'a')
    this.logFile = logFile
    this.child = spawn(program, args, { stdio: [...stdio, log] })
    closeSync(log)
    running.add(this.child)
    this.#exited = new Promise((resolve) => {
      this.child.once('exit', () => {
        running.delete(this.child)
        resolve()
      })
    })
  }

  get isRunning(): boolean {
    return running.has(this.child)
  }

  /** @throws if it has exited unasked, or with an error. */
  assertNotCrashed(): void {
    const { exitCode, signalCode } = this.child
    if (this.isRunning || (this.#isExitExpected && (exitCode ?? 0) === 0)) return
    throw new Error(
      `the process that logs to ${this.logFile} exited with ${exitCode ?? signalCode}`,
    )
  }

  expectExit(): void {
    this.#isExitExpected = true
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    if (signal === 'SIGTERM') this.expectExit()
    this.child.kill(signal)
  }

  async kill(): Promise<void> {
    this.expectExit()
    this.child.kill('SIGKILL')
    await this.#exited
  }
}
