// Without replication nothing brings a change to a stopped node, and only discovery remembers it.
// Such a node counts like one that does not respond, unless the call must go on.
// See docs/dev/calls-across-nodes.md#stopped-nodes.

import { formatDuration, isEphemeralName } from '@tsq/protocol'

import { httpAddressOf, registeredNodesIn } from '../node-info.ts'
import { readAs } from '../responses/fields.ts'
import { DEPARTED } from '../responses/nodes.ts'
import { unlessRouteIsMissing } from '../http/missing-route.ts'
import { SourceError } from '../http/upstream-error.ts'
import { NO_TOPIC } from './discover.ts'
import { AdminError } from './error.ts'
import { Operation } from './operation.ts'
import { given, type Transport } from './transport.ts'
import type { AdminResult, NodeFailure } from './types.ts'

/** How many nodes one warning names. */
const MAX_NAMED = 10
const NO_RESULT: AdminResult = { ok: true, nodes: [], failed: [], absent: [], warnings: [] }

const NO_SUCH_NAME = new Set(['TOPIC_NOT_FOUND', 'CHANNEL_NOT_FOUND', 'SCHEDULE_NOT_FOUND'])
const DENIED = new Set([401, 403])

interface Rule {
  /** What to do when the node is back. */
  readonly repair: string
  /** Whether a node that has left with the topic counts as failed. */
  readonly fails?: true
  /** Whether a node that was not listed for the topic causes a warning too. It may keep the settings. */
  readonly concernsAll?: true
}

/** What a stopped node means for each kind of call. */
const RULES = {
  /** Applications repeat these whenever they start, so they must not fail. */
  provision: { repair: 'repeat the command', concernsAll: true },
  repeat: { repair: 'repeat the command', fails: true, concernsAll: true },
  /** A repetition would discard or replay messages on the other nodes again. */
  alone: { repair: 'repeat the command for it alone (tsq: --nsqd-http-address)', fails: true },
  counts: { repair: 'list its messages then', fails: true },
  /** The result itself says which part it covers. */
  lists: { repair: 'list its messages then' },
  /** The answer to the job call says whether the node matters. */
  message: { repair: 'look for the message again' },
  /** A replacement adds a message if no running node has its id. */
  replace: { repair: 'it may deliver an earlier message with this id too' },
  schedules: {
    repair: 'check its schedules, which do not run meanwhile, with "tsq schedule list"',
  },
} satisfies Record<string, Rule>

export type CallKind = keyof typeof RULES

/**
 * Runs `work`, and reports the nodes that it could not reach because they have left discovery.
 *
 * @param isSettled whether a result holds whatever those nodes have.
 * @throws {AdminError} `UNREACHABLE` in place of "not found", if one of them may have the name.
 */
export async function namingDeparted<R extends AdminResult>(
  operation: Operation,
  kind: CallKind,
  topic: string | undefined,
  work: () => Promise<R>,
  isSettled: (result: R) => boolean = () => false,
): Promise<R> {
  const result = await work().catch(async (error: unknown) => {
    if (!(error instanceof AdminError) || !NO_SUCH_NAME.has(error.code)) throw error
    const away = await nodesAway(operation, topic)
    if (away.length === 0) throw error
    const partial = withFailures(error.result ?? NO_RESULT, away, kind)
    // The code tells the caller of a replacement to create the topic, so that adding goes on.
    const code = kind === 'replace' ? error.code : 'UNREACHABLE'
    throw new AdminError(code, `${error.message}; ${partial.departed!.warning}`, partial)
  })
  if (isSettled(result) || isRefused(result)) return result
  const { fails, concernsAll }: Rule = RULES[kind]
  const away = await nodesAway(operation, topic)
  if (away.length > 0) return (fails ? withFailures : withWarning)(result, away, kind)
  return concernsAll ? withWarning(result, await departedNodes(operation), kind) : result
}

/** Whether the call is wrong in itself, so that no further node would change its outcome. */
export function isRefused({ nodes, failed }: AdminResult): boolean {
  if (nodes.length > 0 || failed.length === 0) return false
  return failed.every(
    ({ code }) =>
      code.startsWith('INVALID_') || ['TOPIC_PROTECTED', 'WOULD_DISCARD'].includes(code),
  )
}

/** Whether a call has failed for no other reason than nodes that have left discovery. */
export function lacksOnlyDeparted(error: unknown): error is AdminError & { result: AdminResult } {
  const failed = (error instanceof AdminError && error.result?.failed) || []
  return failed.length > 0 && failed.every(({ awayMs }) => awayMs !== undefined)
}

/** Turns a result's warning of departed nodes into a failure, for a caller that needs every node. */
export function failingDeparted(result: AdminResult): AdminResult {
  if (result.departed === undefined) return result
  const { node, warning, ageMs } = result.departed
  return { ...result, ok: false, failed: [...result.failed, notAsked(node, warning, ageMs)] }
}

export function withFailures<R extends AdminResult>(
  result: R,
  away: readonly NodeFailure[],
  kind: CallKind,
): R {
  if (away.length === 0) return result
  // A node that has failed during the call may have acted on it, so that failure stays.
  const failed = result.failed.map((one) => {
    const same = away.find(({ node }) => node === one.node)
    return same === undefined ? one : { ...one, message: `${one.message}; ${same.message}` }
  })
  failed.push(...away.filter(({ node }) => !failed.some((one) => one.node === node)))
  failed.sort((a, b) => (a.node < b.node ? -1 : 1))
  return { ...withWarning(result, away, kind), ok: false, failed }
}

function withWarning<R extends AdminResult>(
  result: R,
  away: readonly NodeFailure[],
  kind: CallKind,
): R {
  if (away.length === 0) return result
  const sorted = away.toSorted((a, b) => a.awayMs! - b.awayMs!)
  const names = sorted
    .slice(0, MAX_NAMED)
    .map(
      ({ node, awayMs, message }) =>
        `${node} (${awayMs ? `left ${roughly(awayMs)} ago` : message})`,
    )
  const more = away.length > MAX_NAMED ? ` and ${away.length - MAX_NAMED} more` : ''
  const left = sorted.find(({ awayMs }) => awayMs! > 0)
  const { repair } = RULES[kind]
  const advice = left ? `if such a node returns, ${repair}; ${adviceToForget(left.node)}` : repair
  const warning = `not reached: ${names.join(', ')}${more}; ${advice}`
  const departed = { node: sorted[0]!.node, ageMs: sorted[0]!.awayMs!, warning }
  return { ...result, departed, warnings: [...result.warnings, warning] }
}

/** The warning for a request that was made without Admin, in a cluster without replication. */
export async function departedWarnings(
  transport: Transport,
  kind: CallKind,
  topic?: string,
): Promise<readonly string[]> {
  const away = await departedNodes(new Operation(transport, true), topic)
  return withWarning(NO_RESULT, away, kind).warnings
}

/**
 * The nodes that may have the topic, and that the operation's discovery did not list. Call it after
 * the operation's requests. Such a node has either left or returned since, and asking discovery in
 * that order finds it in one of the two lists.
 */
export async function nodesAway(
  operation: Operation,
  topic: string | undefined,
): Promise<readonly NodeFailure[]> {
  if (topic === undefined) return departedNodes(operation)
  // Its messages end with their node's process.
  if (isEphemeralName(topic)) return []
  if (operation.away === undefined) {
    const departed = await departedNodes(operation, topic)
    operation.away = departed.length > 0 ? departed : await lateNodes(operation, topic)
  }
  return operation.away
}

/**
 * Like {@link nodesAway}, for a caller that goes on without some of the nodes that have left. Such a
 * node must not hide one that has just returned, so this always reads both lists.
 */
export async function nodesUnasked(
  operation: Operation,
  topic: string | undefined,
): Promise<readonly NodeFailure[]> {
  if (topic !== undefined && isEphemeralName(topic)) return []
  return [...(await departedNodes(operation, topic)), ...(await lateNodes(operation, topic))]
}

/** With a topic, only those that may have had it; or else the nsqlookupds, if none of them can tell. */
async function departedNodes(operation: Operation, topic?: string): Promise<NodeFailure[]> {
  const { ages, failed } = await departureAges(operation.transport, lookupdsOf(operation), topic)
  const { addresses = [], fleet } = operation.discovered ?? {}
  // A node may have lost only one of its nsqlookupds, or have left after it answered.
  for (const node of fleet?.asked ?? addresses) if (!fleet?.failed.includes(node)) ages.delete(node)
  const departed = Array.from(ages, ([node, ms]) =>
    notAsked(
      node,
      `it left ${roughly(ms)} ago, and may return with messages; ${adviceToForget(node)}`,
      Math.max(ms, 1),
    ),
  )
  const unknown = topic === undefined ? [] : failed.map(asUnknown)
  return [...departed, ...unknown, ...incompleteLists(operation)]
}

/** The nsqlookupds, if they may not list all running nodes yet. That ends by itself within seconds. */
export function incompleteLists(operation: Operation): NodeFailure[] {
  if (operation.discovered?.mayBeIncomplete !== true) return []
  return doubtsOf(operation, 'nodes are still registering with it again, so its list may lack some')
}

/** The nsqlookupds, if they list no node. No node can then say whether they have just restarted. */
export function emptyLists(operation: Operation): NodeFailure[] {
  if (operation.discovered?.fleet?.asked.length !== 0) return []
  return doubtsOf(operation, 'it lists no nsqd, as just after its restart')
}

function doubtsOf(operation: Operation, message: string): NodeFailure[] {
  return lookupdsOf(operation).map((one) => ({ ...notAsked(one, message, 0), kind: 'nsqlookupd' }))
}

async function lateNodes(operation: Operation, topic: string | undefined): Promise<NodeFailure[]> {
  const { addresses = [], fleet } = operation.discovered ?? {}
  const step = new Operation(operation.transport, true)
  const lists = await step.read(
    lookupdsOf(operation),
    '/nodes',
    { only_topic: topic ?? NO_TOPIC },
    registeredNodesIn,
    'nsqlookupd',
  )
  if (lists.length === 0) return step.failed.map(asUnknown)
  const listed = lists
    .flatMap(({ nodes }) => nodes)
    // A node registers its topics a moment after itself, so they count only if discovery went by them.
    .filter(
      ({ topics }) =>
        topic === undefined ||
        fleet !== undefined ||
        topics?.some((one) => one.topic === topic && !one.tombstoned),
    )
  const late = new Set(listed.map(httpAddressOf))
  for (const node of fleet?.asked ?? addresses) late.delete(node)
  return Array.from(late, (node) => notAsked(node, 'it has joined during the call', 0))
}

/** Those to ask for missing nodes. With replication, the other nodes report them instead. */
function lookupdsOf({
  transport,
  isWholeCluster,
  hasReplication,
  discovered,
  failed,
}: Operation): string[] {
  if (!isWholeCluster || (hasReplication && discovered?.isExempt !== true)) return []
  return transport.lookupds.filter((one) => !failed.some(({ node }) => node === one))
}

/**
 * How long ago each node has left. With a topic, only the nodes that may have had it. `failed` is
 * empty if any nsqlookupd has answered.
 */
export async function departureAges(
  transport: Transport,
  lookupds: readonly string[],
  topic?: string,
): Promise<{ ages: Map<string, number>; failed: readonly NodeFailure[] }> {
  const step = new Operation(transport, true)
  const request = {
    method: 'GET',
    path: '/departed',
    params: given({ topic }),
    kind: 'nsqlookupd',
  } as const
  const ask = async (lookupd: string) => {
    try {
      const json = await unlessRouteIsMissing(
        () => transport.request(lookupd, request),
        () => transport.request(lookupd, { ...request, path: '/nodes', params: {} }),
      )
      // NSQ's nsqlookupd lacks the route, and a proxy may refuse it. Neither will ever tell.
      return json === undefined ? { departed: [] } : readAs(DEPARTED, json)
    } catch (error) {
      if (error instanceof SourceError && DENIED.has(error.status)) return { departed: [] }
      throw error
    }
  }
  const answers = await step.each(lookupds, ask, 'nsqlookupd')
  const ages = new Map<string, number>()
  for (const one of answers.flatMap(({ departed }) => departed)) {
    if (one !== undefined) ages.set(one.node, one.age_ms)
  }
  return { ages, failed: answers.length > 0 ? [] : step.failed }
}

function notAsked(node: string, message: string, awayMs: number): NodeFailure {
  return { node, kind: 'nsqd', code: 'UNREACHABLE', message, isUnsent: true, awayMs }
}

function asUnknown({ node, kind, message }: NodeFailure): NodeFailure {
  return { ...notAsked(node, `it has not said which nodes are away: ${message}`, 0), kind }
}

function adviceToForget(node: string): string {
  return `if it is gone for good, run "tsq forget ${node}"`
}

function roughly(ms: number): string {
  const unitMs = ms < 60_000 ? 1_000 : 60_000
  return formatDuration(Math.max(1, Math.round(ms / unitMs)) * unitMs)
}
