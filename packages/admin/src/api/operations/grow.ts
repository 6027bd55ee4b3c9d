// Moves all of a topic to its leader now. One nsqd does that for the cluster, and is asked until it has finished.

import { setTimeout as sleep } from 'node:timers/promises'

import type { PlainTimes, TemporalDuration } from '@tsq/protocol/calls'

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { GROWTH } from '../../responses/growth.ts'
import { AdminError } from '../error.ts'
import { Operation, sum } from '../operation.ts'
import { given } from '../transport.ts'
import type { AdminResult, DryRunOptions } from '../types.ts'

const POLL_MS = 250
/** How long requests may fail in a row, as during an election or the restart of a node. */
const MAX_OUTAGE_MS = 60_000
const TRANSIENT = new Set(['UNREACHABLE', 'NOT_REPLICATED'])

export interface GrowOptions extends DryRunOptions {
  /** The count for a topic that has no leader yet; 1 by default. Any other topic keeps its count. */
  readonly partitions?: number | undefined
  /** How long publishes may wait for ordered channels to drain. The default is 5 s. */
  readonly maxPauseMs?: number | TemporalDuration | undefined
  /** Called every few seconds during the copy. */
  readonly onProgress?: ((growth: Growth) => void) | undefined
}

export interface Growth {
  /** Whether the topic has its leader, and no log of it is left to move. */
  readonly isDone: boolean
  /** The present count; 0 while the topic has no leader. */
  readonly partitions: number
  /** The pending messages in the logs that have yet to move. */
  readonly messages: number
  /** The size of those logs, with history, dead letters and records. */
  readonly bytes: number
  readonly copiedBytes: number
  /** The room in NATS, if known. */
  readonly freeBytes: number | undefined
  /** In a dry run: why the topic cannot move now. */
  readonly problems: readonly string[]
}

export async function growTopic(
  operation: Operation,
  topic: string,
  { partitions, maxPauseMs, dryRun = false, onProgress }: PlainTimes<GrowOptions>,
): Promise<AdminResult<Growth>> {
  const addresses = await operation.allNodes()
  if (addresses.length === 0) return operation.result([])
  const params = given({
    topic,
    partitions,
    max_pause: maxPauseMs && `${maxPauseMs}ms`,
    dry_run: String(dryRun),
  })
  for (let answeredMs = performance.now(); ; await sleep(POLL_MS)) {
    // The failures of discovery do not count, because nsqd checks itself that every node takes part.
    const step = new Operation(operation.transport, true)
    const nodes = await step.each(addresses.slice(0, 1), async (node) => {
      const body = readAs(GROWTH, await step.post(node, '/topic/grow', params))
      step.warnings.push(...body.warnings)
      return growthOf(body)
    })
    step.expectTarget(nodes, topic)
    const [growth] = nodes
    if (growth !== undefined) {
      if (dryRun || growth.isDone) return step.result(nodes)
      answeredMs = performance.now()
      onProgress?.(growth)
      continue
    }
    const { code, node } = step.failed[0]!
    if (code === 'NOT_FOUND')
      throw new AdminError('NOT_SUPPORTED', `${node} does not support partitions`)
    const isTooLate = dryRun || performance.now() - answeredMs > MAX_OUTAGE_MS
    if (!TRANSIENT.has(code) || isTooLate) return step.result([])
    addresses.push(addresses.shift()!)
  }
}

function growthOf(body: TypeOf<typeof GROWTH>): Growth {
  return {
    isDone: body.state === 'done',
    partitions: body.partitions,
    messages: sum(body.logs, 'messages'),
    bytes: sum(body.logs, 'bytes'),
    copiedBytes: sum(body.logs, 'copied_bytes'),
    freeBytes: body.free_bytes,
    problems: body.problems,
  }
}
