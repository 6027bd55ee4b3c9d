// `--credentials`: the Basic logins and the tokens of test users, for masked headers.

import { CappedMap } from '@tsq/daemon'

import { fieldsOf } from '../../fields/editor.ts'
import { isPasswordName, isSecretName } from '../../fields/names.ts'
import { detached } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Exchange, type Header, type HttpRequest, pathOf } from '../../http/exchange.ts'
import { basicUserOf } from '../../http/fingerprints.ts'

export type Account = ReadonlyMap<string, string>

const MAX_TOKENS = 10_000
const MAX_LINES = 20
/** A request for the user's own profile. */
const OWN_PROFILE = /\/(?:user|me|whoami|self|profile|account|userinfo)\/?$/
/** Where the response to a write names who made it. */
const CREATOR = /^(?:user|author|creator|created_?by|owner|sender)$/i

/** A masked header that holds a credential. */
interface Login {
  readonly header: string
  /** With its space, such as `Bearer `. */
  readonly scheme: string
  readonly fingerprint: string | undefined
}

export class SuppliedLogins {
  isUsed = false
  readonly #accounts: readonly Account[]
  /** By the fingerprint of a token. */
  readonly #owners = new CappedMap<string, Account>(MAX_TOKENS)
  /** Fingerprints that a recorded response has given, which `--correlate` follows. */
  readonly #issued = new CappedMap<string, true>(MAX_TOKENS)
  readonly #unknown = new Map<string, string>()

  constructor(accounts: readonly Account[]) {
    this.#accounts = accounts
  }

  /** The Basic logins as they are sent. */
  get encoded(): string[] {
    return this.#accounts.flatMap((account) =>
      namesOf(account).flatMap((name) => basicOf(account, name) ?? []),
    )
  }

  /** One sentence for each credential that no account stands for. */
  get lines(): string[] {
    return [...this.#unknown.values()]
  }

  /** Finds whose token a request has, by the user that its recorded response names. */
  learn({ request, response }: Exchange): void {
    if (this.#accounts.length === 0 || response === undefined) return
    const own = loginsOf(request).flatMap(({ fingerprint }) => fingerprint ?? [])
    for (const [, hash] of response.fingerprints ?? [])
      if (!own.includes(hash)) this.#issued.set(hash, true)
    const isProfile = response.status === 200 && OWN_PROFILE.test(pathOf(request))
    if (own.length === 0 || !(isProfile || response.status === 201)) return
    const values = fieldsOf(response)
      .filter(({ kind, path }) => {
        if (kind !== 'json' || path.length > 2) return false
        return isProfile ? typeof path[0] === 'string' : CREATOR.test(String(path[0]))
      })
      .map(({ value }) => value)
    const named = this.#accounts.filter((one) => namesOf(one).some((name) => values.includes(name)))
    if (named.length !== 1) return
    for (const fingerprint of own)
      if (isProfile || this.#owners.get(fingerprint) === undefined)
        this.#owners.set(fingerprint, named[0]!)
  }

  supplies({ request }: Exchange): boolean {
    if (this.#accounts.length === 0) return false
    return loginsOf(request).some((login) => this.#valueOf(login, request) !== undefined)
  }

  /**
   * A credential that the recorded server refused stays masked.
   *
   * @param request that of the exchange, if values in it have been replaced
   */
  apply(exchange: Exchange, request: HttpRequest): HttpRequest {
    if (this.#accounts.length === 0 || exchange.response?.status === 401) return request
    const logins = loginsOf(request)
    if (logins.length === 0) return request
    const headers = request.headers.map(([name, given]): Header => {
      const login = logins.find(({ header }) => header === name.toLowerCase())
      if (login === undefined || given !== MASK) return [name, given]
      const value = this.#valueOf(login, request)
      if (value === undefined) this.#noteUnknown(login, exchange.request)
      else this.isUsed = true
      return [name, value === undefined ? given : Buffer.from(value).toString('latin1')]
    })
    return { ...request, headers }
  }

  #valueOf(login: Login, request: HttpRequest): string | undefined {
    const { header, fingerprint } = login
    const user = header === 'authorization' ? basicUserOf(request) : undefined
    if (user !== undefined) {
      const account = this.#accounts.find((one) => namesOf(one).includes(user))
      const basic = account && basicOf(account, user)
      return basic === undefined ? account && tokenOf(account, login) : `Basic ${basic}`
    }
    const chosen =
      fingerprint === undefined
        ? undefined
        : (this.#accounts.find((one) => one.get('fingerprint') === fingerprint) ??
          this.#owners.get(fingerprint))
    if (chosen !== undefined) return tokenOf(chosen, login)
    const able = this.#accounts.filter((one) => !one.has('fingerprint') && tokenOf(one, login))
    return able.length === 1 ? tokenOf(able[0]!, login) : undefined
  }

  #noteUnknown({ header, fingerprint }: Login, request: HttpRequest): void {
    if (this.#unknown.size >= MAX_LINES || this.#issued.get(fingerprint ?? '')) return
    const user = header === 'authorization' ? basicUserOf(request) : undefined
    const key = detached(user ?? fingerprint ?? header)
    if (this.#unknown.has(key)) return
    const first = `${request.method} ${pathOf(request).slice(0, 100)}`
    const field = header === 'authorization' ? 'token' : header
    const line =
      user !== undefined
        ? `the Basic login of ${user}`
        : fingerprint !== undefined
          ? `the ${header} of ${first}; give its user "${field}" and "fingerprint": "${fingerprint}"`
          : `the ${header} of ${first}, whose user is not recorded; give one account "${header}"`
    this.#unknown.set(key, detached(`--credentials has no account for ${line}`))
  }
}

const isLogin = (name: string): boolean => isSecretName(name) && !/^proxy-|[cx]srf/.test(name)

function loginsOf({ masked, fingerprints = [] }: HttpRequest): Login[] {
  return masked.filter(isLogin).map((header) => {
    const [place = '', fingerprint] =
      fingerprints.find(([one]) => `${one} `.startsWith(`header ${header} `)) ?? []
    const scheme = place.split(' ')[2]
    return { header, scheme: scheme === undefined ? '' : `${scheme} `, fingerprint }
  })
}

/** The whole value of the header, from a key with its name or from `token`. */
function tokenOf(account: Account, { header, scheme, fingerprint }: Login): string | undefined {
  const whole = [...account].find(([name]) => name.toLowerCase() === header)?.[1]
  const token = header === 'authorization' ? account.get('token') : undefined
  if (whole !== undefined || token === undefined) return whole
  return token.includes(' ') ? token : `${fingerprint === undefined ? 'Bearer ' : scheme}${token}`
}

export function namesOf(account: Account): string[] {
  return [...account].flatMap(([name, value]) =>
    isSecretName(name) || name === 'fingerprint' ? [] : [value],
  )
}

/** An account may also have a PIN or an old password, and the order of its keys means nothing. */
export function passwordOf(account: Account): string | undefined {
  const secrets = [...account].filter(([name]) => isPasswordName(name))
  const named = (pattern: RegExp) => secrets.find(([name]) => pattern.test(name))
  return (named(/^password$/i) ?? named(/pass|pw/i) ?? secrets[0])?.[1]
}

function basicOf(account: Account, user: string): string | undefined {
  const password = passwordOf(account)
  return password && Buffer.from(`${user}:${password}`).toString('base64')
}
