// What the benchmark needs from a job queue.

/** When the server syncs an added job or a completion: in the background, or before it responds. */
export type Sync = 'background' | 'always'

export interface Job {
  readonly number: number
  readonly text: string
}

export const QUEUE = 'jobs'
/** Outstanding single adds, and running handlers. */
export const CONCURRENCY = 100
/** Jobs per bulk add, and per fetch where a system fetches ahead. */
export const BULK = 1_000

/** A running server with one queue, and its client. */
export interface JobQueue extends AsyncDisposable {
  /** The version and the durability setting, for the report. */
  readonly label: string
  add(job: Job): Promise<unknown>
  addBulk(jobs: readonly Job[]): Promise<unknown>
  /** Starts a worker, which runs until it is disposed. */
  work(handler: (job: Job) => void): AsyncDisposable
  /** Whether a completion that the server has applied is known to be durable only once the worker has closed. */
  readonly confirmsAtClose?: boolean
  /** Whether the server has no waiting or active job. */
  isEmpty(): Promise<boolean>
}
