// Answers a caller's job calls: checks each, and has it run on the nodes that may have the job.
// See docs/dev/calls-across-nodes.md#job-calls.

import { isScheduleCall, type JobCall, type JobReply } from '@tsq/protocol'

import type { Grant } from '../auth/grant.ts'
import { askNodes } from './cluster/across.ts'
import { listJobs } from './cluster/listing.ts'
import { type Cluster, loneNode, type Nodes } from './cluster/nodes.ts'
import { askAboutSchedules } from './cluster/schedules.ts'
import { andThen, type Eventually } from './eventually.ts'
import type { JobHost } from './host.ts'
import { replyToError, runLocally } from './local.ts'
import { type ByIdCall, isChange, type NodeReply, refused, unknown } from './node-call.ts'
import { isMessageId, parseCall } from './parse.ts'
import { refusalOf, visibleTo } from './permissions.ts'
import { answerAll, type SharedReply } from './shared-request.ts'

const STALLED = unknown('INCOMPLETE', 'this nsqd was paused; repeat the call', false)

/** Who sends a request. Undefined if everyone may do everything. */
export interface Caller {
  readonly grant: Grant
  /** Called for a cancellation that only the permission to manage the topic allows. */
  readonly onManaged: (topic: string) => void
}

interface InvalidCall {
  readonly op: 'invalid'
  readonly problem: string
}

export class JobCalls {
  readonly #host: JobHost
  readonly #cluster: Cluster | undefined
  readonly #lone: Nodes

  /** @param cluster undefined for an embedded broker. */
  constructor(host: JobHost, cluster?: Cluster) {
    this.#host = host
    this.#cluster = cluster
    this.#lone = loneNode(host)
  }

  /** @param given the calls of one request, unchecked. */
  answer(given: readonly unknown[], caller?: Caller): Eventually<SharedReply[]> {
    const calls = given.map((one): JobCall | InvalidCall => {
      const call = parseCall(one)
      return typeof call === 'string' ? { op: 'invalid', problem: call } : call
    })
    return answerAll(this.#host.broker.clock, calls, (call) => {
      if (call.op === 'invalid') return refused(400, 'INVALID_CALL', call.problem)
      if (isChange(call) && this.#host.staleCalls?.arePossible === true) return STALLED
      // A starting node holds the calls for replicated topics until it has opened them.
      const hold = this.#host.replication?.holdOf(call.topic)
      if (hold === undefined) return this.#byEitherId(call, caller)
      return hold.ended.then(
        () => this.#byEitherId(call, caller),
        (error: unknown) => replyToError(this.#host, call, error),
      )
    })
  }

  /** A job from a schedule or another client may have no publish id, and then goes by its message id. */
  #byEitherId(call: JobCall, caller: Caller | undefined): Eventually<JobReply> {
    if (isScheduleCall(call)) return this.#ifPermitted(call, caller)
    if ('publish_id' in call)
      return this.#ifPermitted({ ...call, id: call.publish_id, publish_id: undefined }, caller)
    const reply = this.#ifPermitted(call, caller)
    const id = 'id' in call && call.op !== 'replace' && call.op !== 'add' ? call.id : undefined
    if (id === undefined || !isMessageId(id)) return reply
    return andThen(reply, (first) => {
      const knowsNoIds = first.outcome === 'refused' && first.code === 'IDS_NOT_TRACKED'
      if (first.outcome !== 'absent' && !knowsNoIds) return first
      const byMessageId = { ...(call as ByIdCall), id: undefined, message_id: id }
      return andThen(this.#ifPermitted(byMessageId, caller), (second) =>
        second.outcome === 'absent' && first.outcome === 'absent' && first.filtered
          ? first
          : second,
      )
    })
  }

  #ifPermitted(call: JobCall, caller: Caller | undefined): Eventually<JobReply> {
    if (caller === undefined) return this.#run(call)
    const { grant, onManaged } = caller
    return (
      refusalOf(this.#host.broker, grant, call, onManaged) ??
      andThen(this.#run(call), (reply) => visibleTo(grant, call, reply))
    )
  }

  #run(call: JobCall): Eventually<JobReply> {
    const host = this.#host
    const nodes = this.#cluster?.nodesFor(call)
    if (nodes === undefined && call.op !== 'list') {
      const own = runLocally(host, call)
      const reply =
        call.op === 'counts' ? andThen(own, (one) => ({ ...one, records: undefined })) : own
      return call.each_node === true ? andThen(reply, forThisNode) : reply
    }
    const reply = (
      call.op === 'list'
        ? listJobs(host.broker.clock, nodes ?? this.#lone, call)
        : isScheduleCall(call)
          ? askAboutSchedules(nodes!, call)
          : askNodes(host.broker, nodes!, call)
    ).catch((error: unknown) => replyToError(host, call, error))
    return nodes === undefined && call.each_node === true ? reply.then(forThisNode) : reply
  }
}

function forThisNode(reply: NodeReply): NodeReply {
  return reply.outcome === 'refused' ? reply : { ...reply, scope: 'node' }
}
