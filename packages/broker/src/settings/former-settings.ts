// topics/.former-settings => { version, topics: [ { name, deletedAtMs, settings: [ "name=value" | "channel/name=value" ], channels } ], crc }

import { isEphemeralName, isObject } from '@tsq/protocol'

import { decodeChecked, encodeChecked } from '../json/checked-json.ts'
import type { Clock } from '../time/clock.ts'
import type { LogFiles } from '../log/files.ts'
import type { Logger } from '../base/logger.ts'
import { DECLARED, splitDeclared } from './declared.ts'
import { SETTINGS, type SettingOverrides } from './overrides.ts'
import type { TopicSettings } from './topic-settings.ts'
import { DAY_MS } from './values/units.ts'

export const FORMER_SETTINGS_FILE = 'topics/.former-settings'
const FORMAT = 1
const KEPT_MS = 30 * DAY_MS
const MAX_TOPICS = 200
/** For each topic. Those of the topic itself come first. */
const MAX_SETTINGS = 50
const MAX_CHANNELS = 50
/** Every replicated topic gets this by itself. */
const ONE_PARTITION = 'partitions=1'

export interface DeletedTopic {
  readonly name: string
  readonly deletedAtMs: number
  /** Those that the topic has not had again, as `name=value` or `channel/name=value`. */
  readonly settings: readonly string[]
  /** The durable channels that it had. */
  readonly channels?: readonly string[]
}

interface Named {
  readonly name: string
  readonly settings: TopicSettings
  readonly channels?: ReadonlyMap<string, unknown>
}

interface Context {
  readonly files: Pick<LogFiles, 'readWhole' | 'replace' | 'remove'>
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * The overrides of recently deleted topics, so that a topic which clients create again without them is
 * reported. They are never applied. Only that report depends on the file, so its errors are just logged.
 */
export class FormerSettings {
  readonly #file: string
  readonly #context: Context
  /** Oldest first. */
  #topics = new Map<string, DeletedTopic>()
  /** Defined until the file has been read: the topics whose entries there are outdated. */
  #forgotten: Set<string> | undefined = new Set()

  constructor(file: string, context: Context) {
    this.#file = file
    this.#context = context
    try {
      this.#load()
    } catch (error) {
      this.#warn('cannot read', error)
    }
  }

  /** Adds the file's topics to those deleted since. @throws what the file system reports. */
  #load(): void {
    const forgotten = this.#forgotten
    if (forgotten === undefined) return
    const content = this.#context.files.readWhole(this.#file)
    this.#forgotten = undefined
    try {
      const stored = content === undefined ? [] : decode(content)
      const older = stored.filter(({ name }) => !forgotten.has(name) && !this.#topics.has(name))
      const all = [...older, ...this.#topics.values()].slice(-MAX_TOPICS)
      this.#topics = new Map(all.map((one) => [one.name, one]))
    } catch (error) {
      this.#warn('ignoring', error)
    }
  }

  #warn(verb: string, error: unknown): void {
    const { message } = error as Error
    this.#context.logger.warn(
      `${verb} the settings of deleted topics in ${this.#file} - ${message}`,
    )
  }

  /** Undefined unless a topic of this name was deleted with settings that it has not had since. */
  of(name: string): DeletedTopic | undefined {
    const known = this.#topics.get(name)
    return known && this.#context.clock.wallMs() - known.deletedAtMs < KEPT_MS ? known : undefined
  }

  /** If the topic had no settings, those of an earlier deletion are still missing, and stay. */
  topicDeleted({ name, settings, channels }: Named): void {
    const rows = isEphemeralName(name) ? [] : rowsToRemember(settings).slice(0, MAX_SETTINGS)
    if (rows.length === 0) return
    const durable = [...(channels?.keys() ?? [])].filter((one) => !isEphemeralName(one))
    this.#topics.delete(name)
    this.#topics.set(name, {
      name,
      deletedAtMs: Math.round(this.#context.clock.wallMs()),
      settings: rows,
      channels: durable.slice(0, MAX_CHANNELS),
    })
    if (this.#topics.size > MAX_TOPICS) this.#topics.delete(this.#topics.keys().next().value!)
    this.#save()
  }

  /** A setting counts as restored once it has any value, except that one partition does not restore several. */
  settingsChanged({ name, settings }: Named): void {
    const known = this.#topics.get(name)
    if (known === undefined) return
    const present = new Set(
      scopesOf(settings).flatMap(([prefix, values]) =>
        Object.keys(values).map((one) => prefix + one),
      ),
    )
    if (settings.view().own['partitions'] === 1 && !known.settings.includes(ONE_PARTITION))
      present.delete('partitions')
    const missing = known.settings.filter((row) => !present.has(row.slice(0, row.indexOf('='))))
    if (missing.length === known.settings.length) return
    if (missing.length === 0) this.#topics.delete(name)
    else this.#topics.set(name, { ...known, settings: missing })
    this.#save()
  }

  /** Call when somebody creates the topic on purpose. */
  forget(name: string): void {
    if (this.#forgotten !== undefined && this.#forgotten.size < MAX_TOPICS)
      this.#forgotten.add(name)
    if (this.#topics.delete(name)) this.#save()
  }

  #save(): void {
    const { files } = this.#context
    try {
      // A read error proves nothing about the content, so the file is replaced only once it is read.
      this.#load()
      const topics = [...this.#topics.keys()].flatMap((name) => this.of(name) ?? [])
      if (topics.length === 0) files.remove(this.#file)
      else files.replace(this.#file, encodeChecked({ version: FORMAT, topics }), false)
    } catch (error) {
      this.#warn('cannot save', error)
    }
  }
}

/** The overrides of the topic and of each durable channel, with the prefix of their rows. */
function scopesOf(settings: TopicSettings): (readonly [string, SettingOverrides])[] {
  const { own, channels } = settings.view()
  const durable = Object.entries(channels).filter(([name]) => !isEphemeralName(name))
  return [['', own], ...durable.map(([name, values]) => [`${name}/`, values] as const)]
}

/** The settings whose default value has another effect if it is stated. */
const DIFFER_IF_STATED = new Set(['dedupe_by', 'max_reported_attempts'])

/** Leaves out what returns by itself: declared values, and those that apply without an override. */
function rowsToRemember(settings: TopicSettings): string[] {
  if (!settings.hasOverrides) return []
  const ofTopic = settings.view().settings
  return scopesOf(settings).flatMap(([prefix, values]) =>
    Object.entries(splitDeclared(values)[1]).flatMap(([name, value]) => {
      if (name === DECLARED || `${name}=${value}` === ONE_PARTITION) return []
      const row = SETTINGS.find((one) => one.name === name)!
      const byDefault = DIFFER_IF_STATED.has(name) ? undefined : row.write(row.default)
      const isInherited = prefix !== '' && (byDefault !== undefined || settings.hasOwn(name))
      const inherited = isInherited ? ofTopic[name] : (settings.configured(name) ?? byDefault)
      return value === inherited ? [] : `${prefix}${name}=${value}`
    }),
  )
}

/** @throws if the content is damaged, or of a newer release. */
function decode(content: Buffer): DeletedTopic[] {
  const file = decodeChecked(content)
  const topics = isObject(file) && file['version'] === FORMAT ? file['topics'] : undefined
  if (!Array.isArray(topics) || !topics.every(isDeletedTopic)) throw new Error('invalid content')
  return topics
}

function isDeletedTopic(value: unknown): value is DeletedTopic {
  if (!isObject(value)) return false
  const { name, deletedAtMs, settings, channels = [] } = value
  const hasRows = [settings, channels].every(
    (rows) => Array.isArray(rows) && rows.every((row) => typeof row === 'string'),
  )
  return hasRows && typeof name === 'string' && typeof deletedAtMs === 'number'
}
