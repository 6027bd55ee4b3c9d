// What a change says before and after it is made. Types only, so that the web UI can import this file.
// See docs/dev/changes.md.

/** What a change would do, as far as the nodes can tell now. */
export interface Preview {
  /** One sentence with the counts, or with the reason why there is nothing to do. */
  readonly summary: string
  /** Side effects, and what stays. */
  readonly notes: readonly string[]
  /** The nodes that the counts lack. */
  readonly gaps: readonly string[]
  /** The nodes that were counted, where that is known. */
  readonly nodes?: readonly string[]
  /** `none` only if every node has answered. `loss`: it discards something, or may. */
  readonly effect: 'none' | 'change' | 'loss'
  /** Set if it fixes something that is hard to change afterwards. The summary says what. */
  readonly final?: true
}

/** What a change has done. */
export interface Outcome {
  /** `partial`: some nodes or messages are left. `failed`: no node has confirmed it. */
  readonly status: 'done' | 'unchanged' | 'partial' | 'failed'
  /** One sentence with the counts, or with the reason why nothing was done. */
  readonly summary: string
  readonly notes: readonly string[]
  /** The nodes that have not confirmed it. */
  readonly gaps: readonly string[]
}

export interface Applied<Result> {
  readonly result: Result
  readonly outcome: Outcome
}

/** A change with all its arguments. Both methods throw the errors of `Admin`. */
export interface Change<Result> {
  preview(): Promise<Preview>
  apply(): Promise<Applied<Result>>
}

/** A change whose preview is a dry run, which the command line can print node by node. */
export interface RehearsedChange<Result> extends Change<Result> {
  dryRun(): Promise<Result>
}

/** A topic, or a channel of it. */
export interface Target {
  readonly topic: string
  readonly channel?: string | undefined
  /** Set for a channel that is a job queue. The sentences then speak of jobs and workers. */
  readonly isQueue?: boolean | undefined
}
