import type { NodeReport } from './report.ts'

/**
 * Whether a node has lost NATS while another still writes to it. All other nodes then look dead to
 * it, so what it says about them is no evidence.
 */
export function isCutOff({ replication }: NodeReport, all: readonly NodeReport[]): boolean {
  return replication?.state === 'no quorum' && all.some((one) => one.replication?.state === 'open')
}
