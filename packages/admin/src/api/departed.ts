// Without replication nothing brings a change to a stopped node, and only discovery remembers it.

import { formatDuration } from '@tsq/protocol'

import { readAs } from '../responses/fields.ts'
import { DEPARTED } from '../responses/nodes.ts'
import { AdminError } from './error.ts'
import { Operation } from './operation.ts'
import type { Transport } from './transport.ts'
import type { AdminResult } from './types.ts'

/** How many nodes one warning names. */
const MAX_NAMED = 10
const NO_RESULT: AdminResult = { ok: true, nodes: [], failed: [], absent: [], warnings: [] }

/** What to do when such a node is back. */
export const REPAIRS = {
  repeat: 'repeat the command',
  /** A repetition would discard or replay messages on the other nodes again. */
  alone: 'repeat the command for it alone (tsq: --nsqd-http-address)',
  lists: 'list its messages then',
  /** One node has the message, so the others matter only if it is not found. */
  message: 'look for the message again',
  /** A replacement adds a message if no running node has its id. */
  replace: 'it may deliver an earlier message with this id too',
  schedules: 'check its schedules, which do not run meanwhile, with "tsq schedule list"',
} as const

/**
 * Runs `work`, and names the nodes that it could not reach because they have left discovery.
 *
 * @param isSettled whether a result holds whatever those nodes have.
 */
export async function namingDeparted<R extends AdminResult>(
  operation: Operation,
  repair: string,
  work: () => Promise<R>,
  isSettled: (result: R) => boolean = () => repair === REPAIRS.message,
): Promise<R> {
  const result = await work().catch(async (error: unknown) => {
    if (!(error instanceof AdminError) || !error.code.endsWith('_NOT_FOUND')) throw error
    const departed = await departedOf(operation, repair)
    if (departed === undefined) throw error
    const message = `${error.message}; ${departed.warning}`
    throw new AdminError(error.code, message, { ...(error.result ?? NO_RESULT), departed })
  })
  if (isSettled(result)) return result
  return withDeparted(result, await departedOf(operation, repair, result))
}

function withDeparted<R extends AdminResult>(result: R, departed: AdminResult['departed']): R {
  if (departed === undefined) return result
  return { ...result, departed, warnings: [...result.warnings, departed.warning] }
}

/** The warning for a request that was made without Admin, in a cluster without replication. */
export async function departedWarnings(
  transport: Transport,
  repair: keyof typeof REPAIRS,
): Promise<string[]> {
  const departed = await departedOf(new Operation(transport, true), REPAIRS[repair])
  return departed === undefined ? [] : [departed.warning]
}

async function departedOf(
  { transport, isWholeCluster, hasReplication, failed }: Operation,
  repair: string,
  result?: AdminResult,
): Promise<AdminResult['departed']> {
  if (!isWholeCluster || hasReplication) return undefined
  const known = new Set([...failed, ...(result?.nodes ?? [])].map(({ node }) => node))
  const lookupds = transport.lookupds.filter((one) => !failed.some(({ node }) => node === one))
  const ages = await departureAges(transport, lookupds)
  for (const node of known) ages.delete(node)
  if (ages.size === 0) return undefined
  const sorted = [...ages].toSorted(([, a], [, b]) => a - b)
  const [newest, ageMs] = sorted[0]!
  const names = sorted.slice(0, MAX_NAMED).map(([node, ms]) => `${node} (left ${roughly(ms)} ago)`)
  const more = ages.size > MAX_NAMED ? ` and ${ages.size - MAX_NAMED} more` : ''
  const warning = `not reached: ${names.join(', ')}${more}; if such a node returns, ${repair}; if it is gone for good, run "tsq forget ${newest}"`
  return { node: newest, ageMs, warning }
}

/** How long ago each node has left. With a topic, only the nodes that may have had it. */
export async function departureAges(
  transport: Transport,
  lookupds: readonly string[],
  topic?: string,
): Promise<Map<string, number>> {
  // NSQ's nsqlookupd lacks the route, so a failure here is not one of the operation.
  const answers = await new Operation(transport, true).read(
    lookupds,
    '/departed',
    topic === undefined ? {} : { topic },
    (json) => readAs(DEPARTED, json),
    'nsqlookupd',
  )
  const ages = new Map<string, number>()
  for (const one of answers.flatMap(({ departed }) => departed)) {
    if (one !== undefined) ages.set(one.node, one.age_ms)
  }
  return ages
}

function roughly(ms: number): string {
  const unitMs = ms < 60_000 ? 1_000 : 60_000
  return formatDuration(Math.max(1, Math.round(ms / unitMs)) * unitMs)
}
