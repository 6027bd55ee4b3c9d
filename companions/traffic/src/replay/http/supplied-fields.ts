// `--set-field` and `--credentials`: values that the user supplies for the fields of requests.

import { readTextFile } from '@tsq/daemon'
import { isJsonObject, isLosslessNumber, parseJson } from '@tsq/daemon/json'

import { editMessage, fieldsOf } from '../../fields/editor.ts'
import type { Field } from '../../fields/field.ts'
import { isPassword, isSecret, isSecretName } from '../../fields/names.ts'
import { covers, nameOf, parseRules, type PathRule } from '../../fields/paths.ts'
import { MASK, REFUSED } from '../../fields/redaction.ts'
import { isXml, readXml } from '../../fields/xml.ts'
import { type Exchange, headerOf, type HttpRequest, MASKED_BODY } from '../../http/exchange.ts'
import { isFailedLogin } from './failed-login.ts'
import { isRefusedWrite } from './rewriter.ts'
import { SignUps } from './sign-ups.ts'
import { type Account, SuppliedLogins } from './supplied-logins.ts'

/** Shorter secrets would be found in any text. */
const MIN_SECRET_CHARS = 4

interface Setting extends PathRule {
  readonly value: string
  /** Whether it is one name, which also matches at any depth of JSON. `$.password` does not. */
  readonly isName: boolean
  isUsed: boolean
}

/** @throws {Error} if it is invalid */
export function parseSetting(given: string): Setting[] {
  const [, path = '', value = ''] = /^([^=]+)=(.*)$/s.exec(given) ?? []
  const rules = parseRules(path)
  if (rules === undefined) throw new Error('must have the form path=value, such as password=test')
  return rules.map((rule) => {
    const isName = rule.text.split(' ').at(-1) === rule.pattern[0]
    return { ...rule, value, isName, isUsed: false }
  })
}

export class SuppliedFields {
  readonly logins: SuppliedLogins
  readonly #settings: readonly Setting[]
  readonly #accounts: readonly Account[]
  readonly #signUps: SignUps
  #hasUsedAccounts = false

  /** @throws {Error} if the file of accounts cannot be read */
  constructor(settings: readonly string[], file: string) {
    this.#settings = settings.flatMap(parseSetting)
    this.#accounts = file === '' ? [] : readAccounts(file)
    this.logins = new SuppliedLogins(this.#accounts)
    this.#signUps = new SignUps(this.#accounts)
  }

  get isEmpty(): boolean {
    return this.#settings.length + this.#accounts.length === 0
  }

  get secrets(): string[] {
    const named = this.#settings.map(
      ({ pattern, value }) => [String(pattern.at(-1)), value] as const,
    )
    const logins = [...this.logins.encoded, this.#signUps.generatedPassword].map(
      (value) => ['password', value] as const,
    )
    return [...named, ...logins, ...this.#accounts.flatMap((account) => [...account])].flatMap(
      ([name, value]) => (isSecretName(name) && value.length >= MIN_SECRET_CHARS ? [value] : []),
    )
  }

  get unused(): string[] {
    const isIdle = this.#accounts.length > 0 && !this.#hasUsedAccounts && !this.logins.isUsed
    return [
      ...this.#settings.flatMap(({ text, isUsed }) =>
        isUsed ? [] : [`--set-field matched no field: ${text}`],
      ),
      ...(isIdle ? ['--credentials filled no masked field'] : []),
      ...this.logins.lines,
      ...(this.#signUps.hasGenerated
        ? ['users who signed up got a random password, since none was supplied']
        : []),
    ]
  }

  supplies(field: Field, route: string): boolean {
    if (!isParameter(field)) return false
    if (this.#settingFor(field, route) !== undefined) return true
    return field.value === MASK && this.#accounts.some((one) => valueIn(one, field) !== undefined)
  }

  /**
   * A credential that the recorded server refused does not become valid.
   *
   * @param request that of the exchange, if values in it have been replaced. The recorded one chooses the account
   */
  apply(exchange: Exchange, route: string, request = exchange.request): HttpRequest {
    const wasRefused = refusedIn(exchange)
    let accounts: readonly Account[] | undefined
    const supplied = (field: Field): string | undefined => {
      if (!isParameter(field)) return undefined
      if (wasRefused?.(field) === true && this.supplies(field, route)) return REFUSED
      const setting = this.#settingFor(field, route)
      if (field.value === MASK) {
        accounts ??= this.#accountsOf(exchange.request)
        const value = accounts
          .map((account) => valueIn(account, field))
          .find((one) => one !== undefined)
        this.#hasUsedAccounts ||= value !== undefined
        if (value !== undefined) return value
      }
      if (setting !== undefined) setting.isUsed = true
      return setting?.value
    }
    const fields = request.masked.includes(MASKED_BODY)
      ? fieldsOf(exchange.request).filter(isParameter)
      : []
    const passwords = this.#signUps.passwordsFor(exchange, fields, supplied)
    return editMessage(this.logins.apply(exchange, request), (field) => {
      const isChosen = this.#settings.some(
        (one) => one.route === route && (isAt(one, field, route) || hasNameOf(one, field, route)),
      )
      if (isChosen || field.value !== MASK) return supplied(field)
      return passwords.get(field.place) ?? supplied(field)
    })
  }

  /** A setting that spells out the field's path wins over one with its name alone. */
  #settingFor(field: Field, route: string): Setting | undefined {
    return (
      this.#settings.findLast((one) => isAt(one, field, route)) ??
      this.#settings.findLast((one) => hasNameOf(one, field, route))
    )
  }

  /** Those that agree with the request's unmasked fields, such as its user name. The best match is first. */
  #accountsOf(request: HttpRequest): Account[] {
    const fields = [...fieldsOf(request).filter(isParameter), ...xmlValuesOf(request)].filter(
      ({ value }) => value !== MASK,
    )
    const scored = this.#accounts.flatMap((account) => {
      const shared = fields.filter((field) => valueIn(account, field) !== undefined)
      if (shared.some((field) => valueIn(account, field) !== field.value)) return []
      // One user's password must not go into a request that names nobody.
      const isPersonal = account.keys().some((name) => !isSecretName(name))
      if (isPersonal && shared.length === 0 && this.#accounts.length > 1) return []
      return [{ account, score: shared.length }]
    })
    return scored.toSorted((one, other) => other.score - one.score).map(({ account }) => account)
  }
}

function refusedIn(exchange: Exchange): ((field: Field) => boolean) | undefined {
  if (isRefusedWrite(exchange)) return isSecret
  return isFailedLogin(exchange) ? isPassword : undefined
}

/** Whether a flag can supply it. */
export function isParameter({ kind, value }: Field): boolean {
  if (kind === 'xml') return value === MASK
  return kind === 'json' || kind === 'form' || kind === 'query'
}

function isAt({ text, route: only, pattern }: Setting, field: Field, route: string): boolean {
  const { kind, name, path } = field
  if ((only ?? route) !== route) return false
  if (kind !== 'json' && (text === name || text === nameOf(path))) return true
  return covers(pattern, path, true)
}

function hasNameOf(
  { isName, route: only, pattern }: Setting,
  field: Field,
  route: string,
): boolean {
  const { type, name, path } = field
  if (!isName || type === 'other' || (only ?? route) !== route) return false
  return pattern[0] === name || pattern[0] === nameOf(path)
}

type NamedValue = Pick<Field, 'name' | 'path' | 'value'>

/** A user's name in XML is not a field, since it is no secret. */
function xmlValuesOf({ headers, body }: HttpRequest): NamedValue[] {
  const text = body.toString()
  const xml = isXml(text, headerOf(headers, 'content-type') ?? '') ? readXml(text) : undefined
  return (xml?.values ?? []).map(({ path, value }) => ({ name: nameOf(path), path, value }))
}

function valueIn(account: Account, { name, path }: NamedValue): string | undefined {
  return account.get(name) ?? account.get(nameOf(path))
}

const parse = (parts: readonly string[]): unknown[] | undefined => {
  try {
    return parts.filter((part) => part.trim() !== '').flatMap(parseJson)
  } catch {
    return undefined
  }
}

/** A JSON array of objects, one object, or an object on each line. No error quotes the file. */
function readAccounts(file: string): Account[] {
  const fail = (reason: string): never => {
    throw new Error(`--credentials: ${file}: ${reason}`)
  }
  let text = ''
  try {
    text = readTextFile(file)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    fail(code === 'ENOENT' ? 'no such file' : message)
  }
  const list = parse([text]) ?? parse(text.split('\n')) ?? []
  if (list.length === 0) fail('must be JSON such as [{"username": "anna", "password": "test"}]')
  return list.map((account, i) => {
    const entries = isJsonObject(account) ? Object.entries(account) : []
    if (entries.length === 0 || !entries.every(([, value]) => isScalar(value)))
      fail(`account ${i + 1} must be an object of strings`)
    return new Map(entries.map(([name, value]) => [name, String(value)]))
  })
}

function isScalar(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'number' || isLosslessNumber(value)
}
