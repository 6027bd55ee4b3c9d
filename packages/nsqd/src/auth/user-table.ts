// The `[[users]]` tables of the configuration. No message quotes a value that may be a misplaced password.

import {
  type ConfigTable,
  parsePasswordHash,
  type PasswordHash,
  Pattern,
  suggestion,
} from '@tsq/daemon'

import { Grant } from './grant.ts'

export interface User {
  readonly name: string
  /** As written. It changes whenever the password does. */
  readonly hashText: string
  readonly hash: PasswordHash
  readonly grant: Grant
}

/** How long connections and HTTP clients keep a grant before they see a reload. Renewing it needs no hashing. */
const TTL_SECONDS = 2
const NAME = /^[\p{L}\p{N}._@+-]{1,64}$/u
const USER_KEYS = ['name', 'password_hash', 'operate', 'authorizations']
const AUTHORIZATION_KEYS = ['topic', 'channels', 'permissions']
const HOW_TO_HASH = 'make one with "tsq hash-password"'

/** @throws {Error} that names the user and the cause. */
export function parseUsers(tables: readonly ConfigTable[]): ReadonlyMap<string, User> {
  const users = new Map<string, User>()
  for (const [i, table] of tables.entries()) {
    const { name } = table
    if (typeof name !== 'string' || !NAME.test(name))
      throw new Error(`user ${i + 1} ${nameProblem(name)}`)
    if (users.has(name)) throw new Error(`user "${name}" is defined twice`)
    try {
      users.set(name, parseUser(name, table))
    } catch (cause) {
      throw new Error(`user "${name}": ${(cause as Error).message}`, { cause })
    }
  }
  return users
}

function nameProblem(name: unknown): string {
  const rule = 'needs a name of up to 64 letters, digits and "._@+-"'
  // Such a name looks valid. It is not normalized, because a login must have the same bytes.
  return typeof name === 'string' && NAME.test(name.normalize())
    ? `${rule}; it has a combining accent, so write each accented letter as one character (NFC)`
    : rule
}

function parseUser(name: string, table: ConfigTable): User {
  const plain = ['password', 'secret'].find((key) => key in table)
  if (plain !== undefined)
    throw new Error(`write password_hash instead of ${plain}; ${HOW_TO_HASH}`)
  checkKeys(table, USER_KEYS)
  const { password_hash: hashText, operate = false, authorizations = [] } = table
  const hash = typeof hashText === 'string' ? parsePasswordHash(hashText) : undefined
  if (hash === undefined) throw new Error(`password_hash is missing or invalid; ${HOW_TO_HASH}`)
  if (typeof operate !== 'boolean') throw new Error('operate must be true or false')
  if (!Array.isArray(authorizations)) throw new Error('authorizations must be a list of tables')
  const response = {
    ttl: TTL_SECONDS,
    identity: name,
    authorizations: authorizations.map(completed),
  }
  const grant = new Grant(JSON.stringify(response), { mayOperate: operate })
  return { name, hashText: hashText as string, hash, grant }
}

/** Refuses entries that an auth server could send but that would permit nothing. */
function completed(entry: unknown): object {
  if (typeof entry !== 'object' || entry === null)
    throw new Error('authorizations must be a list of tables')
  checkKeys(entry, AUTHORIZATION_KEYS)
  const { topic, permissions, channels: given } = entry as ConfigTable
  if (typeof topic !== 'string' || topic === '' || topic === '*')
    throw new Error('an authorization needs a topic, as a regular expression; ".*" matches all')
  if (!isTextList(permissions))
    throw new Error(`topic "${topic}" needs permissions, such as ["publish_only"] or ["subscribe"]`)
  if (permissions.includes('operate'))
    throw new Error('operate does not depend on a topic; write operate = true beside the name')
  const consumes = permissions.includes('subscribe') || permissions.includes('subscribe_only')
  const channels = given ?? (consumes ? undefined : ['.*'])
  if (!isTextList(channels) || channels.includes('*'))
    throw new Error(`topic "${topic}" needs channels, as regular expressions; [".*"] matches all`)
  const onTopic = permissions.find((word) =>
    ['publish', 'publish_only', 'declare', 'manage'].includes(word),
  )
  if (onTopic !== undefined && !channels.some((one) => new Pattern(one).matches(''))) {
    throw new Error(
      `topic "${topic}" limits channels, which rules out ${onTopic}; give ${onTopic} an authorization of its own`,
    )
  }
  return { topic, permissions, channels }
}

function checkKeys(table: object, known: readonly string[]): void {
  const unknown = Object.keys(table).find((key) => !known.includes(key))
  if (unknown === undefined) return
  const hint =
    suggestion(unknown, known) ||
    `; expected ${known.join(', ')}. Options of nsqd belong above the first [[users]] line`
  throw new Error(`unknown key ${unknown}${hint}`)
}

function isTextList(value: unknown): value is string[] {
  return Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string')
}
