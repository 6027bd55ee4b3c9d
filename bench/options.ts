import type { Form } from './generators/job.ts'

export const ACK_LEVELS = ['memory', 'write', 'fsync'] as const

export type AckLevel = (typeof ACK_LEVELS)[number]

export interface Options {
  readonly ackLevels: readonly AckLevel[]
  readonly nsqd: string
  readonly nsqdArgs: readonly string[]
  readonly peer: string | undefined
  readonly peerArgs: readonly string[]
  /** A nats-server binary; our nsqd replicates to three instances of it. */
  readonly replicated: string | undefined
  readonly repeats: number
  readonly messages: number
  readonly seconds: number
  readonly bodyBytes: number
  readonly batch: number
  readonly outstanding: number
  readonly processes: number
  readonly topics: number
  readonly form: Form
  readonly json: string | undefined
  readonly isMarkdown: boolean
}

export const PLAIN: Form = { isJson: false, hasHeaders: false, takesHeaders: false }
