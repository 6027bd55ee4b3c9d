// Lets the calls of `@tsq/admin/search` ask the cluster's members, and turns a call's result into
// an HTTP response.

import * as search from '@tsq/admin/search'
import { coversAlone } from '@tsq/cluster'

import type { Answers, Found, Inquiry, Marks, Outcome } from './inquiry.ts'
import type { Home, Member } from './members.ts'

/** A response whose message headers are still JSON text. */
interface RawBody {
  readonly headers?: string | undefined
}

/** For each route, whether a response is about a pending message. */
const IS_PENDING: { readonly [R in keyof search.Bodies]: (body: search.Bodies[R]) => boolean } = {
  'GET /message': search.isPending,
  'POST /message/cancel': search.wasWaiting,
  'POST /message/promote': ({ promoted }) => promoted.length > 0,
  'GET /channel/counts': () => false,
}

/** The first step of a search, in which only the leaders of a publish id's partition are asked. */
interface FirstStep {
  readonly members: readonly Member[]
  readonly home: Home | undefined
  /** One for each leader. Empty without a `home`. */
  readonly outcomes: readonly Outcome[]
}

/** The response of the leader that has a message pending. */
export interface PendingAtHome<B> {
  readonly node: string
  readonly text: string
  /** The numbers in a message's headers may be rounded. */
  readonly body: B
}

/** The search of one request. An instance must not be reused. */
export class Search implements search.Members {
  readonly hasUniqueIds = true
  readonly #inquiry: Inquiry
  /**
   * The answers to the call's first request. Later requests only read, so the response is built
   * from these answers.
   */
  #first: Answers<RawBody> | undefined
  /** What {@link askHome} has done. The call's first request continues from there. */
  #begun: FirstStep | undefined

  constructor(inquiry: Inquiry) {
    this.#inquiry = inquiry
  }

  /** The caller's parameters. */
  get params(): search.Params {
    return this.#inquiry.given(...this.#inquiry.request.query.names()) as search.Params
  }

  /**
   * Takes the first step of a call whose first request is the caller's own. In the usual case, one
   * leader has the message pending, and its response needs no merging. Otherwise this resolves to
   * undefined, and the call must be run as usual. It then does not ask that leader again.
   */
  async askHome<R extends keyof search.Bodies>(
    route: R,
  ): Promise<PendingAtHome<search.Bodies[R]> | undefined> {
    const inquiry = this.#inquiry
    const members = inquiry.members.all()
    const home = this.#homeOf(inquiry.request.query.get('publish_id'))
    const leaders = leadersAmong(members, home)
    if (leaders.length !== 1) return undefined
    const outcome = await inquiry.forward(leaders[0]!, route)
    this.#begun = { members, home, outcomes: [outcome] }
    const { answer, member } = outcome
    if ('reason' in answer || answer.status !== 200) return undefined
    if (!coversAlone(answer.holdings!, home!.shards)) return undefined
    const body = JSON.parse(answer.text) as search.Bodies[R]
    return IS_PENDING[route](body) ? { node: member.node, text: answer.text, body } : undefined
  }

  async ask<R extends keyof search.Bodies>(
    route: R,
    params: search.Params,
    nodes?: readonly string[],
  ): Promise<search.Answers<search.Bodies[R]>> {
    const answers = await this.#gather(route, params, nodes)
    this.#first ??= answers
    const replies = answers.found.map(({ node, body }) => {
      const headers: unknown = body.headers && JSON.parse(body.headers)
      return { node, body: { ...body, headers } as search.Bodies[R] }
    })
    return { replies, gaps: () => Promise.resolve(answers.marks.missing ?? []) }
  }

  /**
   * Asks the leader of a publish id's partition first. If that partition has the message pending,
   * no other partition can, so no other node is asked. Any other answer needs all nodes, because an
   * ended message may be in a partition of an earlier layout, which the catalog no longer knows.
   */
  async #gather(
    route: keyof search.Bodies,
    params: search.Params,
    nodes: readonly string[] | undefined,
  ): Promise<Answers<RawBody>> {
    const inquiry = this.#inquiry
    const begun = this.#begun
    this.#begun = undefined
    const { members, home, outcomes: first } = begun ?? (await this.#begin(route, params, nodes))
    if (first.length > 0) {
      const answers = await inquiry.judge<RawBody>(first.map((one) => within(home!.shards, one)))
      const bodies = answers.bodies as never[]
      if (answers.isComplete && bodies.some(IS_PENDING[route])) return answers
    }
    const all = members.map(
      async (one) =>
        first.find(({ member }) => member === one) ?? inquiry.ask(one, { route, params }),
    )
    return inquiry.judge(await Promise.all(all))
  }

  async #begin(
    route: keyof search.Bodies,
    params: search.Params,
    nodes: readonly string[] | undefined,
  ): Promise<FirstStep> {
    const inquiry = this.#inquiry
    const members = inquiry.members.all().filter(({ node }) => nodes?.includes(node) ?? true)
    const home = nodes === undefined ? this.#homeOf(params['publish_id']) : undefined
    const asked = leadersAmong(members, home).map((one) => inquiry.ask(one, { route, params }))
    return { members, home, outcomes: await Promise.all(asked) }
  }

  #homeOf(publishId: string | undefined): Home | undefined {
    return publishId === undefined ? undefined : this.#inquiry.members.homeOf(publishId)
  }

  get marks(): Marks {
    return this.#first!.marks
  }

  /**
   * The answer that has decided the call.
   *
   * @throws {HttpError} 404 if the message is absent, and 503 if the search could not tell.
   */
  require({ kind, replies }: search.SearchResult<unknown>): Found<RawBody> {
    const answers = this.#first!
    if (kind === 'unknown') throw answers.incomplete()
    if (kind === 'absent') throw answers.notFound()
    return answers.found.find(({ node }) => node === replies[0]!.node)!
  }
}

function leadersAmong(members: readonly Member[], home: Home | undefined): Member[] {
  return home === undefined ? [] : members.filter(({ node }) => home.nodes.includes(node))
}

/**
 * Narrows an outcome, so that only these shards must have been searched. Logs outside the
 * partitions must still be searched.
 */
function within(shards: readonly number[], outcome: Outcome): Outcome {
  const { answer } = outcome
  if ('reason' in answer) return outcome
  return {
    ...outcome,
    answer: { ...answer, holdings: { ...answer.holdings!, neededShards: shards } },
  }
}
