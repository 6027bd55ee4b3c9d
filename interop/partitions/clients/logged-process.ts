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

  constructor(command: readonly string[], logFile: string) {
    const [program = '', ...args] = command
    const log = openSync(logFile, 'a')
    this.logFile = logFile
    this.child = spawn(program, args, { stdio: ['pipe', 'pipe', log] })
    closeSync(log)
    running.add(this.child)
    this.#exited = new Promise((resolve) => {
      this.child.once('exit', () => {
        running.delete(this.child)
        resolve()
      })
    })
  }

  /** @throws if it has exited. */
  assertRunning(): void {
    if (running.has(this.child)) return
    const { exitCode, signalCode } = this.child
    throw new Error(
      `the process that logs to ${this.logFile} exited with ${exitCode ?? signalCode}`,
    )
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.#exited
  }
}
