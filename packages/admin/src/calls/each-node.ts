// Answers a call by asking each node that does not replicate, and one node for those that do.
// See docs/reference/job-calls.md#nodes-that-do-not-replicate.

import {
  type AddCall,
  type CancelCall,
  type ChildrenCall,
  chooseAnswer,
  type CountsCall,
  type EndedJobCall,
  type FindCall,
  homeOf,
  isDecisive,
  isScheduleCall,
  type JobAnswer,
  type JobCall,
  type JobCountsView,
  type JobReply,
  type ListCall,
  type PromoteCall,
  type ReplaceCall,
  type ScheduleCall,
} from '@tsq/protocol'

import { emptyLists, nodesAway, withFailures } from '../api/departed.ts'
import { AdminError } from '../api/error.ts'
import { refuseAmbiguous } from '../api/one-job/errors.ts'
import { type OnNode, Operation } from '../api/operation.ts'
import type { Transport } from '../api/transport.ts'
import type { NodeFailure } from '../api/types.ts'
import { readAs } from '../responses/fields.ts'
import { MESSAGE_ID } from '../responses/messages.ts'
import { INFO } from '../responses/nodes.ts'
import { errorOf, failureIn, failureOfRequest, isAnswer, lacksQueue, resultOf } from './failures.ts'
import { NodePages } from './pages.ts'
import type { Answer, AskOptions } from './types.ts'

type Send = (node: string, call: JobCall) => Promise<JobReply>

/** One attempt at one call. */
export class EachNode {
  /** Set if one node has turned out to be all that later calls need to ask. */
  entry: string | undefined
  readonly #operation: Operation
  readonly #send: Send
  readonly #topic: string
  readonly #turn: number
  /** The nodes that have not answered. */
  readonly #failed: NodeFailure[] = []
  /** The nodes that lack the topic or the channel. */
  readonly #lacking: NodeFailure[] = []

  /** @param turn chooses among replicated nodes, so that the next attempt asks another. */
  constructor(transport: Transport, send: Send, topic: string, turn: number) {
    this.#operation = new Operation(transport, true)
    this.#send = send
    this.#topic = topic
    this.#turn = turn
  }

  /** @throws {AdminError} */
  async answer(call: JobCall, options: AskOptions): Promise<Answer> {
    if (isScheduleCall(call)) return this.#askAboutSchedules(call)
    if (call.op === 'counts') return this.#count(call)
    if (call.op === 'list') return this.#list(call)
    if (call.op === 'add' || call.op === 'replace')
      return this.#store(call, options.ignoresDeparted === true)
    if (call.op !== 'find' || options.isForChange === true) await this.#refuseAmbiguous(call)
    if (call.op === 'retry' || call.op === 'rerun') return this.#changeLatest(call)
    return this.#search(call, options.ignoresDeparted)
  }

  /** A queue's schedules need one node or a replicated cluster, since two nodes could each get one id. */
  async #askAboutSchedules(call: ScheduleCall): Promise<JobAnswer> {
    const { topic, channel } = call
    const answers = await this.#askAll(() => ({ op: 'list_schedules', topic, channel, limit: 1 }))
    // A publisher may not list. The refusal still shows that its node is there.
    const denied = this.#failed.filter(({ isDenied }) => isDenied)
    this.#failed.splice(0, Infinity, ...this.#failed.filter(({ isDenied }) => !isDenied))
    for (const { node } of denied) answers.push({ node, outcome: 'absent', scope: 'node' })
    await this.#requireAll(answers, 'counts')
    if (answers.length === 1) return this.#askOne(answers[0]!.node, call)
    const infos = await this.#infosOf(answers)
    const staying = infos.filter(({ draining }) => draining !== true).map(({ node }) => node)
    if (staying.length === 1 && denied.length === 0) {
      const giver = answers.find((one) => one.node !== staying[0] && one.schedule_page!.total > 0)
      if (giver === undefined) return this.#askOne(staying[0]!, call)
      const message = `${giver.node} is draining, and its schedules have not moved yet`
      throw errorOf([{ node: giver.node, kind: 'nsqd', code: 'INCOMPLETE', message }])
    }
    const nodes = answers.map(({ node }) => node).join(', ')
    const message = `the schedules of a queue need one node or replication, but ${topic} is on ${nodes}, which do not replicate it`
    throw new AdminError('NOT_SUPPORTED', message, resultOf([]))
  }

  /** Nodes with the same `--node-id` give one message id to different jobs. */
  async #refuseAmbiguous(
    call: FindCall | CancelCall | PromoteCall | EndedJobCall | ChildrenCall,
  ): Promise<void> {
    const { topic, channel } = call
    const named = call.message_id ?? call.id ?? ''
    if (!MESSAGE_ID.test(named)) return
    const answers = await this.#askAll(() => ({ op: 'find', topic, channel, message_id: named }))
    refuseAmbiguous(
      named,
      answers.filter(({ job }) => job !== undefined),
    )
    // The change itself reports the nodes that fail.
    this.#failed.length = 0
    this.#lacking.length = 0
  }

  async #search(call: JobCall, ignoresDeparted = false): Promise<OnNode<JobAnswer>> {
    const answers = await this.#askAll(() => call)
    const best = answers.length > 0 ? chooseAnswer(answers) : undefined
    const named = ('message_id' in call && call.message_id) || ('id' in call && call.id)
    // Only one node can have a message id.
    const isByMessageId = best?.job !== undefined && best.job.message_id === named
    if (best !== undefined && (isDecisive(best) || isByMessageId)) return best
    await this.#requireAll(answers, 'message', ignoresDeparted)
    return best!
  }

  /** Several nodes may have an ended job with the id, and only the latest may run again. */
  async #changeLatest(call: EndedJobCall): Promise<JobAnswer> {
    const { op, topic, channel, token, ...byId } = call
    const found = await this.#search({ op: 'find', topic, channel, ...byId })
    if (found.job === undefined) return found
    return this.#askOne(found.node, { op, topic, channel, token, message_id: found.job.message_id })
  }

  /** Adds or replaces a job on the node that knows its id, or else on the one to which a publish would go. */
  async #store(call: AddCall | ReplaceCall, ignoresDeparted: boolean): Promise<Answer> {
    const { topic, id, key = id } = call
    const answers = await this.#askAll(() => ({ op: 'cancel', topic, id, dry_run: true }))
    // A publisher is refused if nsqd would have to try the id as a message id. No job has it then.
    for (const one of this.#failed.splice(0)) {
      if (one.code !== 'UNAUTHORIZED') this.#failed.push(one)
      else answers.push({ node: one.node, outcome: 'absent', scope: 'node' })
    }
    const best = answers.length > 0 ? chooseAnswer(answers) : undefined
    if (best !== undefined && isDecisive(best)) return this.#askOne(best.node, call)
    const away = await this.#requireAll(answers, 'replace', ignoresDeparted)
    const isOnly = best!.job !== undefined || answers.length === 1
    const answer = await this.#askOne(isOnly ? best!.node : await this.#homeOf(key, answers), call)
    const warning = withFailures(resultOf([]), away, 'replace').departed?.warning
    return warning === undefined ? answer : { ...answer, warning }
  }

  /** Each node's TCP address, and whether it is draining. */
  async #infosOf(
    among: readonly OnNode<object>[],
  ): Promise<OnNode<{ address: string; draining: boolean | undefined }>[]> {
    const step = this.#operation.nextStep()
    const addresses = among.map(({ node }) => node)
    const nodes = await step.read(addresses, '/info', {}, (json) => {
      const { broadcast_address: host, tcp_port: port, draining } = readAs(INFO, json)
      return { address: `${host.includes(':') ? `[${host}]` : host}:${port}`, draining }
    })
    if (step.failed.length > 0) throw errorOf(step.failed)
    return nodes
  }

  /** The node to which a `ProducerPool` sends a key. */
  async #homeOf(key: string, among: readonly OnNode<object>[]): Promise<string> {
    const nodes = await this.#infosOf(among)
    const open = nodes.filter(({ draining }) => draining !== true)
    return homeOf(key, open.length > 0 ? open : nodes)!.node
  }

  async #count(call: CountsCall): Promise<JobAnswer> {
    const answers = await this.#askAll(() => call)
    await this.#requireAll(answers, 'counts')
    const all = answers.map(({ counts }) => counts!)
    const sum = (state: Exclude<keyof JobCountsView, 'paused'>): number =>
      all.reduce((total, one) => total + (one[state] ?? 0), 0)
    const times = answers.flatMap(({ records_since: since }) => since ?? [])
    return {
      outcome: 'unchanged',
      scope: 'cluster',
      counts: {
        waiting: sum('waiting'),
        delayed: sum('delayed'),
        waiting_for_children: sum('waiting_for_children') || undefined,
        running: sum('running'),
        dead: sum('dead'),
        finished: all.some(({ finished }) => finished !== undefined) ? sum('finished') : undefined,
        paused: all.some(({ paused }) => paused),
      },
      // The records have a gap until every node keeps them.
      records_since: times.length === answers.length ? Math.max(...times) : undefined,
    }
  }

  /** A page lists what can be reached, and says what it lacks. */
  async #list(call: ListCall): Promise<JobAnswer> {
    const pages = new NodePages(call)
    const answers = await this.#askAll((node, isOnly) => pages.callFor(node, isOnly))
    const isInvalid = this.#failed.some(({ code }) => code.startsWith('INVALID_'))
    if (isInvalid || (answers.length === 0 && !pages.hasEndedNodes))
      await this.#requireAll(answers, 'lists')
    if (answers[0]?.scope === 'cluster' && this.entry !== undefined) return answers[0]
    const away = await nodesAway(this.#operation, this.#topic)
    const { warnings } = withFailures(resultOf([]), away, 'lists')
    const gaps = [...warnings, ...this.#failed.map(({ node, message }) => `${node}: ${message}`)]
    const page = await pages.merge(answers, gaps, (node, one) => this.#askOne(node, one))
    return { outcome: 'unchanged', scope: 'cluster', page }
  }

  /** @param callFor returns undefined for a node that need not be asked. */
  async #askAll(
    callFor: (node: string, isOnly: boolean) => JobCall | undefined,
  ): Promise<OnNode<JobAnswer>[]> {
    const operation = this.#operation
    const nodes = await operation.discover(this.#topic)
    const { fleet, isExempt = false } = operation.discovered!
    const members = isExempt ? [] : (fleet?.replicated ?? [])
    const others = nodes.filter((node) => !members.includes(node))
    const member = members.length > 0 ? members[this.#turn % members.length] : undefined
    const asked = member === undefined ? others : [member, ...others]
    const askEach = async (all: readonly string[]): Promise<OnNode<JobAnswer>[]> => {
      const isOnly = asked.length === 1 && all === asked
      const answers = all.map((node) => this.#tryAsking(node, callFor(node, isOnly)))
      return (await Promise.all(answers)).filter((one) => one !== undefined)
    }
    const answers = await askEach(asked)
    const ofMember = answers.find(({ node }) => node === member)
    // A member that answers for its cluster has accounted for the nodes that have failed.
    if (ofMember?.scope !== 'cluster') this.#failed.push(...operation.result([]).failed)
    if (ofMember?.scope === 'node')
      answers.push(...(await askEach(nodes.filter((node) => !asked.includes(node)))))
    const isAlone = fleet?.asked.length === 1 || ofMember?.scope === 'cluster'
    if (isAlone && asked.length === 1 && answers.length === 1) this.entry = asked[0]
    return answers
  }

  async #tryAsking(
    node: string,
    call: JobCall | undefined,
  ): Promise<OnNode<JobAnswer> | undefined> {
    if (call === undefined) return undefined
    const outcome = await this.#outcomeOf(node, call)
    if ('outcome' in outcome) return outcome
    ;(lacksQueue(outcome) ? this.#lacking : this.#failed).push(outcome)
    return undefined
  }

  async #askOne(node: string, call: JobCall): Promise<JobAnswer> {
    const outcome = await this.#outcomeOf(node, call)
    if ('outcome' in outcome) return outcome
    throw errorOf([outcome])
  }

  #outcomeOf(node: string, call: JobCall): Promise<OnNode<JobAnswer> | NodeFailure> {
    return this.#send(node, call).then(
      (reply) => (isAnswer(reply) ? { ...reply, node } : failureIn(node, reply)),
      failureOfRequest,
    )
  }

  /**
   * Throws unless some node has the queue, and every node that may have it has answered.
   *
   * @returns the nodes that have left discovery, if they are ignored.
   */
  async #requireAll(
    answers: readonly JobAnswer[],
    kind: Parameters<typeof withFailures>[2],
    ignoresDeparted = false,
  ): Promise<readonly NodeFailure[]> {
    const operation = this.#operation
    const failed = this.#failed
    const refusal = failed.length > 0 ? errorOf(failed) : undefined
    if (refusal !== undefined && refusal.code !== 'INCOMPLETE') throw refusal
    const away = [...(await nodesAway(operation, this.#topic))]
    if (away.length === 0 && !ignoresDeparted) away.push(...emptyLists(operation))
    if (away.length > 0 && (refusal !== undefined || !ignoresDeparted)) {
      const result = withFailures(resultOf(failed), away, kind)
      const reasons = [refusal?.message ?? [], result.departed!.warning].flat().join('; ')
      const code = refusal !== undefined || kind === 'counts' ? 'INCOMPLETE' : 'UNREACHABLE'
      throw new AdminError(code, `cannot tell without all nodes: ${reasons}`, result)
    }
    if (refusal !== undefined) throw refusal
    if (answers.length > 0) return away
    if (this.#lacking.length > 0) throw errorOf(this.#lacking)
    throw new AdminError('TOPIC_NOT_FOUND', `no nsqd has topic ${this.#topic}`, resultOf([]))
  }
}
