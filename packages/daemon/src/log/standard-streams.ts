// The standard streams as outputs of a log.

import { constants, fstatSync, openSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'

import { LogOutput, type Sink } from './log-output.ts'

const DESCRIPTORS = { stdout: 1, stderr: 2 } as const
type StreamName = keyof typeof DESCRIPTORS

const outputs: Partial<Record<StreamName, LogOutput>> = {}

/** The output that every log of the process on this stream shares. It is flushed at exit. */
export function standardLog(name: StreamName = 'stderr'): LogOutput {
  return (outputs[name] ??= open(name))
}

/** How many lines this process could not write to standard error, and why it cannot at present. */
export function logLosses(): { lostLines: number; problem: string | undefined } {
  return { lostLines: outputs.stderr?.lostLines ?? 0, problem: outputs.stderr?.problem }
}

function open(name: StreamName): LogOutput {
  let descriptor: number | undefined
  const sink: Sink = (bytes) => writeSync((descriptor ??= nonBlocking(name)), bytes)
  const output = new LogOutput(sink)
  process.on('exit', () => output.finish())
  return output
}

/**
 * A descriptor of the stream whose writes do not wait for a reader.
 *
 * Whether writes block is a flag of the open file, which other processes may share and change. On
 * Linux, a pipe or terminal can be opened again, with a flag of its own. Otherwise Node sets the
 * flag when it creates the stream of a pipe or socket.
 */
function nonBlocking(name: StreamName): number {
  const descriptor = DESCRIPTORS[name]
  const stats = fstatSync(descriptor)
  if (process.platform === 'linux' && (stats.isFIFO() || isatty(descriptor))) {
    const { O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants
    try {
      return openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)
    } catch {
      // It belongs to another user or has no reader, or /proc is not mounted.
    }
  }
  void process[name]
  return descriptor
}
