import type { Json } from '../shapes.ts'
import type { SourceError } from '../http/upstream-error.ts'
import type { NodeFailure } from './types.ts'

/** The key of the internal option by which nsqadmin gives Admin its own transport. */
export const TRANSPORT = Symbol('transport')

export type Params = Readonly<Record<string, string>>

export interface AdminRequest {
  readonly method: 'GET' | 'POST' | 'PUT'
  readonly path: string
  readonly params: Params
  readonly body?: string
  /** How long nsqd may need for this change, if that exceeds an ordinary timeout. It is added to the timeout. */
  readonly workMs?: number | undefined
  /** `nsqd` by default. */
  readonly kind?: NodeFailure['kind']
}

export interface Discovered {
  readonly addresses: readonly string[]
  readonly failed: readonly NodeFailure[]
  readonly warnings: readonly string[]
  /** Nodes of a replicated cluster that are not among the others, and may have messages. */
  readonly missed?: readonly NodeFailure[]
  /** Whether every nsqlookupd that has answered may have just restarted, so that running nodes may be missing. */
  readonly mayBeIncomplete?: boolean
  /** Whether any node runs with `--replicate-to`. */
  readonly hasReplication?: boolean
  /** Whether such a node has the topic and does not replicate it. */
  readonly isExempt?: boolean
  /** Undefined if the transport does not know. */
  readonly isPartitioned?: boolean
  /** The nodes among `addresses` that only keep the topic's settings. */
  readonly unlisted?: readonly string[]
  /**
   * All nodes that were asked, whatever their topics, and those of them that replicate or have failed.
   * `members` are those that a replicated node names as part of its cluster.
   */
  readonly fleet?: Readonly<
    Record<'asked' | 'replicated' | 'failed' | 'members', readonly string[]>
  >
}

/** Describes an operation that one node of a replicated cluster can carry out for all. */
export interface Reach {
  /** What the operation discovers first. */
  readonly topic: string | undefined
  /** Whether its result has each node's share. The nodes are then asked one by one if their addresses are known. */
  readonly isPerNode: boolean
  /**
   * Set if each node is to be asked about a topic without partitions. A single address then serves to
   * find them. With `if reachable`, its node acts for the others if their addresses cannot be reached.
   */
  readonly needsEachNode?: 'unless partitioned' | 'if reachable' | undefined
}

/** How Admin finds and reaches servers. */
export interface Transport {
  readonly lookupds: readonly string[]
  /** Whether an nsqlookupd that lacks a deleted name is listed in `absent`. NSQ's nsqadmin warns about it. */
  readonly reportsAbsentLookupds?: boolean
  /** Set if one node answers for all, with `cluster=true`. That node itself checks that every log was searched. */
  readonly scope?: 'cluster'
  /** What the answers of that node have lacked so far. */
  readonly gaps?: readonly string[]
  /** How long a request may take, if the transport knows that. */
  readonly requestTimeoutMs?: number | undefined
  /** The nsqds that have the topic, or all of them. */
  /** @param known a request that has just failed. Its server counts as failed, and is not waited for again. */
  discover(topic?: string, known?: SourceError): Promise<Discovered>
  /** An empty response is `{}`. @throws {SourceError} */
  request(address: string, request: AdminRequest): Promise<Json>
  /** Runs `work` with a transport that uses `cluster=true`, where it can. It may run `work` twice. */
  inCluster?<R>(reach: Reach, work: (transport: Transport) => Promise<R>): Promise<R>
  close(): void
}

export function failureOf(error: SourceError, kind: NodeFailure['kind'] = 'nsqd'): NodeFailure {
  const code = error.serverCode ?? (error.status === 0 ? 'UNREACHABLE' : 'BAD_RESPONSE')
  const failure = { node: error.address, kind, code, message: error.message }
  if (error.isUnsent) return { ...failure, isUnsent: true }
  if (error.isSilent) return { ...failure, isSilent: true }
  return error.isDenied ? { ...failure, isDenied: true } : failure
}

export function describeFailures(failures: readonly NodeFailure[]): string {
  return failures.map(({ node, message }) => `${node}: ${message}`).join('; ')
}

export function statsParams(topic?: string, channel?: string): Params {
  return {
    format: 'json',
    include_clients: 'false',
    include_mem: 'false',
    ...(topic === undefined ? {} : targetParams(topic, channel)),
  }
}

export function targetParams(topic: string, channel: string | undefined): Params {
  return channel === undefined ? { topic } : { topic, channel }
}

/** Without those that are undefined. */
export function given(params: Readonly<Record<string, string | number | undefined>>): Params {
  const all: Record<string, string> = {}
  for (const name in params) if (params[name] !== undefined) all[name] = String(params[name])
  return all
}
