import { crc32c } from '@node-rs/crc32'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import { isKeptTopic, KEPT } from '../base/dead-letter-names.ts'
import { encodeChecked } from '../json/checked-json.ts'
import { NO_DEAD_LIMITS, withDeadLimits } from './dead-limits.ts'
import { refuseNewer } from '../base/newer-format.ts'
import { type SettingsCopy, type SharedPauses, sharedPausesIn } from './copy.ts'
import {
  DECLARED,
  decodeDeclared,
  HOLD_UNTIL,
  holdEndOf,
  isOfQueue,
  splitDeclared,
} from './declared.ts'
import type { RawValue } from './values/kinds.ts'
import { followsRules, type TopicRules } from './rules.ts'
import {
  mergeOverrides,
  CHANNEL_SETTINGS,
  channelValues,
  checkSettings,
  type SettingOverrides,
  SETTINGS,
  SettingsError,
  topicValues,
  warningsOf,
  withImplied,
} from './overrides.ts'
import { decodeSettings } from './settings-file.ts'
import type { ChannelValues, TopicValues } from './table.ts'
import type { Logger } from '../base/logger.ts'

export const SETTINGS_FILE = 'settings.json'

/** The settings of a topic or channel, as shown to users. */
export interface SettingsView {
  /** The effective settings; `null` for unset. */
  readonly settings: SettingOverrides
  /** The overrides of this topic or channel itself. */
  readonly own: SettingOverrides
  /** The source of each inherited setting: a pattern in the configuration file, or `the topic`. */
  readonly from: Readonly<Record<string, string>>
  /** The overrides of individual channels. Empty for a channel. */
  readonly channels: Readonly<Record<string, SettingOverrides>>
}

/** Later layers win. */
interface Layer {
  readonly from: string
  readonly overrides: SettingOverrides
  /** Whether an application has declared these values. */
  readonly isDeclared?: boolean
}

/** Who has set a value, and on what. */
interface Origin {
  readonly setBy: 'application' | 'operator' | 'configuration'
  readonly scope: 'topic' | 'channel'
}

/** Entries of the file that this version does not know or allow. They are preserved. */
type Unrecognized = Readonly<Record<string, unknown>>

const NOTHING: SettingOverrides = {}
/** Dead letters never expire by default, even if their messages have a TTL, and several may have one id. */
const DEAD_LETTER_DEFAULTS: Layer = {
  from: 'dead letters',
  overrides: { ttl: 'off', dedupe_by: 'off' },
}
/** Overrides every setting that discards messages while the real settings are unknown. */
const KEEP_EVERYTHING: Layer = {
  from: `damaged ${SETTINGS_FILE}`,
  overrides: {
    retain_for: '3650d',
    retain_bytes: 0,
    dedupe_by: 'off',
    filter: 'off',
    ttl: 'off',
    max_depth: 0,
    max_dead: 0,
    keep_dead_for: 0,
  },
}
const FORMAT = 1

/** The settings of a topic and its channels, in increasing precedence: declared values, the configuration file, topic overrides, channel overrides. */
export class TopicSettings {
  /** Whether `settings.json` exists or must be written. */
  hasOverrides: boolean
  /** Set while the file on disk is damaged. It must not be overwritten, since the operator may want to fix it. */
  preservesFile = false
  /** Whether reading has converted the overrides, so that the file is out of date. */
  isMigrated = false
  /** Counts the changes, so that nodes can tell whose are newer. It stays 0 for a replicated topic. */
  revision = 0
  /** See `Topic.isUnlisted`. */
  isUnlisted = false
  /** See `Topic.sharedPauses`. */
  pauses: SharedPauses | undefined
  /** For a dead-letter topic: the limits of the channel that its messages come from. Not stored. */
  deadLimits = NO_DEAD_LIMITS
  /** Why the settings are unknown; undefined if they are known. */
  #damage: string | undefined
  readonly #name: string
  /** Warnings about the values in a manually written file. */
  readonly #warnings: string[] = []
  /** The entries of the file that have no effect, and why. */
  readonly ignored: string[] = []
  readonly #rules: TopicRules
  readonly #layers: readonly Layer[]
  #topic: SettingOverrides = NOTHING
  /** The last result of {@link forTopic}, and the value of `#topic` that it was computed from. */
  #last: { readonly overrides: SettingOverrides; readonly values: TopicValues } | undefined
  readonly #channels = new Map<string, SettingOverrides>()
  readonly #unrecognized = {
    topic: NOTHING as Unrecognized,
    channels: new Map<string, Unrecognized>(),
  }

  /** @param content of `settings.json`; undefined if there is none. */
  constructor(topic: string, rules: TopicRules, content: Buffer | undefined) {
    this.#name = topic
    this.#rules = rules
    const overrides = rules
      .of(topic)
      .map((rule) => ({ from: rule.match, overrides: rule.overrides }))
    this.#layers = isKeptTopic(topic) ? [DEAD_LETTER_DEFAULTS, ...overrides] : overrides
    this.hasOverrides = content !== undefined
    if (content !== undefined) this.#read(topic, content)
  }

  /** Whether the settings are unknown. Nothing is discarded until they are repaired. */
  get isDamaged(): boolean {
    return this.#damage !== undefined
  }

  /** The damage, its effect and how to repair it; undefined without damage. */
  get damageReport(): string | undefined {
    if (this.#damage === undefined) return undefined
    const repair = `review "tsq topic show ${this.#name}", then run "tsq topic set ${this.#name} retain_for=<duration or 0>" with any other corrections`
    const restore = this.preservesFile ? '; or restore the file and restart nsqd' : ''
    return `${SETTINGS_FILE} is damaged (${this.#damage}). All history is kept, and ttl, max_depth and dedupe_by are suspended. To repair it, ${repair}${restore}`
  }

  // ---- Effective settings ---------------------------------------------------------------------------------------

  forTopic(): TopicValues {
    // Only a queue's topic is asked for each call, so the others spend no memory on this.
    if (this.isDamaged || !this.isDeclared) return this.#computeForTopic()
    if (this.#last?.overrides !== this.#topic)
      this.#last = { overrides: this.#topic, values: this.#computeForTopic() }
    return this.#last.values
  }

  #computeForTopic(): TopicValues {
    const values = topicValues(merge(this.#layersOf(undefined)), this.#rules.limits)
    if (values.partitions <= 1) return values
    const orderBy = String(this.#topic['order_by'] ?? 'off')
    return orderBy === 'off' ? values : { ...values, dedupeWithin: orderBy }
  }

  /**
   * @param name undefined for what a new channel would have.
   * @param overrides in place of the channel's own.
   */
  forChannel(name?: ChannelName, overrides?: SettingOverrides): ChannelValues {
    const values = channelValues(merge(this.#layersOf(name, overrides)), this.#rules.limits)
    if (this.isDamaged) return { ...values, isDamaged: true }
    if (name === KEPT) return withDeadLimits(values, this.deadLimits)
    const declared = name && (overrides ?? this.#ownOf(name))[DECLARED]
    return declared && isOfQueue(decodeDeclared(declared)) ? { ...values, isOfQueue: true } : values
  }

  get isPartitioned(): boolean {
    return Boolean(this.#topic['partitions'])
  }

  /** Whether a declaration or an operator has set `track_ids` on the topic itself, to any value. A damaged file may have had it. */
  get isDeclared(): boolean {
    return this.#topic['track_ids'] !== undefined || this.isDamaged
  }

  /** Whether the topic is a queue, or an application has declared one of its durable channels. */
  get hasJobsOrEvents(): boolean {
    if (this.#isEmpty) return false
    if (this.isDeclared || DECLARED in this.#topic || this.forTopic().trackIds) return true
    for (const [name, overrides] of this.#channels)
      if (DECLARED in overrides && !isEphemeralName(name)) return true
    return false
  }

  #layersOf(channel: string | undefined, own = this.#ownOf(channel)): readonly Layer[] {
    const rules = followsRules(this.#topic) ? this.#layers : []
    const layers = [...rules, { from: 'the topic', overrides: this.#topic }]
    if (channel !== undefined) layers.push({ from: 'the channel', overrides: own })
    // Declared values yield to an operator's on any level.
    const declared = layers.flatMap((layer, i) => {
      if (!Object.hasOwn(layer.overrides, DECLARED)) return []
      const [overrides, others] = splitDeclared(layer.overrides)
      layers[i] = { ...layer, overrides: others }
      return { ...layer, overrides, isDeclared: true }
    })
    layers.unshift(...declared)
    // A hold is the exception: an operator's earlier `off` must not disable an application's holds.
    for (const layer of declared) {
      const until = layer.overrides[HOLD_UNTIL]
      if (until !== undefined && holdEndOf(until) > holdEndOf(merge(layers)[HOLD_UNTIL]))
        layers.push({ ...layer, overrides: { [HOLD_UNTIL]: until } })
    }
    if (this.isDamaged) layers.push(KEEP_EVERYTHING)
    return layers
  }

  /** Whether the topic has no layer but the defaults. `/stats` asks about every topic, and most are like this. */
  get #isEmpty(): boolean {
    const hasOwn = this.#topic !== NOTHING || this.#channels.size > 0
    return !hasOwn && this.#layers.length === 0 && !this.isDamaged
  }

  #ownOf(channel: string | undefined): SettingOverrides {
    return channel === undefined ? this.#topic : (this.#channels.get(channel) ?? NOTHING)
  }

  /** The origin of the value that a channel has for a setting. */
  originOf(name: string, channel: ChannelName): Origin {
    const layer = this.#layersOf(channel).findLast((one) => Object.hasOwn(one.overrides, name))
    const scope = layer?.from === 'the channel' ? 'channel' : 'topic'
    if (layer === undefined || this.#layers.includes(layer))
      return { setBy: 'configuration', scope }
    return { setBy: layer.isDeclared === true ? 'application' : 'operator', scope }
  }

  overridesOf(channel: ChannelName): SettingOverrides {
    return this.#ownOf(channel)
  }

  /** The channel's declared values, as they are stored. */
  declaredFor(channel: ChannelName): RawValue | undefined {
    return this.#ownOf(channel)[DECLARED]
  }

  /** Whether the topic or some channel states a value, even `no`. Allocates nothing. */
  states(name: string): boolean {
    if (this.isDamaged || isStatedIn(this.#topic, name)) return true
    for (const { overrides } of this.#layers) if (isStatedIn(overrides, name)) return true
    for (const overrides of this.#channels.values()) if (isStatedIn(overrides, name)) return true
    return false
  }

  /**
   * Whether a publisher's key has a use on the topic or on some channel. A stated `order_by=off` counts too, so that an operator
   * who turns the order off does not stop the publishers. Runs for each publish with a key, and allocates nothing.
   */
  get takesKeys(): boolean {
    if (this.isDamaged || takesKeysIn(this.#topic)) return true
    if (followsRules(this.#topic))
      for (const { overrides } of this.#layers) if (takesKeysIn(overrides)) return true
    for (const overrides of this.#channels.values()) if (takesKeysIn(overrides)) return true
    return false
  }

  /** Whether any rule or override names a setting, so that it may apply to some channel. */
  mentions(name: string): boolean {
    if (this.#isEmpty) return false
    const overrides = [
      ...this.#layers.map((layer) => layer.overrides),
      this.#topic,
      ...this.#channels.values(),
    ]
    return overrides.some((each) => Object.hasOwn(each, name))
  }

  /** The value from the configuration file, even if an override hides it. */
  configured(name: string): RawValue | undefined {
    return followsRules(this.#topic) ? merge(this.#layers)[name] : undefined
  }

  /**
   * A hash of all settings, which is equal on nodes with the same ones. Undefined if nothing is
   * set.
   */
  get fingerprint(): string | undefined {
    if (this.#isEmpty) return undefined
    const rows = this.#rows()
    return rows.length === 0 ? undefined : hashOf(rows.map(String).toSorted().join('\n'))
  }

  /** A hash of each setting's value, as `name=hash` or `channel/name=hash`. */
  get hashes(): string[] {
    return this.#rows().map((row) => `${row.slice(0, -1).join('/')}=${hashOf(String(row.at(-1)))}`)
  }

  #rows(): (RawValue | null)[][] {
    return [
      ...Object.entries(
        merge(this.#layersOf(undefined).filter((one) => one !== DEAD_LETTER_DEFAULTS)),
      ),
      ...[...this.#channels]
        .filter(([name]) => !isEphemeralName(name))
        .flatMap(([name, own]) => this.#comparable(name, own).map((entry) => [name, ...entry])),
    ].filter((row) => row.at(-2) !== DECLARED)
  }

  /** Leaves out how a queue would divide a rate that it does not have. Nodes may learn that at different times. */
  #comparable(channel: string, own: SettingOverrides): [string, RawValue][] {
    const entries = Object.entries(own)
    if (!('rate_scope' in own) || merge(this.#layersOf(channel))['rate']) return entries
    return entries.filter(([name]) => name !== 'rate_scope' && name !== 'rate_nodes')
  }

  view(channel?: ChannelName): SettingsView {
    const rows = channel === undefined ? SETTINGS : CHANNEL_SETTINGS
    const own = this.#ownOf(channel)
    const settings: Record<string, RawValue> = {}
    const from: Record<string, string> = {}
    const ownLayer = channel === undefined ? 'the topic' : 'the channel'
    const layers = this.#layersOf(channel)
    const effective = withImplied(merge(layers))
    for (const row of rows) {
      const layer = layers.findLast(({ overrides }) => Object.hasOwn(overrides, row.name))
      settings[row.name] = effective[row.name] ?? row.write(row.default)
      if (layer !== undefined && layer.from !== ownLayer) from[row.name] = layer.from
    }
    const channels = channel === undefined ? Object.fromEntries(this.#channels) : {}
    return { settings, own, from, channels }
  }

  /** Whether the topic itself has a value for a setting. Unlike {@link view}, it suits each publish. */
  hasOwn(setting: string): boolean {
    return Object.hasOwn(this.#topic, setting)
  }

  // ---- Changes --------------------------------------------------------------------------------------------------

  /**
   * Applies a change atomically.
   *
   * @param given values by setting name, as a user wrote them; `null` removes an override.
   * @throws {SettingsError}
   */
  change(given: Readonly<Record<string, unknown>>, channel?: ChannelName): void {
    const of = channel === undefined ? 'topic' : 'channel'
    const change = checkSettings(given, of, this.#rules.limits)
    if (this.refuses(change)) {
      throw new SettingsError([this.damageReport!], [])
    }
    const overrides = mergeOverrides(this.#ownOf(channel), change)
    this.#forgetUnrecognized(change, channel)
    if (channel === undefined) this.#topic = overrides
    else if (Object.keys(overrides).length > 0) this.#channels.set(channel, overrides)
    else this.#channels.delete(channel)
    this.hasOverrides = true
    this.#damage = undefined
    this.preservesFile = false
  }

  /**
   * A copy that has these changes, for a preview.
   *
   * @throws {SettingsError}
   */
  withChanges(
    topic: SettingOverrides,
    channels: ReadonlyMap<ChannelName, SettingOverrides> = new Map(),
  ): TopicSettings {
    const copy = new TopicSettings(this.#name, this.#rules, undefined)
    copy.takeFrom(this)
    copy.deadLimits = this.deadLimits
    if (Object.keys(topic).length > 0) copy.change(topic)
    for (const [name, values] of channels) copy.change(values, name)
    return copy
  }

  /** Damaged settings protect the topic's history. An unrelated change must not end that. */
  refuses(change: SettingOverrides): boolean {
    return this.isDamaged && !Object.hasOwn(change, 'retain_for')
  }

  /** Replaces all overrides with validated ones. Returns whether anything changed. */
  replace(topic: SettingOverrides, channels: Readonly<Record<string, SettingOverrides>>): boolean {
    // A takeover applies the catalog to every partition, and nearly all of them are up to date.
    if (this.#hasExactly(topic, channels)) return false
    const other = new TopicSettings(
      this.#name,
      this.#rules,
      encodeChecked({ version: FORMAT, topic, channels }),
    )
    return this.takeFrom(other)
  }

  #hasExactly(
    topic: SettingOverrides,
    channels: Readonly<Record<string, SettingOverrides>>,
  ): boolean {
    const unrecognized = this.#unrecognized
    if (this.isDamaged || Object.keys(unrecognized.topic).length + unrecognized.channels.size > 0)
      return false
    const given = Object.entries(channels).filter(([, values]) => Object.keys(values).length > 0)
    return JSON.stringify([topic, given]) === JSON.stringify([this.#topic, [...this.#channels]])
  }

  /** Replaces all overrides with another node's. Those that are invalid here are preserved, and listed in {@link ignored}. */
  takeCopy({ revision, topic, channels }: SettingsCopy): void {
    const content = encodeChecked({ version: FORMAT, topic, channels })
    const other = new TopicSettings(this.#name, this.#rules, content)
    this.takeFrom(other)
    this.ignored.splice(0, Infinity, ...other.ignored)
    this.revision = revision
    this.hasOverrides = true
  }

  /** A preserved invalid value must not return once it becomes valid again. */
  #forgetUnrecognized(change: SettingOverrides, channel: ChannelName | undefined): void {
    const { topic, channels } = this.#unrecognized
    const unrecognized = channel === undefined ? topic : (channels.get(channel) ?? NOTHING)
    const kept = Object.entries(unrecognized).filter(([name]) => !Object.hasOwn(change, name))
    if (channel === undefined) this.#unrecognized.topic = Object.fromEntries(kept)
    else if (kept.length > 0) channels.set(channel, Object.fromEntries(kept))
    else channels.delete(channel)
  }

  /**
   * Copies the overrides of another instance. Returns whether anything changed.
   *
   * @param channel copies only this channel's overrides, and only if it has none here.
   */
  takeFrom(other: TopicSettings, channel?: ChannelName): boolean {
    const before = this.encode()
    if (channel === undefined) {
      this.#damage = other.#damage
      this.preservesFile = false
      this.#topic = other.#topic
      this.#unrecognized.topic = other.#unrecognized.topic
      this.#channels.clear()
      this.#unrecognized.channels.clear()
    }
    for (const name of channel === undefined ? other.#named() : [channel]) {
      if (this.#channels.has(name) || this.#unrecognized.channels.has(name)) continue
      const [overrides, unrecognized] = [
        other.#channels.get(name),
        other.#unrecognized.channels.get(name),
      ]
      if (overrides !== undefined) this.#channels.set(name, overrides)
      if (unrecognized !== undefined) this.#unrecognized.channels.set(name, unrecognized)
    }
    const isNew = !this.encode().equals(before)
    this.hasOverrides ||= isNew
    return isNew
  }

  #named(): Iterable<string> {
    return new Set([...this.#channels.keys(), ...this.#unrecognized.channels.keys()])
  }

  /** Removes the overrides and the pause of a deleted channel. Returns whether it had any. */
  forget(channel: ChannelName): boolean {
    const hadUnrecognized = this.#unrecognized.channels.delete(channel)
    const hadAny = this.#channels.delete(channel) || hadUnrecognized
    if (hadAny && this.revision > 0 && !isEphemeralName(channel)) this.revision += 1
    return this.sharePause(channel, false) || hadAny
  }

  /** Adds the topic or a channel to {@link pauses}, or removes it. Returns whether that is a change. */
  sharePause(channel: ChannelName | undefined, isShared: boolean): boolean {
    const { topic = false, channels = [] } = this.pauses ?? {}
    if (isShared === (channel === undefined ? topic : channels.includes(channel))) return false
    const others = channels.filter((name) => name !== channel)
    this.pauses = sharedPausesIn(
      channel === undefined
        ? { topic: isShared, channels }
        : { topic, channels: isShared ? [...others, channel] : others },
    )
    return true
  }

  // ---- Persistence ----------------------------------------------------------------------------------------------

  logFileProblems(part: { readonly logger: Logger; readonly isExiting: boolean }): void {
    const { logger } = part
    if (this.isDamaged)
      logger.error(this.damageReport!, { lasts: () => this.isDamaged && !part.isExiting })
    for (const text of this.ignored) logger.warn(`${SETTINGS_FILE}: ignoring ${text}`)
    for (const text of this.#warnings) logger.warn(`${SETTINGS_FILE}: ${text}`)
  }

  /** The overrides that survive a restart. */
  copy(): SettingsCopy {
    const durable = [...this.#channels].filter(([name]) => !isEphemeralName(name))
    const channels = new Map<string, Unrecognized>(this.#unrecognized.channels)
    for (const [name, overrides] of durable)
      channels.set(name, { ...channels.get(name), ...overrides })
    return {
      revision: this.revision,
      topic: { ...this.#unrecognized.topic, ...this.#topic },
      channels: Object.fromEntries(channels),
    }
  }

  /** What `settings.json` holds. */
  encode(): Buffer {
    const { revision, ...overrides } = this.copy()
    return encodeChecked({
      version: FORMAT,
      ...overrides,
      ...(revision > 0 ? { revision } : {}),
      ...(this.isUnlisted ? { unlisted: true } : {}),
      ...(this.pauses && { pauses: this.pauses }),
      ...(this.isDamaged ? { damaged: true } : {}),
    })
  }

  #read(topic: string, content: Buffer): void {
    const file = decodeSettings(content)
    if (file === undefined) {
      this.#fileDamaged('it cannot be parsed')
      return
    }
    if (file.isMarkedDamaged) this.#damage = 'on the node that this topic was replicated from'
    if (file.checksum === 'invalid') this.#fileDamaged('checksum mismatch; was it edited by hand?')
    else refuseNewer(`${SETTINGS_FILE} of topic ${topic}`, file.version, FORMAT)
    this.revision = file.revision
    this.isUnlisted = file.isUnlisted
    this.pauses = file.pauses
    const own = this.#validateStored(file.topic, 'topic')
    this.#topic = own.overrides
    this.#unrecognized.topic = own.unrecognized
    for (const [name, stored] of Object.entries(file.channels)) {
      const { overrides, unrecognized } = this.#validateStored(stored, 'channel')
      if (Object.keys(overrides).length > 0) this.#channels.set(name, overrides)
      if (Object.keys(unrecognized).length > 0) this.#unrecognized.channels.set(name, unrecognized)
    }
    this.#migrate()
    if (file.checksum !== 'absent') return
    // Written by hand, so an entry that makes no sense is a typo and not from a newer release.
    if (this.ignored.length > 0) this.#fileDamaged('it has invalid entries')
    this.#warnings.push(...[file.topic, ...Object.values(file.channels)].flatMap(warningsOf))
  }

  #migrate(): void {
    for (const [name, own] of this.#channels) {
      const change = this.#rules.migrationOf(this.#name, this.#topic, name as ChannelName, own)
      if (Object.keys(change).length === 0) continue
      this.#channels.set(name, { ...own, ...change })
      this.isMigrated = true
    }
  }

  #fileDamaged(reason: string): void {
    this.#damage = reason
    this.preservesFile = true
  }

  /** Separates valid entries from those that this version does not know, or that `--max-req-timeout` no longer allows. */
  #validateStored(
    stored: Unrecognized,
    of: 'topic' | 'channel',
  ): { overrides: SettingOverrides; unrecognized: Unrecognized } {
    let overrides = NOTHING
    const unrecognized: Record<string, unknown> = {}
    for (const [name, raw] of Object.entries(stored)) {
      try {
        overrides = mergeOverrides(
          overrides,
          checkSettings({ [name]: raw }, of, this.#rules.limits, 'stored'),
        )
      } catch (error) {
        unrecognized[name] = raw
        this.ignored.push((error as Error).message)
      }
    }
    return { overrides, unrecognized }
  }
}

/** Whether the bytes are an intact `settings.json`. */
export function isValidSettingsFile(content: Buffer): boolean {
  const file = decodeSettings(content)
  return file !== undefined && file.checksum !== 'invalid'
}

function merge(layers: readonly Layer[]): SettingOverrides {
  return Object.assign({}, ...layers.map(({ overrides }) => overrides)) as SettingOverrides
}

function hashOf(text: string): string {
  return crc32c(text).toString(16).padStart(8, '0')
}

function isStatedIn(overrides: SettingOverrides, name: string): boolean {
  return (overrides[name] ?? undefined) !== undefined
}

export function takesKeysIn(overrides: SettingOverrides): boolean {
  return Boolean(overrides['order_by']) || overrides['fair_by'] === 'key'
}
