// Every change by a user goes through here: it is executed, written to the audit log and sent to the notification
// endpoint.

import os from 'node:os'

import { type NodeResult, UpstreamError, warningMessage } from '@tsq/admin'
import { AdminError } from '@tsq/admin/api'
import type { Outcome } from '@tsq/admin/changes'
import { HttpError, type HttpRequest } from '@tsq/daemon'

import type { ActionResult } from '../api.ts'
import type { Identity } from '../auth/gatekeeper.ts'
import { type Audit, REFUSED } from './audit.ts'
import type { Notifier } from './notifier.ts'
import type { Action, Plan } from './plan.ts'

const MAX_PATH_LENGTH = 256

/** The user who performs an action, and their request. */
export interface Actor {
  readonly request: HttpRequest
  readonly identity: Identity
}

export class Actions {
  readonly #audit: Audit
  readonly #notifier: Notifier
  /** Called after every action, so that its effect is soon visible. */
  readonly #onDone: () => void
  #done = 0
  #failed = 0

  constructor(audit: Audit, notifier: Notifier, onDone: () => void) {
    this.#audit = audit
    this.#notifier = notifier
    this.#onDone = onDone
  }

  /** How many actions succeeded everywhere, and how many did not. */
  get counts(): { readonly done: number; readonly failed: number } {
    return { done: this.#done, failed: this.#failed }
  }

  /** @throws {HttpError} 404 `TOPIC_NOT_FOUND`, 502 `UPSTREAM_ERROR: …` */
  async run(actor: Actor, plan: Plan): Promise<ActionResult> {
    const { action } = plan
    try {
      const { value, warnings, outcome, fields } = await plan.apply()
      const message = warningMessage(warnings)
      this.#record(actor, action, outcome, message)
      this.#notify(actor, action)
      return { message, results: withoutRepeats(value), outcome, ...fields }
    } catch (error) {
      const failure = asHttpError(error)
      this.#record(actor, action, failureOutcome(failure), failure.message)
      if (action.notifiesOnFailure === true) this.#notify(actor, action)
      throw failure
    } finally {
      this.#onDone()
    }
  }

  /** Records a request that the user was not allowed to make. Its body has not been read. */
  refused({ request, identity }: Actor, error: HttpError): void {
    const target = request.url.split('?')[0]!.slice(0, MAX_PATH_LENGTH)
    this.#audit.add({
      time: Date.now(),
      user: identity.user,
      remote: request.peer,
      action: REFUSED,
      ok: false,
      message: `${request.raw.method} ${target}: ${error.message}`,
      detail: `${request.raw.method} ${target}`,
      outcome: failureOutcome(error),
    })
  }

  #record({ request, identity }: Actor, action: Action, outcome: Outcome, message: string): void {
    const ok = outcome.status === 'done' || outcome.status === 'unchanged'
    if (ok) this.#done += 1
    else this.#failed += 1
    const { name, topic, channel, node, detail = '' } = action
    this.#audit.add({
      time: Date.now(),
      user: identity.user,
      remote: request.peer,
      action: name,
      topic,
      ...(channel === undefined ? {} : { channel }),
      ...(node === undefined ? {} : { node }),
      ok,
      message: [detail, message].filter((text) => text !== '').join(': '),
      ...(detail !== '' && { detail }),
      outcome,
    })
  }

  #notify(actor: Actor, { name, topic, channel, node, isPrivate, notifyFirst }: Action): void {
    if (isPrivate === true) return
    if (notifyFirst !== undefined) this.#notify(actor, notifyFirst)
    const { request, identity } = actor
    const user = basicUser(request) || identity.user
    this.#notifier.send({
      action: name,
      topic,
      ...(channel === undefined ? {} : { channel }),
      ...(node === undefined ? {} : { node }),
      timestamp: Math.floor(Date.now() / 1_000),
      ...(user === '' ? {} : { user }),
      remote_ip: request.peer,
      user_agent: request.headers['user-agent'] ?? '',
      url: `${schemeOf(request)}://${request.headers.host ?? ''}${request.url}`,
      via: os.hostname(),
    })
  }
}

/** The summary is the error as the API sends it. The web UI has the sentence for its code. */
export function failureOutcome(error: Error): Outcome {
  const detail = error instanceof HttpError ? error.detail : undefined
  const summary = detail === undefined ? error.message : `${error.message}: ${detail}`
  return { status: 'failed', summary, notes: [], gaps: [] }
}

const STATUSES: Partial<Record<AdminError['code'], number>> = {
  INVALID_ARGUMENT: 400,
  SCHEDULE_CONFLICT: 409,
  TOPIC_PROTECTED: 409,
  WOULD_DISCARD: 409,
  INCOMPLETE: 502,
  UNREACHABLE: 502,
}

/** Converts an upstream failure to an HTTP error. */
export function asHttpError(error: unknown): Error {
  if (error instanceof UpstreamError) {
    return error.isNotFound
      ? new HttpError(404, 'TOPIC_NOT_FOUND')
      : new HttpError(502, `UPSTREAM_ERROR: ${error.message}`)
  }
  if (error instanceof AdminError) {
    return new HttpError(STATUSES[error.code] ?? 404, error.code, {}, error.message)
  }
  return error instanceof Error ? error : new Error(String(error))
}

/** The scheme that the client used, directly or through a proxy. */
export function schemeOf({ raw, headers }: HttpRequest): 'http' | 'https' {
  const isTls = 'encrypted' in raw.socket && raw.socket.encrypted === true
  const forwarded = headers['x-scheme'] ?? headers['x-forwarded-proto']
  return isTls || forwarded === 'https' ? 'https' : 'http'
}

function basicUser({ headers }: HttpRequest): string {
  const match = /^basic ([\w+/=]+)$/i.exec(headers.authorization ?? '')
  if (match?.[1] === undefined) return ''
  return Buffer.from(match[1], 'base64').toString().split(':')[0] ?? ''
}

/**
 * A server may take part in several steps, and a gossiping node is both nsqd and nsqlookupd. Keeps
 * each distinct failure of a server, and a plain success only if there is nothing else to report.
 */
function withoutRepeats(steps: readonly NodeResult[]): ActionResult['results'] {
  const results = steps.map(({ kind: _kind, ...result }) => result)
  const isPlain = ({ ok, count }: (typeof results)[number]): boolean => ok && count === undefined
  const detailed = new Set(results.filter((one) => !isPlain(one)).map(({ node }) => node))
  const kept = results.filter((one) => !isPlain(one) || !detailed.has(one.node))
  return [...new Map(kept.map((one) => [JSON.stringify(one), one])).values()]
}
