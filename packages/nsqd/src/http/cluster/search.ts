// Lets the calls of `@tsq/admin/search` ask the cluster's members, and turns a call's result into
// an HTTP response.

import * as search from '@tsq/admin/search'

import type { Answers, Found, Inquiry, Marks, Outcome } from './inquiry.ts'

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

/** The search of one request. An instance must not be reused. */
export class Search implements search.Members {
  readonly hasUniqueIds = true
  /** The caller's parameters. */
  readonly params: search.Params
  readonly #inquiry: Inquiry
  /**
   * The answers to the call's first request. Later requests only read, so the response is built
   * from these answers.
   */
  #first: Answers<RawBody> | undefined

  constructor(inquiry: Inquiry) {
    this.#inquiry = inquiry
    this.params = inquiry.given(...inquiry.request.query.names()) as search.Params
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
    const members = inquiry.members.all().filter(({ node }) => nodes?.includes(node) ?? true)
    const publishId = nodes === undefined ? params['publish_id'] : undefined
    const home = publishId === undefined ? undefined : inquiry.members.homeOf(publishId)
    const leaders = members.filter(({ node }) => home?.nodes.includes(node))
    const first = await Promise.all(leaders.map((one) => inquiry.ask(one, { route, params })))
    if (first.length > 0) {
      const answers = await inquiry.judge<RawBody>(first.map((one) => within(home!.shards, one)))
      const bodies = answers.bodies as never[]
      if (answers.isComplete && bodies.some(IS_PENDING[route])) return answers
    }
    const all = members.map(
      async (one) => first[leaders.indexOf(one)] ?? inquiry.ask(one, { route, params }),
    )
    return inquiry.judge(await Promise.all(all))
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
