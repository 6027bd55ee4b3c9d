import { createHash } from 'node:crypto'

import type { ConfigTable } from '@tsq/daemon'
import { parseTopicName } from '@tsq/protocol'

import type { Activity } from './activity/activity.ts'
import { parseTemplate, type Template } from './aggregate/template.ts'
import { variableProblem } from './aggregate/variables.ts'
import { type FeedId, parseFeedId, slugOf, userOf } from './feed-id.ts'
import {
  type FeedAction,
  parsePermissions,
  type PermissionMode,
  type Permissions,
  permissionsOf,
} from './permissions.ts'
import { parseRankings, type Ranking } from './rank/ranking.ts'

const TYPES = ['flat', 'aggregated', 'notification'] as const
export type GroupType = (typeof TYPES)[number]

/** The configuration of a feed group: all feeds with the same slug. */
export interface Group {
  readonly type: GroupType
  /** Computes the aggregation key. Flat feeds do not use it. */
  readonly template: Template
  /** By name. */
  readonly rankings: ReadonlyMap<string, Ranking>
  /** The topic that receives update events for its feeds. */
  readonly updates?: string | undefined
  /** Overrides of the default permissions. */
  readonly permissions: Partial<Permissions>
}

const KEYS = ['name', 'type', 'aggregation', 'ranking', 'updates', 'permissions']
export const DEFAULT_AGGREGATION = '{{ verb }}_{{ time.strftime("%Y-%m-%d") }}'
const FLAT: Group = {
  type: 'flat',
  template: parseTemplate(''),
  rankings: new Map(),
  permissions: {},
}
/** Longer aggregation keys are replaced by their hash. */
const MAX_KEY_BYTES = 255

/** The configured feed groups. All others are flat. */
export class Groups {
  readonly mode: PermissionMode
  readonly #groups: ReadonlyMap<string, Group>

  /** @throws {Error} for an invalid configuration */
  constructor(tables: readonly ConfigTable[] = [], mode: PermissionMode = 'strict') {
    this.mode = mode
    this.#groups = new Map(tables.map((table) => parseGroup(withNumbers(table) as ConfigTable)))
    const names = tables.map(({ name }) => String(name))
    const repeated = names.find((name, at) => names.indexOf(name) < at)
    if (repeated !== undefined)
      throw new Error(`must have different names: ${repeated} is repeated`)
  }

  of(feed: FeedId): Group {
    return this.#groups.get(slugOf(feed)) ?? FLAT
  }

  /** Whether a user's token may do this with the feed. */
  allows(user: string, action: FeedAction, feed: FeedId): boolean {
    const { type, permissions } = this.of(feed)
    const all = permissionsOf(this.mode, slugOf(feed), type === 'notification', permissions)
    return all[action] === 'anyone' || (all[action] === 'owner' && userOf(feed) === user)
  }

  /** The ranking methods by group, for the groups that have any. */
  get rankings(): ReadonlyMap<string, ReadonlyMap<string, Ranking>> {
    const ranked = [...this.#groups].filter(([, { rankings }]) => rankings.size > 0)
    return new Map(ranked.map(([name, { rankings }]) => [name, rankings]))
  }

  /** The update topics of all groups. */
  get updates(): string[] {
    return [...this.#groups.values()].flatMap(({ updates }) => updates ?? [])
  }

  /** One for each aggregation variable without a value, since it merges activities that should stay apart. */
  get warnings(): string[] {
    const warnings = [...this.#groups].flatMap(([name, { template }]) =>
      template.variables.flatMap((path) => {
        const problem = variableProblem(path)
        return problem === undefined
          ? []
          : `group ${name}: aggregation: ${path.join('.')} ${problem}`
      }),
    )
    return [...new Set(warnings)]
  }

  /** Whether any group is of type aggregated or notification. */
  get hasAggregated(): boolean {
    return this.#groups.values().some(({ type }) => type !== 'flat')
  }
}

/** The TOML parser returns integers as bigint, and the option converts only those at the top level. */
function withNumbers(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value)
  if (Array.isArray(value)) return value.map(withNumbers)
  if (value instanceof Date) return value.toISOString()
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, withNumbers(inner)]))
}

function parseGroup(table: ConfigTable): [string, Group] {
  const { name, type = 'flat', aggregation = DEFAULT_AGGREGATION, ranking = {}, updates } = table
  if (name === undefined) throw new Error('must each have a name')
  if (typeof name !== 'string' || parseFeedId(`${name}:x`) === undefined) {
    throw new Error(
      `invalid group name ${JSON.stringify(name)}: expected ASCII letters, digits and "_"`,
    )
  }
  const unknown = Object.keys(table).find((key) => !KEYS.includes(key))
  if (unknown !== undefined) {
    throw new Error(`group ${name}: unknown key ${unknown}; expected one of ${KEYS.join(', ')}`)
  }
  if (!TYPES.includes(type as GroupType)) {
    throw new Error(`group ${name}: type must be one of ${TYPES.join(', ')}`)
  }
  if (typeof aggregation !== 'string')
    throw new Error(`group ${name}: aggregation must be a string`)
  if (type !== 'flat' && 'ranking' in table) {
    throw new Error(`group ${name}: only flat feeds can be ranked`)
  }
  if (updates !== undefined && !isTopic(updates)) {
    throw new Error(`group ${name}: updates must be a valid topic name`)
  }
  const rankings = inGroup(name, () => parseRankings(ranking))
  const permissions = inGroup(name, () => parsePermissions(table['permissions'] ?? {}))
  try {
    const template = parseTemplate(aggregation)
    return [name, { type: type as GroupType, template, rankings, updates, permissions }]
  } catch (error) {
    throw new Error(`group ${name}: aggregation: ${(error as Error).message}`, { cause: error })
  }
}

function isTopic(given: unknown): given is string {
  return typeof given === 'string' && parseTopicName(given) !== undefined
}

function inGroup<Result>(group: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (error) {
    throw new Error(`group ${group}: ${(error as Error).message}`, { cause: error })
  }
}

/** The aggregation key of an activity in a feed of this group. */
export function keyIn(group: Group, activity: Activity, feed: FeedId): string {
  const key = group.template.render(activity, feed)
  if (Buffer.byteLength(key) <= MAX_KEY_BYTES) return key
  return createHash('sha256').update(key).digest('hex')
}
