// The streams and environment of a verb. They are the process's own, unless the caller of `runCommand` gives others.

import { AsyncLocalStorage } from 'node:async_hooks'

/** What a verb uses of its process. */
export interface Io {
  readonly stdin: NodeJS.ReadStream
  readonly stdout: NodeJS.WriteStream
  readonly stderr: NodeJS.WriteStream
  readonly env: NodeJS.ProcessEnv
  exitCode?: number | string | null | undefined
}

const given = new AsyncLocalStorage<Io>()

/** The `Io` of the verb that is running. Verbs use it in place of `process`. */
export function currentIo(): Io {
  return given.getStore() ?? process
}

/** Runs `work`, and whatever it awaits, with `io` as the current one. */
export function withIo<T>(io: Io, work: () => T): T {
  // Tracking a context slows every promise of the process, so a real command line does without.
  return io === process ? work() : given.run(io, work)
}
