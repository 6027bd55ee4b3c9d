import { Pattern, PatternBudget } from '@tsq/daemon'

/** What a command or a route needs. `declare` is for settings and schedules, and the last two for pausing and discarding. */
export type Permission = 'subscribe' | 'publish' | 'declare' | 'manage' | 'manage_channel'
/** What an HTTP route can require. */
export type RoutePermission = Permission | 'operate'

/** What each word of an authorization permits. `publish` is NSQ's, and has always included managing over HTTP. */
const PERMITTED = new Map<unknown, readonly Permission[]>([
  ['subscribe_only', ['subscribe']],
  ['subscribe', ['subscribe', 'manage_channel']],
  ['publish_only', ['publish']],
  ['declare', ['publish', 'declare']],
  ['manage', ['publish', 'declare', 'manage']],
  ['publish', ['publish', 'declare', 'manage']],
])

/** For what a route requires, the words of an authorization that permit it. */
const PERMISSION_WORDS = {
  subscribe: '"subscribe_only" or "subscribe"',
  manage_channel: '"subscribe"',
  publish: '"publish_only" or "manage"',
  declare: '"manage" or "declare"',
  manage: '"manage"',
} as const

interface Authorization {
  readonly topic: Pattern
  readonly channels: readonly Pattern[]
  readonly permissions: readonly Permission[]
  /** Whether it has the word `manage`. */
  readonly namesManage: boolean
}

/** What an auth server, or a user's entry, allows the owner of a secret. */
export class Grant {
  readonly identity: string
  readonly identityUrl: string
  readonly ttlMs: number
  /** Whether it may drain, reconfigure and profile the node. An auth server says so with `"operate": true`. */
  readonly mayOperate: boolean
  /** Whether it is refused everything. A user without authorizations may still read statistics. */
  readonly isEmpty: boolean
  readonly #authorizations: readonly Authorization[]

  /** @throws {Error} if any part of the response is invalid. */
  constructor(response: string, user?: { readonly mayOperate: boolean }) {
    const fields = objectOf(JSON.parse(response), 'the response')
    const { ttl } = fields
    if (typeof ttl !== 'number' || !Number.isSafeInteger(ttl) || ttl <= 0) {
      throw new Error(`ttl is ${JSON.stringify(ttl)}, not a number of seconds`)
    }
    this.ttlMs = ttl * 1_000
    this.identity = textOf(fields['identity'] ?? '', 'identity')
    this.identityUrl = textOf(fields['identity_url'] ?? '', 'identity_url')
    const budget = new PatternBudget()
    this.#authorizations = listOf(fields['authorizations'], 'authorizations').map((entry) =>
      readAuthorization(objectOf(entry, 'an authorization'), budget),
    )
    const operate = fields['operate'] ?? false
    if (typeof operate !== 'boolean') throw new Error('operate is not true or false')
    this.mayOperate = user?.mayOperate ?? operate
    this.isEmpty = user === undefined && this.#authorizations.length === 0
  }

  get permissionCount(): number {
    return this.#authorizations.length
  }

  /** @param channel empty for publishing, but it must match even then, as in NSQ's nsqd. */
  allows(permission: Permission, topic: string, channel: string): boolean {
    return this.#authorizations.some(
      (entry) => entry.permissions.includes(permission) && covers(entry, topic, channel),
    )
  }

  /** Whether it may manage the topic by the word `manage`, and not merely as a part of `publish`. */
  namesManage(topic: string): boolean {
    return this.#authorizations.some((entry) => entry.namesManage && covers(entry, topic, ''))
  }
}

function covers(entry: Authorization, topic: string, channel: string): boolean {
  return entry.topic.matches(topic) && entry.channels.some((pattern) => pattern.matches(channel))
}

function readAuthorization(
  entry: Readonly<Record<string, unknown>>,
  budget: PatternBudget,
): Authorization {
  const compile = (expression: unknown): Pattern =>
    new Pattern(textOf(expression, 'an expression'), budget)
  const words = listOf(entry['permissions'], 'permissions')
  return {
    topic: compile(entry['topic']),
    channels: listOf(entry['channels'], 'channels').map(compile),
    permissions: words.flatMap((word) => {
      const permitted = PERMITTED.get(word)
      if (permitted !== undefined) return permitted
      const known = [...PERMITTED.keys()].join(', ')
      throw new Error(`unknown permission ${JSON.stringify(word)}; expected ${known}`)
    }),
    namesManage: words.includes('manage'),
  }
}

function objectOf(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new Error(`${what} is not an object`)
  }
  // Field names match in any case, as in Go.
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]),
  )
}

/** A list that is absent or null is empty; Go writes an empty list as null. */
function listOf(value: unknown, what: string): readonly unknown[] {
  if (value === undefined || value === null) return []
  if (!Array.isArray(value)) throw new Error(`${what} is not an array`)
  return value
}

function textOf(value: unknown, what: string): string {
  if (typeof value !== 'string') throw new Error(`${what} is not a string`)
  return value
}

export function isOnChannel(needed: RoutePermission): boolean {
  return needed === 'subscribe' || needed === 'manage_channel'
}

/** Tells a refused user what it lacks. */
export function adviceFor(needed: Permission, topic: string, channel: string): string {
  if (isOnChannel(needed) && channel === '')
    return 'name a channel, or have the permission "subscribe" for all channels'
  const target = isOnChannel(needed) ? `channel ${topic}/${channel}` : `topic ${topic}`
  return `this needs the permission ${PERMISSION_WORDS[needed]} for ${target}`
}
