import { gapsIn, type NoAnswer } from '@tsq/cluster'
import { bodyText, HttpError, type HttpRequest } from '@tsq/daemon'
import { parseBoolean } from '@tsq/protocol'

import type { Answer, Member, Members } from './members.ts'

/**
 * The "not found" codes, the most specific first. A node that lacks only the message shows that the
 * topic exists.
 */
const NOT_FOUND = ['MESSAGE_NOT_FOUND', 'CHANNEL_NOT_FOUND', 'TOPIC_NOT_FOUND']
/** How many reasons an answer lists. */
const MAX_REASONS = 10

type Params = Readonly<Record<string, string | undefined>>
type Parse = (text: string) => unknown

/** What to ask a node. By default, the node gets the caller's own request. */
export interface Question {
  /** Another route, as its method and path. That route gets none of the caller's parameters. */
  readonly route?: string
  readonly params?: Params
}

export interface Outcome {
  readonly member: Member
  readonly answer: Answer | NoAnswer
  /** Whether the request was one that changes something. */
  readonly isChange: boolean
}

export interface Found<T> {
  readonly member: Member
  readonly node: string
  readonly body: T
}

/** One request with `cluster=true`, while the node that received the request asks the members. */
export class Inquiry {
  readonly request: HttpRequest
  readonly members: Members

  constructor(request: HttpRequest, members: Members) {
    this.request = request
    this.members = members
  }

  async ask(member: Member, { route, params }: Question = {}): Promise<Outcome> {
    const { request } = this
    const [method, path] = route?.split(' ') ?? [request.method, request.url.split('?')[0]]
    const given = route === undefined ? this.given(...request.query.names()) : {}
    const query = new URLSearchParams()
    for (const [name, value] of Object.entries({ ...given, ...params }))
      if (value !== undefined) query.set(name, value)
    const answer = await member.run({
      method: method!,
      url: `${path}?${query.toString()}`,
      body: route === undefined ? bodyText(request.body) : '',
    })
    return { member, answer, isChange: changes(method!, query.get('dry_run')) }
  }

  /**
   * Asks one member, and resolves to its response.
   *
   * @throws {HttpError} the member's own error, or 503 if the member does not answer.
   */
  async askOne<T extends object>(member: Member, question?: Question): Promise<T> {
    const outcome = await this.ask(member, question)
    const { answer } = outcome
    if ('reason' in answer) throw new Answers([outcome], this.members, []).incomplete()
    if (answer.status !== 200) throw errorOf(answer)
    return JSON.parse(answer.text || '{}') as T
  }

  async askAll<T>(question?: Question, parse?: Parse): Promise<Answers<T>> {
    const outcomes = await Promise.all(this.members.all().map((one) => this.ask(one, question)))
    return this.judge(outcomes, parse)
  }

  /** @param outcomes one for each member. */
  async judge<T>(outcomes: readonly Outcome[], parse?: Parse): Promise<Answers<T>> {
    const outsiders = await this.members.outsiders(this.request.query.get('topic') || undefined)
    return new Answers(outcomes, this.members, outsiders, parse)
  }

  /** Some of the caller's parameters, as they were written. */
  given(...names: string[]): Params {
    return Object.fromEntries(names.map((name) => [name, this.request.query.get(name)]))
  }
}

function changes(method: string, dryRun: string | null | undefined): boolean {
  return method !== 'GET' && parseBoolean(dryRun ?? '') !== true
}

/** The fields by which a response says what it covers. */
export interface Marks {
  readonly scope: 'cluster' | 'node'
  readonly missing?: readonly string[]
}

/**
 * The marks of a response from this node alone.
 *
 * @param missing why the response does not hold for the other nodes.
 */
export function localMarks(missing: readonly string[]): Marks {
  if (missing.length === 0) return { scope: 'cluster' }
  return { scope: 'node', missing: missing.slice(0, MAX_REASONS) }
}

export function incomplete(missing: readonly string[]): HttpError {
  return new HttpError(503, 'INCOMPLETE', {}, missing.slice(0, MAX_REASONS).join('; '))
}

/** What the members have answered to one question, and what those answers lack. */
class Answers<T> {
  /** The successful answers. */
  readonly found: Found<T>[] = []
  readonly marks: Marks
  readonly #errors: HttpError[] = []
  #mayHaveChanged = false

  constructor(
    outcomes: readonly Outcome[],
    members: Members,
    outsiders: readonly string[],
    parse: Parse = JSON.parse,
  ) {
    const failures: string[] = []
    const gone: string[] = []
    const answered: Answer[] = []
    for (const { member, answer, isChange } of outcomes) {
      const { node } = member
      if ('reason' in answer) {
        const isInDoubt = isChange && answer.mayHaveArrived
        const reasons = answer.isGone && !isInDoubt ? gone : failures
        reasons.push(`${node} did not answer (${answer.reason})`)
        this.#mayHaveChanged ||= isInDoubt
      } else if (answer.status === 200) {
        this.found.push({ member, node, body: parse(answer.text || '{}') as T })
        answered.push(answer)
      } else {
        const error = errorOf(answer)
        this.#errors.push(error)
        if (answer.status === 404) answered.push(answer)
        else failures.push(`${node} answered ${error.message}`)
      }
    }
    const gaps =
      members.isReplicated && answered.length > 0
        ? gapsIn(answered.map((one) => one.holdings!))
        : []
    // A node that is gone does not matter once the other nodes serve every log that it had.
    const isCovered = answered.length > 0 && gaps.length === 0
    const marks = localMarks([...failures, ...(isCovered ? [] : gone), ...gaps, ...outsiders])
    this.marks = members.isReplicated ? { ...marks, scope: 'cluster' } : marks
  }

  get bodies(): T[] {
    return this.found.map(({ body }) => body)
  }

  get isComplete(): boolean {
    return this.marks.missing === undefined
  }

  /**
   * Checks that these answers are enough for a response.
   *
   * @param isEnough whether what was found is worth a response even if a part is missing.
   * @throws {HttpError} 404 only if no part is missing.
   */
  require(isEnough = false): this {
    if (this.found.length > 0 && isEnough) return this
    if (!this.isComplete) throw this.incomplete()
    if (this.found.length > 0) return this
    throw this.#notFound()
  }

  /** The error for complete answers of which none is a success. */
  #notFound(): HttpError {
    return this.#errors.toSorted(
      (a, b) => NOT_FOUND.indexOf(a.message) - NOT_FOUND.indexOf(b.message),
    )[0]!
  }

  /** @param done says what has been changed, if anything. */
  incomplete(done?: string): HttpError {
    const { missing = [] } = this.marks
    if (done === undefined && !this.#mayHaveChanged) {
      const [worst] = this.#errors
        .filter(({ status }) => status !== 404)
        .toSorted((a, b) => b.status - a.status)
      return worst ?? incomplete(missing)
    }
    const detail = `${done ?? 'the change may have been made'}, but ${missing.join('; ')}`
    return new HttpError(503, 'NOT_REPLICATED', {}, detail)
  }
}

function errorOf({ status, text }: Answer): HttpError {
  const { message, detail } = JSON.parse(text) as {
    message: ConstructorParameters<typeof HttpError>[1]
    detail?: string
  }
  return new HttpError(status, message, {}, detail)
}

/** Adds up a field. An absent field counts as 0. */
export function total<K extends string>(
  items: readonly { readonly [Key in K]?: number | null | undefined }[],
  key: K,
): number {
  return items.reduce((sum, item) => sum + (item[key] ?? 0), 0)
}
