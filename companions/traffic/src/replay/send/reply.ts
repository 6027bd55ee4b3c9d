import type { Header } from '../../http/exchange.ts'

export interface Reply {
  readonly status: number
  /** Empty unless the sender keeps responses. */
  readonly headers: readonly Header[]
  readonly body: Buffer
  readonly isWhole: boolean
  readonly latencyUs: number
}
