/** The progress of a backup, a restore or a check. */
export interface Progress {
  readonly topic: string
  readonly doneBytes: number
  readonly totalBytes: number
}

export type OnProgress = (progress: Progress) => void
