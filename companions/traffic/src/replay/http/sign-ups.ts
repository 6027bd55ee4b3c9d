// Passwords that no flag supplies: a confirmation, and that of a user who signs up during the recording.

import { randomBytes } from 'node:crypto'

import type { Field } from '../../fields/field.ts'
import { snakeCase } from '../../fields/names.ts'
import { RecentMap } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Exchange, isWriting, pathOf } from '../../http/exchange.ts'
import { isLoginPath, isRejectedForm } from './failed-login.ts'
import { type Account, namesOf, passwordOf } from './supplied-logins.ts'

const USERS_BYTES = 4 << 20
const SIGN_UP = /sign[-_]?up|regist|\/(?:join|users?|accounts?)(?:\.\w+)?\/?$/i
/** These match the words of a field's whole path. A PIN or a card number has a format, so it is not generated. */
const PASSWORD = /(?:pass(?:word|wd|phrase)|(?:^|_)(?:pass|pwd|pw))(?:_?1|_first|_new|_old)?$/
const CONFIRMATION =
  /(?:pass[a-z]*|pwd?)_?(?:2|second|again|repeat|confirm[a-z]*)$|(?:^|_)(?:confirm(?:ation)?|repeat|retype|verify|re)(?:_?(?:new_?)?(?:pass[a-z]*|pwd?))?$/
const NEW = /(?:^|_)new/
const CURRENT = /(?:^|_)(?:old|current|admin)/
const USER = /(?:^|_)(?:user(?:name)?|name|e?mail(?:_address)?|login|identity|identifier|phone)$/

export class SignUps {
  /** Random, so that a replay leaves no account with a known password. The prefix satisfies the usual rules. */
  readonly generatedPassword = `Zq7!${randomBytes(6).toString('hex')}`
  hasGenerated = false
  readonly #accounts: readonly Account[]
  /** By each name of a new user, in lower case. */
  readonly #passwords = new RecentMap<string>(USERS_BYTES)

  constructor(accounts: readonly Account[]) {
    this.#accounts = accounts
  }

  /**
   * Returns passwords by place. A form that was rejected in the recording gets none, since its passwords may have been the reason.
   *
   * @param fields the parameters of the recorded request
   * @param supplied returns the value that a flag gives a field
   */
  passwordsFor(
    exchange: Exchange,
    fields: readonly Field[],
    supplied: (field: Field) => string | undefined,
  ): Map<string, string> {
    const masked = fields.filter(({ value }) => value === MASK)
    const confirmations = masked.filter(named(CONFIRMATION))
    const passwords = masked.filter(named(PASSWORD)).filter((one) => !confirmations.includes(one))
    const main =
      passwords.find(named(NEW)) ?? passwords.find((one) => !named(CURRENT)(one)) ?? passwords[0]
    const values = new Map<string, string>()
    if (main === undefined || isRejectedForm(exchange)) return values
    const users = fields
      .filter(named(USER))
      .flatMap(({ value }) => (value === MASK ? [] : [value.toLowerCase()]))
    const account = this.#accounts.find((one) =>
      namesOf(one).some((name) => users.includes(name.toLowerCase())),
    )
    const known = users.map((user) => this.#passwords.get(user)).find(Boolean)
    // A request that names nobody, such as a change of password, may be a new user's.
    const fallback = users.length === 0 && this.hasGenerated ? this.generatedPassword : known
    let password = supplied(main)
    if (passwords.length === 1 && users.length > 0 && isSignUp(exchange, confirmations)) {
      password ??= (account && passwordOf(account)) ?? known ?? this.generatedPassword
      this.hasGenerated ||= password === this.generatedPassword
      for (const user of users) this.#passwords.set(user, password)
    } else if (account === undefined && passwords.length + confirmations.length === 1) {
      // A new user's login needs the password of the sign-up, and not a default for all users.
      password = known ?? password
    }
    password ??= fallback
    for (const field of [...passwords, ...confirmations]) {
      const otherwise = confirmations.includes(field) ? password : fallback
      const value = field === main ? password : (supplied(field) ?? otherwise)
      if (value !== undefined) values.set(field.place, value)
    }
    return values
  }
}

function named(pattern: RegExp): (field: Field) => boolean {
  return ({ name, path }) =>
    pattern.test(snakeCase(path.join('_'))) || pattern.test(snakeCase(name))
}

function isSignUp({ request, response }: Exchange, confirmations: readonly Field[]): boolean {
  const path = pathOf(request)
  if (!isWriting(request.method) || isLoginPath(path)) return false
  return confirmations.length > 0 || response?.status === 201 || SIGN_UP.test(path)
}
