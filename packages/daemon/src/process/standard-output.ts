// Standard output as the result of a command, which fails if that cannot be written.

import { fstatSync, writeSync } from 'node:fs'

const STDOUT = 1

/**
 * Makes `process.stdout` fail when a file takes only part of a write, as when its disk fills up.
 * Node ignores the count, and would report success for a truncated result.
 */
export function checkShortWrites(): void {
  if (!fstatSync(STDOUT).isFile()) return
  process.stdout._write = (chunk: Buffer, _encoding, done) => {
    try {
      for (let at = 0; at < chunk.length;) at += writeSync(STDOUT, chunk, at)
    } catch (error) {
      return done(error as Error)
    }
    done()
  }
}

/**
 * Prints a short result just before the process exits. A reader that has left is not an error.
 *
 * @returns the exit code.
 */
export function printLast(text: string): number {
  checkShortWrites()
  process.stdout.on('error', () => {}).write(text)
  const error: NodeJS.ErrnoException | null = process.stdout.errored
  if (error === null || error.code === 'EPIPE') return 0
  process.stderr.on('error', () => {}).write(`cannot write the output: ${error.message}\n`)
  return 1
}
