// Asks the servers of a cluster, and records each one that fails. ClusterInfo, Admin and
// `tsq status` all find their nodes this way, and differ only in how they report the failures.

import { failureOf, type Params } from './api/transport.ts'
import type { NodeFailure } from './api/types.ts'
import type { RequestTimes } from './findings/report.ts'
import type { Api } from './http/api.ts'
import { gather, type PartialResult } from './http/gather.ts'
import {
  isUnknownName,
  linesOf,
  type SourceError,
  UpstreamError,
  type UpstreamKind,
} from './http/upstream-error.ts'
import { type RegisteredNodes, registeredNodesIn } from './node-info.ts'
import { statsIn, type StatsSnapshot } from './responses/stats/index.ts'
import type { Json } from './shapes.ts'

/** Sends a GET request, and passes the JSON to `read`. @throws {SourceError} */
export type Getter = Pick<Api, 'get'>

/** What one server has responded. */
export interface Answer<T, S = string> {
  readonly source: S
  readonly value: T
}

/** A value merged from many servers. The warnings describe the same servers as `failed`. */
export interface SurveyResult<T> extends PartialResult<T> {
  readonly failed: readonly NodeFailure[]
}

export class Survey {
  readonly #api: Getter
  #errors: { readonly kind: UpstreamKind; readonly error: SourceError }[] = []
  #hasResponse = false

  constructor(api: Getter) {
    this.#api = api
  }

  /** The servers that have failed so far, in the order in which they were asked. */
  get failed(): NodeFailure[] {
    return this.#errors.map(({ kind, error }) => failureOf(error, kind))
  }

  /** The failures as NSQ's programs report them: no warning, or one with a line for each. */
  get warnings(): string[] {
    return this.#errors.length === 0 ? [] : [linesOf(this.#errors.map(({ error }) => error))]
  }

  /** Runs `query` for all sources concurrently. Returns the responses in the sources' order. */
  async ask<S, T>(
    kind: UpstreamKind,
    sources: readonly S[],
    query: (source: S) => Promise<T>,
  ): Promise<readonly Answer<T, S>[]> {
    const { responses, errors } = await gather(sources, query)
    for (const error of errors) this.fail(kind, error)
    if (responses.length > 0) this.#hasResponse = true
    return responses
  }

  askLookupds<T>(
    lookupds: readonly string[],
    path: string,
    params: Params,
    read: (json: Json, lookupd: string) => T,
  ): Promise<readonly Answer<T>[]> {
    return this.ask('nsqlookupd', lookupds, (address) =>
      this.#api.get(address, path, params, (json) => read(json, address)),
    )
  }

  /** The nodes that each nsqlookupd lists: all of them, or those that have a topic. */
  async registered(
    lookupds: readonly string[],
    topic?: string,
  ): Promise<readonly Answer<RegisteredNodes>[]> {
    if (topic === undefined) return this.askLookupds(lookupds, '/nodes', {}, registeredNodesIn)
    const answers = await this.askLookupds(lookupds, '/lookup', { topic }, registeredNodesIn)
    // nsqlookupds do not share state, so it is normal for some not to know a topic.
    if (answers.length > 0) this.#errors = this.#errors.filter(({ error }) => !isUnknownName(error))
    return answers
  }

  /**
   * Asks each nsqd for its `/stats`.
   *
   * @param read keeps the part that the caller needs, since a whole response may be large.
   */
  stats<T>(
    nsqds: readonly string[],
    params: Params,
    read: (stats: StatsSnapshot, address: string, times: RequestTimes) => T,
  ): Promise<readonly Answer<T>[]> {
    return this.ask('nsqd', nsqds, (address) => {
      const sentMs = Date.now()
      return this.#api.get(address, '/stats', params, (json) => {
        const times = { sentMs, receivedMs: Date.now() }
        return read(statsIn(json), address, times)
      })
    })
  }

  /** Records a failure that the caller has found in a response. */
  fail(kind: UpstreamKind, error: SourceError): void {
    this.#errors.push({ kind, error })
  }

  /** @throws {UpstreamError} if no server has responded, or there was none to ask. */
  result<T>(kind: UpstreamKind, value: T): SurveyResult<T> {
    if (this.#hasResponse) return { value, warnings: this.warnings, failed: this.failed }
    throw new UpstreamError(
      kind,
      this.#errors.map(({ error }) => error),
    )
  }
}

export function valuesOf<T>(answers: readonly Answer<T, unknown>[]): T[] {
  return answers.map(({ value }) => value)
}
