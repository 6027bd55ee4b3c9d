import { MAX_CALL_TIMEOUT_MS } from '@tsq/protocol'

/** nsqd must reply this much earlier, so that the caller learns what it was waiting for. */
const REPLY_MARGIN_MS = 1_000

/** The fields that are added to a call, as JSON that begins with a comma. */
export interface CallFields {
  /** The node must answer for every node that may have the topic. */
  readonly forAll: string
  /** Unless it replicates the topic, the node answers for itself. */
  readonly forNode: string
}

export function callFieldsFor(requestTimeoutMs: number): CallFields {
  const timeoutMs = Math.max(requestTimeoutMs - REPLY_MARGIN_MS, Math.ceil(requestTimeoutMs / 2))
  const forAll = `,"timeout_ms":${Math.min(timeoutMs, MAX_CALL_TIMEOUT_MS)}`
  return { forAll, forNode: `${forAll},"each_node":true` }
}
