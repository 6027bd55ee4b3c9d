// Sends calls to the nodes of a replicated cluster, and answers theirs. The calls that are made at the
// same time for one node and topic share a request, under the rules of `POST /calls`. The sender has
// checked the caller's permission.

import { heldThroughout, type Holdings, type NoAnswer } from '@tsq/cluster'
import { MAX_CALLS_PER_REQUEST } from '@tsq/protocol'

import { andThen, type Eventually } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import { runLocally } from '../local.ts'
import { isChange, type NodeCall, type NodeReply } from '../node-call.ts'
import { answerAll, type SharedReply } from '../shared-request.ts'

/** The timeout of a read on another node. It is short enough for the caller to learn which node did not answer. */
export const READ_MS = 8_000
/** The timeout of a change on another node, which also waits for that node's disk and for NATS. */
export const CHANGE_MS = 30_000

export interface Replied {
  readonly reply: NodeReply
  /** What the node has served while it worked on the call. Undefined without replication. */
  readonly holdings?: Holdings | undefined
}

interface PeerRequest {
  /** All for one topic. */
  readonly calls: readonly NodeCall[]
}

interface PeerResponse {
  readonly replies: readonly SharedReply[]
  readonly holdings: Holdings
}

interface Waiting {
  readonly call: NodeCall
  readonly resolve: (outcome: Replied | NoAnswer) => void
}

/** Whether the call or its reply may have megabytes. */
function isLarge(call: NodeCall): boolean {
  return ['pages', 'children', 'list_schedules'].includes(call.op) || 'children' in call
}

export class PeerCalls {
  readonly #host: JobHost
  /** The requests that are not sent yet, by node, topic and kind of call. */
  readonly #unsent = new Map<string, Waiting[]>()

  constructor(host: JobHost) {
    this.#host = host
  }

  /** @param nodeId undefined for this node. */
  ask(nodeId: string | undefined, call: NodeCall): Promise<Replied | NoAnswer> {
    return new Promise((resolve) => {
      // These are large, or take long.
      if (isLarge(call) || call.op === 'replace') void this.#send(nodeId, [{ call, resolve }])
      else this.#batchFor(nodeId, call).push({ call, resolve })
    })
  }

  /** The request that a call can join. It is sent once the current task has made all its calls. */
  #batchFor(nodeId: string | undefined, call: NodeCall): Waiting[] {
    const key = `${nodeId} ${call.topic} ${isChange(call)}`
    const unsent = this.#unsent.get(key)
    if (unsent !== undefined && unsent.length < MAX_CALLS_PER_REQUEST) return unsent
    const batch: Waiting[] = []
    this.#unsent.set(key, batch)
    queueMicrotask(() => {
      if (this.#unsent.get(key) === batch) this.#unsent.delete(key)
      void this.#send(nodeId, batch)
    })
    return batch
  }

  async #send(nodeId: string | undefined, batch: readonly Waiting[]): Promise<void> {
    for (let left = batch; left.length > 0;) {
      const response = await this.#request(nodeId, { calls: left.map(({ call }) => call) })
      if ('reason' in response) {
        // A call that was told to come again may have made its change.
        const failure = left === batch ? response : { ...response, mayHaveArrived: true }
        for (const { resolve } of left) resolve(failure)
        return
      }
      const { replies, holdings } = response
      left = left.filter(({ resolve }, at) => {
        const reply = replies[at]!
        if (reply.outcome !== 'again') resolve({ reply, holdings })
        return reply.outcome === 'again'
      })
    }
  }

  #request(nodeId: string | undefined, request: PeerRequest): Eventually<PeerResponse | NoAnswer> {
    if (nodeId === undefined) return serve(this.#host, request)
    const first = request.calls[0]!
    const { routes } = this.#host.replication!.coordinator!
    const timeoutMs = isChange(first) ? CHANGE_MS : READ_MS
    return routes.sendJobs<PeerResponse>(nodeId, request, timeoutMs, !isLarge(first))
  }
}

/** Begins to answer the calls of the other nodes. */
export function answerPeers(host: JobHost): void {
  if (host.replication !== undefined)
    host.replication.answerJobs = async (request) => serve(host, request as PeerRequest)
}

function serve(host: JobHost, { calls }: PeerRequest): Eventually<PeerResponse> {
  const replication = host.replication!
  const { topic } = calls[0]!
  const before = replication.holdingsOf(topic)
  const all = answerAll(host.broker.clock, calls, (call) => runLocally(host, call))
  if (!(all instanceof Promise)) return { replies: all, holdings: before }
  return andThen(all, (replies) => ({
    replies,
    holdings: heldThroughout(before, replication.holdingsOf(topic)),
  }))
}
