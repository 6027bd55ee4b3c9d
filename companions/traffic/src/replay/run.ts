// Runs a replay of either protocol: its clock, its signals, its progress line and its report.

import { currentIo } from '@tsq/daemon/command'

import { onSignals } from '../pipeline/signals.ts'
import type { ReplayValues } from './options.ts'
import { type Sleeper, ThreadSleeper, TimerSleeper } from './sleeper.ts'

const PROGRESS_EVERY_MS = 5_000

interface Stoppable {
  stop(): void
}

/** The part that depends on the protocol. */
export interface Player {
  /** `stop` waits for outstanding responses, and `giveUp` does not. */
  readonly replayer: Stoppable & { giveUp(): void }
  run(): Promise<void>
  progress(): string
  /** Empty if there is nothing to say. @param hasFailed whether `run` has thrown */
  report(hasFailed: boolean): string
}

export class ReplayRun implements AsyncDisposable {
  readonly sleeper: Sleeper
  readonly #values: ReplayValues
  readonly #input: Stoppable & { abort(): void }
  readonly #warn: (text: string) => void
  #fatal: string | undefined

  constructor(
    values: ReplayValues,
    input: Stoppable & { abort(): void },
    warn: (text: string) => void,
  ) {
    this.sleeper = values.isPrecise ? new ThreadSleeper() : new TimerSleeper()
    this.#values = values
    this.#input = input
    this.#warn = warn
  }

  /** Ends the input, and makes `play` throw. */
  readonly onFatal = (reason: string): void => {
    this.#fatal ??= reason
    this.#input.abort()
  }

  /** Prints the report also after an error: the user must know what the targets have already. */
  async play(player: Player): Promise<void> {
    using _ = onSignals((count) => this.#onSignal(count, player))
    const timer = this.#values.isDryRun
      ? undefined
      : setInterval(() => this.#warn(player.progress()), PROGRESS_EVERY_MS)
    let hasFailed = true
    try {
      await player.run()
      hasFailed = false
    } finally {
      clearInterval(timer)
      currentIo().stdout.write(player.report(hasFailed))
    }
    if (this.#fatal !== undefined) throw new Error(this.#fatal)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.sleeper.close()
  }

  #onSignal(count: number, { replayer }: Player): void {
    const { isLive, isDryRun } = this.#values
    if (count === 1 && isLive) {
      this.#warn('stopping the capture and sending the rest; press Ctrl-C again to quit')
      this.#input.stop()
      return
    }
    if (count === 1 && !isDryRun)
      this.#warn('waiting for outstanding responses; press Ctrl-C again to quit')
    if (count === 1) replayer.stop()
    else replayer.giveUp()
    this.#input.abort()
  }
}
