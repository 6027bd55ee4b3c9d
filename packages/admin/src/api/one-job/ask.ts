// Sends a job call over the connections of an operation. nsqd resolves the id and names the job's
// state. See docs/reference/job-calls.md.

import { randomUUID } from 'node:crypto'

import { hostPort } from '@tsq/daemon'
import { CALLS_FEATURE, type JobAnswer } from '@tsq/protocol'

import { type Answer, JobCaller } from '../../calls/index.ts'
import { readAs } from '../../responses/fields.ts'
import { INFO, type InfoBody } from '../../responses/nodes.ts'
import { AdminError } from '../error.ts'
import type { OnNode, Operation } from '../operation.ts'
import { type Discovered, type Transport, TRANSPORT } from '../transport.ts'
import type { NodeFailure, TotalResult } from '../types.ts'
import { type CallById, idOf, mayBeMessageId } from './errors.ts'
import { Search, type SearchOptions } from './search.ts'

export interface AnswerOfNode extends JobAnswer {
  /** The HTTP address of the node that has the job. */
  readonly node: string
  /** The address that has answered. Unlike the one that a replicated node advertises, it is known to be reachable. */
  readonly asked: string
  readonly warnings: readonly string[]
}

export interface CallOptions extends SearchOptions {
  /** The node that is meant if several have the message id. */
  readonly preferred?: string | undefined
  /** Whether a local topic is also searched on the replicated nodes that discovery has not listed. */
  readonly searchesPeers?: boolean
}

/** The shortest of any transport. nsqd replies before it, and says what it was waiting for. */
const REQUEST_TIMEOUT_MS = 5_000

/** Puts what an answer says into the form of `Admin`'s results, which the commands print. */
export function jobResult<T extends object>(
  { node, warnings }: Pick<AnswerOfNode, 'node' | 'warnings'>,
  facts: T,
): TotalResult<T> {
  return { ok: true, nodes: [{ node, ...facts }], failed: [], absent: [], warnings, ...facts }
}

/**
 * Makes the call as a step of an operation. A job that does not exist is an answer.
 *
 * @param call a change gets a new token, unless it has one.
 */
export async function askAboutJob(
  operation: Operation,
  call: CallById,
  { preferred, searchesPeers, ...options }: CallOptions,
): Promise<AnswerOfNode> {
  const discovered = await discoverCallable(operation, call.topic, searchesPeers)
  const { transport } = operation
  const search = new Search(knowing(transport, discovered), timeoutOf(transport))
  const isRead = call.op === 'find' || call.op === 'children'
  const sent = isRead ? call : { token: randomUUID(), ...call }
  const ofNode = (answer: Answer): AnswerOfNode => {
    const asked = answer.node
    return { ...answer, node: answer.job?.node ?? asked, asked, warnings: discovered.warnings }
  }
  if (transport.scope === 'cluster')
    return ofNode(await search.at(discovered.addresses[0]!, sent, 'forAll'))
  const isChosen = mayBeMessageId(call) && discovered.addresses.includes(preferred ?? '')
  const chosen = isChosen ? await search.at(preferred!, sent, 'forNode') : undefined
  // One node cannot rule out that another has the job.
  const isFound = chosen !== undefined && isOwnMessage(chosen, call)
  return ofNode(isFound ? chosen : await search.everywhere(sent, options))
}

/** For the calls about a whole queue. */
export function callerFor({ transport }: Operation, discovered: Discovered): JobCaller {
  const options = {
    [TRANSPORT]: knowing(transport, discovered),
    requestTimeoutMs: timeoutOf(transport),
  }
  return new JobCaller(options)
}

function knowing(transport: Transport, discovered: Discovered): Transport {
  return {
    lookupds: transport.lookupds,
    discover: () => Promise.resolve(discovered),
    request: (address, request) => transport.request(address, request),
    close() {},
  }
}

function timeoutOf(transport: Transport): number {
  return transport.requestTimeoutMs ?? REQUEST_TIMEOUT_MS
}

/** Discovers the nodes of a topic. One that does not answer job calls counts as failed. */
export async function discoverCallable(
  operation: Operation,
  topic: string,
  searchesPeers = false,
): Promise<Discovered> {
  const having = operation.discovered?.addresses ?? (await operation.discover(topic))
  const discovered = operation.discovered!
  // Any replicated node answers for a topic that only other nodes have.
  const candidates = having.length > 0 ? having : (discovered.fleet?.replicated ?? [])
  const nodes = await operation.read(candidates, '/info', {}, (json) => readAs(INFO, json))
  const able = nodes.filter(({ features }) => features.includes(CALLS_FEATURE))
  const unable = nodes.filter((one) => !able.includes(one)).map(({ node }) => unsupported(node))
  if (able.length === 0 && unable.length > 0)
    throw new AdminError('NOT_SUPPORTED', unable.map(({ message }) => message).join('; '))
  const [peers, missed] = searchesPeers ? unlistedPeers(discovered, able) : [[], []]
  const addresses = [...able.map(({ node }) => node), ...peers]
  // The first is asked for all, and should not be one that is cut off from the others.
  const replicated = able
    .filter((one) => one.peers !== undefined)
    .toSorted((a, b) => b.peers!.length - a.peers!.length)
    .map(({ node }) => node)
  // nsqadmin's discovery does not say which nodes replicate.
  const fleet =
    discovered.fleet ??
    (replicated.length > 0 ? { asked: having, failed: [], members: [] } : undefined)
  return {
    ...discovered,
    addresses,
    failed: [...operation.failed, ...unable, ...missed],
    ...(fleet && { fleet: { ...fleet, replicated } }),
  }
}

/** No node answers for another's part of a local topic. Returns the peers to ask too, and those that are stopped. */
function unlistedPeers(
  { isExempt, fleet, missed = [] }: Discovered,
  nodes: readonly OnNode<InfoBody>[],
): [running: string[], stopped: NodeFailure[]] {
  if (isExempt !== true) return [[], []]
  const advertised = nodes.map((one) => hostPort(one.broadcast_address, one.http_port))
  const named = new Set(nodes.flatMap(({ peers = [] }) => peers))
  const running = named.difference(new Set([...fleet!.asked, ...advertised]))
  return [[...running], missed.filter(({ node }) => !running.has(node))]
}

function unsupported(node: string): NodeFailure {
  const message = `${node} does not answer calls about single messages; it must be tsq's nsqd, of a supported release`
  return { node, kind: 'nsqd', code: 'NOT_SUPPORTED', message }
}

function isOwnMessage({ outcome, job, late = [] }: JobAnswer, call: CallById): boolean {
  return outcome === 'done' || late.length > 0 || job?.message_id === idOf(call)
}
