// The topology file: reads it, and checks everything that can be checked without a server.

import {
  adviceOnName,
  checkFilterable,
  checkSettings,
  parsePosition,
  SETTINGS,
  SettingsError,
  warningsOf,
} from '@tsq/broker'
import { nearest, parseToml, readTextFile, tables } from '@tsq/daemon'
import { asError, isEphemeralName, isObject, isValidName, typographyHint } from '@tsq/protocol'

import { parseSchedule, type ScheduleFields } from './schedules.ts'

/** Values by setting name, in the canonical form in which nsqd reports them. */
export type Settings = Readonly<Record<string, string>>

export interface WantedChannel {
  readonly name: string
  readonly settings: Settings
  /** Where it starts if it is new. */
  readonly from: string | undefined
}

export interface WantedTopic {
  readonly name: string
  readonly settings: Settings
  readonly channels: readonly WantedChannel[]
}

export interface Topology {
  readonly topics: readonly WantedTopic[]
  readonly schedules: ReadonlyMap<string, ScheduleFields>
  /** Whether an operator's settings that the file lacks are removed from its topics and channels. */
  readonly resets?: boolean
  /** About valid values that may be mistakes. */
  readonly warnings: readonly string[]
}

type Table = Readonly<Record<string, unknown>>
type Path = readonly string[]

/** The start of a `from` that names another channel. */
export const COPY_OF = 'channel:'
/** An error lists this many problems, each in up to `MAX_PROBLEM_LENGTH` characters. */
const MAX_PROBLEMS = 100
const MAX_PROBLEM_LENGTH = 2_000
const SECTIONS = ['topics', 'schedules']
const POSITIONS = 'a duration such as "7d", a time, "beginning", "end" or "channel:NAME"'
/** Converts the TOML parser's values to those of JSON, as for nsqd's configuration file. */
const TABLES = tables({ flag: 'topics', doc: '' })

/** Lists the problems of a file, or the reasons why a cluster cannot take it. */
export class TopologyError extends Error {
  override readonly name = 'TopologyError'

  constructor(heading: string, problems: readonly string[]) {
    const lines = problems
      .slice(0, MAX_PROBLEMS)
      .map((one) =>
        one.length > MAX_PROBLEM_LENGTH ? `${one.slice(0, MAX_PROBLEM_LENGTH)}...` : one,
      )
    if (problems.length > MAX_PROBLEMS) lines.push(`and ${problems.length - MAX_PROBLEMS} more`)
    super([`${heading}; nothing was changed`, ...lines].join('\n  '))
  }
}

/** @throws {TopologyError} */
export function readTopology(path: string): Topology {
  let text: string
  try {
    text = readTextFile(path)
  } catch (error) {
    throw new TopologyError(`cannot read ${path}`, [asError(error).message + typographyHint(path)])
  }
  return parseTopology(text, path)
}

/** @throws {TopologyError} */
export function parseTopology(text: string, name: string): Topology {
  const reader = new TopologyReader()
  const topology = reader.read(text)
  if (reader.problems.length > 0) throw new TopologyError(`${name} is invalid`, reader.problems)
  return topology
}

/** The header of a table, such as `[topics."orders.eu"]`. */
export function headerOf(path: Path): string {
  return `[${path.map((key) => (/^[\w-]+$/.test(key) ? key : JSON.stringify(key))).join('.')}]`
}

class TopologyReader {
  readonly problems: string[] = []
  readonly #warnings: string[] = []

  read(text: string): Topology {
    const file = this.#parse(text)
    for (const key of Object.keys(file).filter((one) => !SECTIONS.includes(one))) {
      this.problems.push(
        `unknown key ${JSON.stringify(key)}: expected [topics.NAME], [topics.NAME.channels.NAME] or [schedules.NAME]`,
      )
    }
    const topics = this.#named(['topics'], file['topics']).map(([name, table]) =>
      this.#topic(name, table),
    )
    const schedules = new Map<string, ScheduleFields>()
    for (const [name, table] of this.#named(['schedules'], file['schedules'])) {
      const path = ['schedules', name]
      const { body, ...others } = table
      try {
        schedules.set(name, parseSchedule({ ...this.#values(path, others), body }))
      } catch (error) {
        this.#problem(path, asError(error).message)
      }
    }
    // More likely a truncated file than a wish to check nothing.
    if (this.problems.length + topics.length + schedules.size === 0)
      this.problems.push('it has no [topics.NAME] and no [schedules.NAME]')
    return { topics, schedules, warnings: this.#warnings }
  }

  #parse(text: string): Table {
    try {
      return TABLES.fromConfig([parseToml(text)])[0]!
    } catch (error) {
      this.problems.push(asError(error).message)
      return {}
    }
  }

  #topic(name: string, { channels, ...others }: Table): WantedTopic {
    const path = ['topics', name]
    const { from, ...given } = this.#values(path, others)
    if (from !== undefined) this.#problem(path, 'from: can only be set on a channel')
    return {
      name,
      settings: this.#settings(path, given, 'topic'),
      channels: this.#named([...path, 'channels'], channels).map(([channel, table]) =>
        this.#channel([...path, 'channels', channel], table),
      ),
    }
  }

  #channel(path: Path, table: Table): WantedChannel {
    const { from, ...given } = this.#values(path, table)
    const position = typeof from === 'string' ? parsePosition(from, Date.now()) : undefined
    // A message id means nothing in another cluster.
    if (from !== undefined && (position === undefined || position.kind === 'message'))
      this.#problem(path, `from=${JSON.stringify(from)}: must be ${POSITIONS}`)
    const settings = this.#settings(path, given, 'channel')
    return { name: path.at(-1)!, settings, from: from as string | undefined }
  }

  #settings(path: Path, given: Table, of: 'topic' | 'channel'): Settings {
    const names = new Set<string>()
    for (const name of Object.keys(given).map((one) => one.replaceAll('-', '_'))) {
      if (names.has(name)) this.#problem(path, `${name}: is given twice`)
      names.add(name)
    }
    if ('declared' in given) this.#problem(path, 'declared: unknown')
    try {
      const values = checkSettings(given, of, { maxReqTimeoutMs: Infinity })
      const [, topic, , channel] = path
      checkFilterable(values, topic!, channel)
      this.#warnings.push(...warningsOf(given).map((text) => `${headerOf(path)} ${text}`))
      return Object.fromEntries(
        Object.entries(values).map(([name, value]) => [name, String(value)]),
      )
    } catch (error) {
      if (!(error instanceof SettingsError)) throw error
      const isListed = this.problems.length < MAX_PROBLEMS
      const texts = error.explain((name, known) =>
        isListed ? nearest(name, [...known, 'from']) : undefined,
      )
      for (const text of texts) this.#problem(path, text)
      return {}
    }
  }

  /** The values of a table that should have no further tables. Times become text. */
  #values(path: Path, table: Table): Table {
    const values: [string, unknown][] = []
    for (const [key, value] of Object.entries(table)) {
      if (value instanceof Date) values.push([key, value.toISOString()])
      else if (isTable(value) && !isSetting(key))
        this.#problem([...path, key], `unknown table: ${hintFor(path, key)}${asSetting(path, key)}`)
      else values.push([key, value])
    }
    return Object.fromEntries(values)
  }

  /** The tables below `path`, each with a valid name. */
  #named(path: Path, value: unknown): [string, Table][] {
    if (value === undefined) return []
    const form = `write ${headerOf([...path, 'NAME'])} for each one`
    if (!isTable(value)) {
      this.#problem(path, form)
      return []
    }
    return Object.entries(value).filter((entry): entry is [string, Table] => {
      const [name, table] = entry
      const problem = isTable(table) ? problemOfName(name) : `is not a table; ${form}`
      if (problem !== undefined) this.#problem([...path, name], problem)
      return problem === undefined
    })
  }

  #problem(path: Path, text: string): void {
    this.problems.push(`${headerOf(path)} ${text}`)
  }
}

function isTable(value: unknown): value is Table {
  return isObject(value) && !Array.isArray(value) && !(value instanceof Date)
}

function isSetting(key: string): boolean {
  return SETTINGS.some(({ name }) => name === key.replaceAll('-', '_'))
}

function problemOfName(name: string): string | undefined {
  if (!isValidName(name))
    return `invalid name: must be 1 to 64 letters, digits, ".", "_" or "-"${typographyHint(name)}`
  return isEphemeralName(name) ? 'is ephemeral, so only its consumers can create it' : undefined
}

function hintFor(path: Path, key: string): string {
  if (key === 'settings') return `write the settings directly under ${headerOf(path)}`
  const dotted = `quote a name with a dot: ${headerOf([...path.slice(0, -1), `${path.at(-1)}.${key}`])}`
  const isTopic = path.length === 2 && path[0] === 'topics'
  return isTopic
    ? `write ${headerOf([...path, 'channels', 'NAME'])} for a channel, or ${dotted}`
    : dotted
}

/** TOML reads Kafka's `retention.ms = 1` as a table, like BullMQ's `backoff = { … }`. */
function asSetting(path: Path, key: string): string {
  const advice = path[0] === 'topics' ? adviceOnName(key) : undefined
  return advice === undefined ? '' : `. As a setting, ${advice}`
}
