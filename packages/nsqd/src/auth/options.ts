import { type ConfigTable, type Option, tables, text } from '@tsq/daemon'

import { parseUsers } from './user-table.ts'

export const AUTH = 'Authorization'

/** Stands for nsqadmin's `users = ["name:role:hash"]`, because one file may configure both daemons. */
const NSQADMIN_USERS: readonly ConfigTable[] = Object.freeze([])

const userTables = tables({
  flag: 'users',
  group: AUTH,
  restricts: (written) => [written].flat().some((one) => typeof one === 'object'),
  doc: 'accounts for AUTH and HTTP, one [[users]] table each, with name, password_hash, authorizations and operate. Changes apply without a restart',
  check(users) {
    try {
      parseUsers(users)
      return undefined
    } catch (error) {
      return `is invalid: ${(error as Error).message}`
    }
  },
  caution: (users) =>
    users === NSQADMIN_USERS
      ? "is in nsqadmin's format and is ignored; nsqd takes [[users]]"
      : undefined,
})

const users: Option<readonly ConfigTable[]> = {
  ...userTables,
  fromConfig: (written) =>
    isForNsqadmin(written) ? NSQADMIN_USERS : userTables.fromConfig(written),
}

export const userOptions = {
  users,
  usersFile: text({
    flag: 'auth-users-file',
    default: '',
    restricts: (written) => typeof written === 'string' && /[/.]/.test(written),
    group: AUTH,
    doc: 'TOML file with the [[users]] tables, to keep them out of --config. Changes apply without a restart',
  }),
}

/** The values need not be valid yet. */
export function hasUsers(values: Readonly<Record<string, unknown>>): boolean {
  return (
    (Array.isArray(values['users']) && values['users'].length > 0) || values['usersFile'] !== ''
  )
}

export function requiresAuth(options: {
  readonly users: readonly ConfigTable[]
  readonly usersFile: string
  readonly authHttpAddresses: readonly string[]
}): boolean {
  return options.authHttpAddresses.length > 0 || hasUsers(options)
}

function isForNsqadmin(written: unknown): boolean {
  if (written === '') return true
  const entries = [written].flat()
  return (
    entries.length > 0 &&
    entries.every((one) => typeof one === 'string' && one.includes(':scrypt$'))
  )
}
