// Puts the client's process on simulated time, sockets and randomness for one scenario.

import type { Random } from '@tsq/testing'

import { type EventLoop, replace } from './event-loop.ts'
import type { History } from './history.ts'
import type { Network } from './network.ts'

export interface SimulatedProcess {
  readonly loop: EventLoop
  readonly network: Network
  readonly history: History
  readonly random: Random
}

/**
 * Checks that no exception escapes from `play`, and that it leaves nothing open.
 *
 * @param play passes the failures of what it does not await to `onEscaped`.
 */
export async function inSimulatedProcess(
  { loop, network, history, random }: SimulatedProcess,
  play: (onEscaped: (error: unknown) => void) => Promise<void>,
): Promise<void> {
  const cleanup: (() => void)[] = []
  loop.install(cleanup)
  network.install(cleanup)
  replace(cleanup, Math, 'random', () => random.next())
  replace(cleanup, process, 'emitWarning', (warning: string | Error) => {
    history.check(typeof warning === 'string', 'Node prints no warning', String(warning))
  })
  const onEscaped = (error: unknown): void => {
    history.check(false, 'no exception escapes', (error as Error).stack)
  }
  process.setUncaughtExceptionCaptureCallback(onEscaped)
  cleanup.push(() => process.setUncaughtExceptionCaptureCallback(null))
  try {
    await play(onEscaped)
    history.check(network.sockets.size === 0, 'nothing is left open after close()', 'a socket')
    history.check(loop.timers.size === 0, 'nothing is left open after close()', 'a timer')
  } catch (error) {
    onEscaped(error)
  } finally {
    for (const restore of cleanup) restore()
  }
}
