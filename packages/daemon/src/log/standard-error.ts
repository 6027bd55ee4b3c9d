import { pino } from 'pino'
import type { DestinationStream } from 'pino'

/** Batches the lines of one event loop turn, because each write blocks the process. */
export class BatchedLines implements DestinationStream {
  readonly #destination: DestinationStream
  #lines = ''

  constructor(destination: DestinationStream) {
    this.#destination = destination
  }

  write(line: string): void {
    if (this.#lines === '') setImmediate(() => this.flush())
    this.#lines += line
  }

  flush(): void {
    const lines = this.#lines
    this.#lines = ''
    if (lines !== '') this.#destination.write(lines)
  }
}

let shared: BatchedLines | undefined

/** Standard error, for every logger of the process. The last lines before an exit are never lost. */
export function standardError(): DestinationStream {
  if (shared === undefined) {
    const lines = new BatchedLines(pino.destination({ dest: 2, sync: true }))
    process.on('exit', () => lines.flush())
    shared = lines
  }
  return shared
}
