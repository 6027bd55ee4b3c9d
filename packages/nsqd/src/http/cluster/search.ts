// Lets the calls of `@tsq/admin/search` ask the members, and turns their verdict into a response.

import type * as search from '@tsq/admin/search'

import type { Answers, Found, Inquiry, Marks } from './inquiry.ts'

/** A response whose message headers are still JSON text. */
interface RawBody {
  readonly headers?: string | undefined
}

/** Serves one call. */
export class Search implements search.Members {
  readonly hasUniqueIds = true
  /** The caller's parameters. */
  readonly params: search.Params
  readonly #inquiry: Inquiry
  /** The answers to the call's first request. Only that one may change anything. */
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
    const inquiry = this.#inquiry
    const members = inquiry.members.all().filter(({ node }) => nodes?.includes(node) ?? true)
    const outcomes = await Promise.all(members.map((one) => inquiry.ask(one, { route, params })))
    const answers = await inquiry.judge<RawBody>(outcomes)
    this.#first ??= answers
    const replies = answers.found.map(({ node, body }) => {
      const headers: unknown = body.headers && JSON.parse(body.headers)
      return { node, body: { ...body, headers } as search.Bodies[R] }
    })
    return { replies, gaps: () => Promise.resolve(answers.marks.missing ?? []) }
  }

  get marks(): Marks {
    return this.#first!.marks
  }

  /** The answer that has decided the call. @throws {HttpError} 404 if the message is absent, and 503 if that is unknown. */
  require({ kind, replies }: search.Verdict<unknown>): Found<RawBody> {
    const answers = this.#first!
    if (kind === 'unknown') throw answers.incomplete()
    if (kind === 'absent') throw answers.notFound()
    return answers.found.find(({ node }) => node === replies[0]!.node)!
  }
}
