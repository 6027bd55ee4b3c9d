// Looks for one message of a topic that several nodes may each keep by themselves, as in a fleet of
// NSQ. It asks each of those, and one node for those that replicate. See docs/dev/calls-across-nodes.md#one-search.

import { chooseAnswer, isDecisive, type JobCall } from '@tsq/protocol'

import { type CallFields, callFieldsFor } from '../../calls/call-fields.ts'
import {
  errorOf,
  failureIn,
  failureOfRequest,
  isAnswer,
  lacksQueue,
  resultOf,
} from '../../calls/failures.ts'
import { SharedRequests } from '../../calls/shared-requests.ts'
import type { Answer } from '../../calls/types.ts'
import { MESSAGE_ID } from '../../responses/messages.ts'
import { emptyLists, nodesAway, withFailures } from '../departed.ts'
import { AdminError } from '../error.ts'
import { Operation } from '../operation.ts'
import type { Transport } from '../transport.ts'
import type { NodeFailure } from '../types.ts'
import { type CallById, refuseAmbiguous } from './errors.ts'

export interface SearchOptions {
  /** For the search before a replacement: go ahead although a node that has left discovery may have the id. */
  readonly ignoresDeparted?: boolean
  /** For a `find` whose message the caller then changes: refuse a message id that several nodes have. */
  readonly isForChange?: boolean
}

/** What the nodes have replied to one call. */
interface Round {
  readonly answers: Answer[]
  /** The nodes that have not answered. */
  readonly failed: NodeFailure[]
  /** The nodes that lack the topic or the channel. */
  readonly lacking: NodeFailure[]
}

export class Search {
  readonly #operation: Operation
  readonly #requests: SharedRequests
  readonly #fields: CallFields

  constructor(transport: Transport, requestTimeoutMs: number) {
    this.#operation = new Operation(transport, true)
    this.#requests = new SharedRequests(transport)
    this.#fields = callFieldsFor(requestTimeoutMs)
  }

  /** @throws {AdminError} unless the nodes that were not heard could not change the answer. */
  async everywhere(call: CallById, options: SearchOptions): Promise<Answer> {
    if (call.op !== 'find' || options.isForChange === true) await this.#refuseAmbiguous(call)
    if (call.op !== 'retry' && call.op !== 'rerun') return this.#best(call, options)
    // Several nodes may have an ended message with the id, and only the latest may run again.
    const { op, topic, channel, token, ...byId } = call
    const found = await this.#best({ op: 'find', topic, channel, ...byId }, options)
    if (found.job === undefined) return found
    const latest = { op, topic, channel, token, message_id: found.job.message_id }
    return this.at(found.node, latest, 'forNode')
  }

  async #best(call: CallById, options: SearchOptions): Promise<Answer> {
    const round = await this.#askAll(call)
    const best = round.answers.length > 0 ? chooseAnswer(round.answers) : undefined
    // Only one node can have a message id.
    const isByMessageId =
      best?.job !== undefined && best.job.message_id === (call.message_id ?? call.id)
    if (best !== undefined && (isDecisive(best) || isByMessageId)) return best
    await this.#requireAll(call.topic, round, options.ignoresDeparted === true)
    return best!
  }

  /** @param scope whom the node answers for. @throws {AdminError} */
  async at(node: string, call: CallById, scope: keyof CallFields): Promise<Answer> {
    const outcome = await this.#outcomeOf(node, call, scope)
    if ('outcome' in outcome) return outcome
    throw errorOf([outcome])
  }

  /** Nodes with the same `--node-id` give one message id to different messages. */
  async #refuseAmbiguous({ topic, channel, id, message_id }: CallById): Promise<void> {
    const named = message_id ?? id ?? ''
    if (!MESSAGE_ID.test(named)) return
    // The change itself reports the nodes that fail.
    const { answers } = await this.#askAll({ op: 'find', topic, channel, message_id: named })
    refuseAmbiguous(
      named,
      answers.filter(({ job }) => job !== undefined),
    )
  }

  async #askAll(call: JobCall): Promise<Round> {
    const operation = this.#operation
    const nodes = await operation.discover(call.topic)
    const { fleet, isExempt = false } = operation.discovered!
    const members = isExempt ? [] : (fleet?.replicated ?? [])
    const asked = [...members.slice(0, 1), ...nodes.filter((node) => !members.includes(node))]
    const round: Round = { answers: [], failed: [], lacking: [] }
    const askEach = async (some: readonly string[]): Promise<void> => {
      for (const one of await Promise.all(
        some.map((node) => this.#outcomeOf(node, call, 'forNode')),
      )) {
        if ('outcome' in one) round.answers.push(one)
        else (lacksQueue(one) ? round.lacking : round.failed).push(one)
      }
    }
    await askEach(asked)
    const scope = round.answers.find(({ node }) => node === members[0])?.scope
    // A member that answers for its cluster has accounted for the nodes that have failed.
    if (scope !== 'cluster') round.failed.push(...operation.result([]).failed)
    if (scope === 'node') await askEach(nodes.filter((node) => !asked.includes(node)))
    return round
  }

  #outcomeOf(node: string, call: JobCall, scope: keyof CallFields): Promise<Answer | NodeFailure> {
    return this.#requests
      .send(node, call, this.#fields[scope])
      .then(
        (reply) => (isAnswer(reply) ? { ...reply, node } : failureIn(node, reply)),
        failureOfRequest,
      )
  }

  /** Throws unless some node has the topic, and every node that may have it has answered. */
  async #requireAll(
    topic: string,
    { answers, failed, lacking }: Round,
    ignoresDeparted: boolean,
  ): Promise<void> {
    const operation = this.#operation
    const refusal = failed.length > 0 ? errorOf(failed) : undefined
    if (refusal !== undefined && refusal.code !== 'INCOMPLETE') throw refusal
    const away = [...(await nodesAway(operation, topic))]
    if (away.length === 0 && !ignoresDeparted) away.push(...emptyLists(operation))
    if (away.length > 0 && (refusal !== undefined || !ignoresDeparted)) {
      const result = withFailures(resultOf(failed), away, 'message')
      const reasons = [refusal?.message ?? [], result.departed!.warning].flat().join('; ')
      const code = refusal === undefined ? 'UNREACHABLE' : 'INCOMPLETE'
      throw new AdminError(code, `cannot tell without all nodes: ${reasons}`, result)
    }
    if (refusal !== undefined) throw refusal
    if (answers.length > 0) return
    if (lacking.length > 0) throw errorOf(lacking)
    throw new AdminError('TOPIC_NOT_FOUND', `no nsqd has topic ${topic}`, resultOf([]))
  }
}
