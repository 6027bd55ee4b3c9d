// What the recording says about the credentials of one request: that they were refused, or are older than it.

import type { Field } from '../../fields/field.ts'
import { isPassword, isSecret } from '../../fields/names.ts'
import type { RecentMap } from '../../fields/recent-map.ts'
import { MASK, REFUSED } from '../../fields/redaction.ts'
import type { Plan } from '../http/planner.ts'
import type { Binding, EarlierSession } from './binding.ts'

const SESSION_COOKIE = /sess|sid\b|auth|token|jwt|logged|login|identity|remember|aspnet/i
/** Secrets that protect a form or a link, or mark a position, and do not identify a user. */
const NO_LOGIN = /[cx]srf|nonce|authenticity|forgery|verification|signature|page|^_token$/i
const LOGOUT = /(?:log|sign)[-_]?(?:out|off)|revoke|^DELETE .*(?:session|token|key)/i

export interface Credential {
  readonly field: Field
  readonly label: string
  /** From the responses that gave it. */
  readonly bindings: readonly Binding[]
}

export class Credentials {
  /** Set once the request is prepared, if it belongs to a session that began before the recording. */
  earlier: EarlierSession | undefined
  /**
   * Set if the recording has given the request none of its cookies and tokens, or not the cookie that logins set. Renewals do
   * not count. Unlike `earlier`, this needs no list of names, but it is also true of an anonymous visitor with an old cookie.
   */
  readonly inherited: EarlierSession | undefined
  /** Whether the request lacks a credential of the target because the recorded server refused its counterpart. */
  isWithheld = false
  /** Whether the response has a cookie under a name that is only similar to the recorded one. */
  hasRenamedCookie = false
  readonly #logins: readonly Credential[]
  readonly #refused: ReadonlyMap<string, Credential>

  /**
   * Call it in recorded order.
   *
   * @param secrets the cookies and secrets of the request, without those that the user supplies
   * @param issued the bindings that its response gives
   * @param hasBaseline whether the unchanged version gets the request too
   * @param setByLogins the labels of the values that logins have given so far. A login adds its own.
   */
  constructor(
    { exchange, isWriting }: Plan,
    secrets: readonly Credential[],
    issued: readonly Binding[],
    hasBaseline: boolean,
    setByLogins: RecentMap<true>,
  ) {
    const { request, response } = exchange
    const all = secrets.filter(({ field }) => !NO_LOGIN.test(field.name) && !isPassword(field))
    // With a password, that is what the server has judged.
    const hasPassword = secrets.some(({ field }) => isPassword(field))
    const judged = all.filter(({ field }) => !hasPassword || field.kind !== 'cookie')
    this.#logins = judged.filter(
      ({ field }) => field.kind !== 'cookie' || SESSION_COOKIE.test(field.name),
    )
    this.inherited = followInherited(all, issued, hasPassword, setByLogins)
    // The target must refuse a revoked one by itself, and the comparison checks that it does.
    // One that was replaced along with it may only have expired. A read can try it, since a baseline shows which.
    const isTried = ({ isRevoked, grant }: Binding): boolean =>
      isRevoked || (hasBaseline && !isWriting && grant?.isEnded === true)
    const refused =
      response?.status === 401 ? judged.filter(({ bindings }) => !bindings.some(isTried)) : []
    this.#refused = new Map(refused.map((one) => [one.field.place, one]))
    if (response === undefined || response.status >= 400) return
    const isLogout = all.length > 0 && LOGOUT.test(`${request.method} ${request.target}`)
    for (const { field, bindings } of all) {
      const isExchanged = isWriting && (field.kind === 'json' || field.kind === 'form')
      for (const binding of bindings) {
        binding.isRevoked ||=
          isLogout || (isExchanged && issued.some(({ label }) => label === binding.label))
        if (binding.isRevoked && binding.grant !== undefined) binding.grant.isEnded = true
      }
    }
    if (!isWriting) return
    const grant = { isEnded: false }
    for (const binding of issued) binding.grant = grant
  }

  /** Call it once the responses that the request depends on have arrived. */
  findEarlierSession(carried: Iterable<Binding | undefined>): void {
    const known = this.#logins.flatMap(({ bindings }) => bindings)
    this.earlier = known.find(({ earlier }) => earlier !== undefined)?.earlier
    // Such as the id of a row that such a session could not create.
    for (const one of carried) if (one?.current === undefined) this.earlier ??= one?.earlier
    const [first] = this.#logins
    if (first !== undefined && known.length === 0)
      this.earlier ??= { label: first.label, isMasked: first.field.value === MASK }
  }

  /** Returns what to send for a credential that the recorded server refused, and undefined for any other field. */
  refusedValueOf({ place, value }: Field): string | undefined {
    const bindings = this.#refused.get(place)?.bindings
    if (bindings === undefined || (bindings.length === 0 && value !== MASK)) return undefined
    this.isWithheld = true
    // The recorded value may be valid on the target too.
    return REFUSED
  }
}

/** Returns the session if it is older than the recording, and marks the cookies that renew it. */
function followInherited(
  all: readonly Credential[],
  issued: readonly Binding[],
  isLogin: boolean,
  setByLogins: RecentMap<true>,
): EarlierSession | undefined {
  if (isLogin) {
    for (const binding of all.flatMap(({ bindings }) => bindings)) binding.isInherited = false
    for (const { label } of issued) setByLogins.set(label, true)
    return undefined
  }
  const old = all.filter(({ bindings }) => bindings.every(({ isInherited }) => isInherited))
  const cookies = old.filter(({ field }) => field.kind === 'cookie')
  // A cookie such as `lang=en` seems to be given by the recording as soon as any other visitor gets it.
  const session =
    old.length === all.length ? cookies[0] : cookies.find(({ label }) => setByLogins.get(label))
  if (session === undefined) return undefined
  for (const binding of issued)
    binding.isInherited = cookies.some(({ label }) => label === binding.label)
  return { label: session.label, isMasked: session.field.value === MASK }
}

export function isCredential(field: Field): boolean {
  if (field.kind === 'cookie' || (field.kind === 'header' && field.name === 'cookie')) return true
  return isSecret(field) && !field.place.startsWith('header referer')
}

/** Whether the target has turned down, or sent to a login, a request that the recorded server did not. */
export function isRefusal(status: number | undefined, { exchange: { response } }: Plan): boolean {
  return (
    response !== undefined &&
    status !== response.status &&
    /^(?:30[237]|40[013]|419)$/.test(String(status))
  )
}

/** Such as `session_a1f3` and `session_07bc`, where the end is a hash of the site's address. */
export function isRenamed(name: string, other: string): boolean {
  return name !== other && stemOf(name) === stemOf(other)
}

function stemOf(cookie: string): string {
  return cookie.replace(/[\da-f]{6,}|(?<=[_.-])[^_]*[\d.][^_]*$/gi, '')
}
