// What the nodes have replied to one call, and whether that covers every log of the topic.

import { gapsIn, type Holdings, type NoAnswer } from '@tsq/cluster'
import type { JobRefusal, JobUnknown, JobView } from '@tsq/protocol'

import { isAnswer, isChange, type NodeAnswer, type NodeCall, unknown } from '../node-call.ts'
import type { Node, Nodes } from './nodes.ts'
import type { Replied } from './peer-calls.ts'

/** How many reasons a reply lists. */
const MAX_REASONS = 10

export interface Asked {
  readonly node: Node
  readonly outcome: Replied | NoAnswer
}

/** @param first a node that has been asked already. */
export async function askAll(nodes: Nodes, call: NodeCall, first?: Asked): Promise<Survey> {
  const all = nodes
    .all()
    .map(async (node) =>
      first?.node.address === node.address ? first : { node, outcome: await node.ask(call) },
    )
  return new Survey(nodes, call, await Promise.all(all))
}

/** The reply of a node without replication, if nodes that it cannot ask may have the topic. */
export async function unlessAlone(nodes: Nodes): Promise<JobUnknown | undefined> {
  const outsiders = await nodes.outsiders()
  if (outsiders.length === 0) return undefined
  return unknown('INCOMPLETE', outsiders.slice(0, MAX_REASONS).join('; '), false, 'node')
}

/** Names the node that has a reply's jobs. */
export function placed(answer: NodeAnswer, nodes: Nodes, { address }: Node): NodeAnswer {
  if (!nodes.isReplicated || answer.job === undefined) return answer
  const onNode = (job: JobView): JobView => ({ ...job, node: address })
  return { ...answer, job: onNode(answer.job), jobs: answer.jobs?.map(onNode) }
}

export class Survey {
  readonly answers: NodeAnswer[] = []
  /** The node of each answer. */
  readonly answerers: Node[] = []
  readonly #nodes: Nodes
  readonly #topicless: JobRefusal[] = []
  readonly #errors: (JobRefusal | JobUnknown)[] = []
  readonly #failures: string[] = []
  readonly #gone: string[] = []
  readonly #holdings: Holdings[] = []
  #mayHaveChanged = false

  constructor(nodes: Nodes, call: NodeCall, asked: readonly Asked[]) {
    this.#nodes = nodes
    for (const { node, outcome } of asked) {
      if ('reason' in outcome) {
        const isInDoubt = isChange(call) && outcome.mayHaveArrived
        const reasons = outcome.isGone && !isInDoubt ? this.#gone : this.#failures
        reasons.push(`${node.address} did not answer (${outcome.reason})`)
        this.#mayHaveChanged ||= isInDoubt
        continue
      }
      const { reply, holdings } = outcome
      if (isAnswer(reply)) {
        this.answers.push(placed(reply, nodes, node))
        this.answerers.push(node)
      } else if (reply.outcome === 'refused' && reply.status === 404) {
        this.#topicless.push(reply)
      } else {
        this.#errors.push(reply)
        this.#failures.push(`${node.address} answered ${reply.code}`)
        this.#mayHaveChanged ||= reply.outcome === 'unknown' && reply.may_have_changed
        continue
      }
      if (holdings !== undefined) this.#holdings.push(holdings)
    }
  }

  /** A sentence for each part of the topic that was not searched. */
  async gaps(): Promise<string[]> {
    const hasAnswer = this.answers.length + this.#topicless.length > 0
    const uncovered = this.#holdings.length > 0 ? gapsIn(this.#holdings) : []
    // A node that is gone does not matter once the other nodes serve every log that it had.
    const gone = hasAnswer && uncovered.length === 0 ? [] : this.#gone
    const outsiders = this.#failures.length > 0 ? [] : await this.#nodes.outsiders()
    return [...this.#failures, ...gone, ...uncovered, ...outsiders].slice(0, MAX_REASONS)
  }

  /** The reply to give if the call needs every part of the topic, and one is missing or no node has the queue. */
  async failure(): Promise<JobRefusal | JobUnknown | undefined> {
    const gaps = await this.gaps()
    if (gaps.length > 0) return this.incomplete(gaps)
    if (this.answers.length > 0) return undefined
    // A node that lacks only the channel shows that the topic exists.
    return this.#topicless.find(({ code }) => code === 'CHANNEL_NOT_FOUND') ?? this.#topicless[0]!
  }

  incomplete(gaps: readonly string[]): JobRefusal | JobUnknown {
    const doubt = this.#errors.find((one) => one.outcome === 'unknown' && one.may_have_changed)
    if (doubt !== undefined) return doubt
    const reasons = gaps.join('; ')
    if (this.#mayHaveChanged)
      return unknown('NOT_REPLICATED', `the change may have been made, but ${reasons}`, true)
    return (
      this.#errors.find(({ outcome }) => outcome === 'unknown') ??
      this.#errors[0] ??
      unknown('INCOMPLETE', reasons, false, this.#nodes.isReplicated ? 'cluster' : 'node')
    )
  }
}
