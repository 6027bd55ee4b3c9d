import { formatGoDuration } from '@tsq/daemon'

import { FatalError } from '../common/fatal-error.ts'
import { runTool } from '../common/run-tool.ts'
import { watchChannel } from './nsq-stat.ts'
import { type NsqStatOptions, nsqStatOptions, nsqStatProblem } from './options.ts'
import { JsonOutput, LiveOutput, type Output, PlainOutput } from './outputs.ts'

/** `nsq_stat`: prints a channel's statistics periodically. */
export function main(argv: readonly string[]): Promise<void> {
  return runTool({
    program: 'nsq_stat',
    table: nsqStatOptions,
    argv,
    check: nsqStatProblem,
    onHangup: 'stop',
    start: (values, { end, fail, exit }) => {
      process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
        // The reader has closed the pipe, as `head` does after its last line.
        if (code === 'EPIPE') exit(1)
        fail(new FatalError(`cannot write the output: ${message}`))
      })
      watchChannel(values, outputFor(values)).then(end, fail)
      return Promise.resolve({ close: () => Promise.resolve() })
    },
  })
}

/** Prints a live table on a terminal, and lines for a program that reads them. */
function outputFor(values: NsqStatOptions): Output {
  const { stdout, env } = process
  const write = (text: string): void => {
    stdout.write(text)
  }
  if (values.isJson) return new JsonOutput(write)
  if (!stdout.isTTY || env['TERM'] === 'dumb') return new PlainOutput(write)
  const terminal = {
    get rows(): number {
      return stdout.rows
    },
    isColoured: (env['NO_COLOR'] ?? '') === '',
    write,
  }
  const every = formatGoDuration(values.intervalMs)
  return new LiveOutput(terminal, `${values.topic}/${values.channel}  every ${every}`)
}
