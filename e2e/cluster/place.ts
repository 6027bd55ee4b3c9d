/** Where a process of the cluster runs: on the host, or in a network namespace. */
export interface Place {
  /** The address that it listens on and advertises. */
  readonly host: string
  /** The command line that runs `words` there. */
  commandFor(words: readonly string[]): readonly string[]
}

export const LOOPBACK: Place = {
  host: '127.0.0.1',
  commandFor: (words) => words,
}
