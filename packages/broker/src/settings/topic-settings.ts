import { crc32c } from '@node-rs/crc32'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import { encodeChecked } from '../checked-json.ts'
import { DEAD } from '../dead/letter.ts'
import { refuseNewer } from '../newer-format.ts'
import type { Written } from './kinds.ts'
import type { TopicRules } from './rules.ts'
import {
  changed,
  CHANNEL_SETTINGS,
  channelValues,
  checkSettings,
  type Said,
  SETTINGS,
  SettingsError,
  topicValues,
  warningsOf,
} from './said.ts'
import { decodeSettings } from './settings-file.ts'
import type { ChannelValues, TopicValues } from './table.ts'

export const SETTINGS_FILE = 'settings.json'

/** The settings of a topic or channel, as shown to users. */
export interface SettingsView {
  /** The effective settings; `null` for unset. */
  readonly settings: Said
  /** The overrides of this topic or channel itself. */
  readonly own: Said
  /** The source of each inherited setting: a pattern in the configuration file, or `the topic`. */
  readonly from: Readonly<Record<string, string>>
  /** The overrides of individual channels. Empty for a channel. */
  readonly channels: Readonly<Record<string, Said>>
}

/** Later layers win. */
interface Layer {
  readonly from: string
  readonly said: Said
}

/** Entries of the file that this version does not know or allow. They are preserved. */
type Rest = Readonly<Record<string, unknown>>

const NOTHING: Said = {}
/** Dead letters never expire by default, even if their messages have a TTL. */
const OF_DEAD_LETTERS: Layer = { from: 'dead letters', said: { ttl: 'off' } }
/** Overrides every setting that discards messages while the real settings are unknown. */
const KEEP_EVERYTHING: Layer = {
  from: `damaged ${SETTINGS_FILE}`,
  said: { retain_for: '3650d', retain_bytes: 0, dedupe_by: 'off', ttl: 'off', max_depth: 0 },
}
const FORMAT = 1

/** The settings of a topic and its channels, in increasing precedence: the configuration file, topic overrides, channel overrides. */
export class TopicSettings {
  /** Whether `settings.json` exists or must be written. */
  isSaid: boolean
  /** Set while the file on disk is damaged. It must not be overwritten, since the operator may want to fix it. */
  preservesFile = false
  /** Why the settings are unknown; undefined if they are known. */
  #damage: string | undefined
  readonly #name: string
  /** Warnings about the values in a manually written file. */
  readonly #warnings: string[] = []
  /** The entries of the file that have no effect, and why. */
  readonly ignored: string[] = []
  readonly #rules: TopicRules
  readonly #layers: readonly Layer[]
  #topic: Said = NOTHING
  readonly #channels = new Map<string, Said>()
  readonly #rest = { topic: NOTHING as Rest, channels: new Map<string, Rest>() }

  /** @param content of `settings.json`; undefined if there is none. */
  constructor(topic: string, rules: TopicRules, content: Buffer | undefined) {
    this.#name = topic
    this.#rules = rules
    const said = rules.of(topic).map((rule) => ({ from: rule.match, said: rule.said }))
    this.#layers = topic.endsWith(DEAD) ? [OF_DEAD_LETTERS, ...said] : said
    this.isSaid = content !== undefined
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
    return topicValues(merge(this.#layersOf(undefined)), this.#rules.limits)
  }

  /** @param name undefined for what a new channel would have. */
  forChannel(name?: ChannelName): ChannelValues {
    const values = channelValues(merge(this.#layersOf(name)), this.#rules.limits)
    return this.isDamaged ? { ...values, isDamaged: true } : values
  }

  get isPartitioned(): boolean {
    return Boolean(this.#topic['partitions'])
  }

  #layersOf(channel: string | undefined): readonly Layer[] {
    // Configuration files may differ between the nodes that serve a partitioned topic.
    const rules = this.isPartitioned ? [] : this.#layers
    const layers = [...rules, { from: 'the topic', said: this.#topic }]
    if (channel !== undefined) layers.push({ from: 'the channel', said: this.#ownOf(channel) })
    if (this.isDamaged) layers.push(KEEP_EVERYTHING)
    return layers
  }

  #ownOf(channel: string | undefined): Said {
    return channel === undefined ? this.#topic : (this.#channels.get(channel) ?? NOTHING)
  }

  /** Whether any rule or override names a setting, so that it may apply to some channel. */
  mentions(name: string): boolean {
    const said = [
      ...this.#layers.map((layer) => layer.said),
      this.#topic,
      ...this.#channels.values(),
    ]
    return said.some((each) => Object.hasOwn(each, name))
  }

  /** Equal for nodes with the same settings. Undefined if nothing is set. */
  get fingerprint(): string | undefined {
    const rows = [
      ...Object.entries(merge(this.#layersOf(undefined).filter((one) => one !== OF_DEAD_LETTERS))),
      ...[...this.#channels]
        .filter(([name]) => !isEphemeralName(name))
        .flatMap(([name, said]) => Object.entries(said).map((entry) => [name, ...entry])),
    ]
    if (rows.length === 0) return undefined
    return crc32c(rows.map(String).toSorted().join('\n')).toString(16).padStart(8, '0')
  }

  view(channel?: ChannelName): SettingsView {
    const rows = channel === undefined ? SETTINGS : CHANNEL_SETTINGS
    const own = this.#ownOf(channel)
    const settings: Record<string, Written> = {}
    const from: Record<string, string> = {}
    const layers = this.#layersOf(channel).toReversed()
    for (const row of rows) {
      const layer = layers.find(({ said }) => Object.hasOwn(said, row.name))
      settings[row.name] = layer === undefined ? row.write(row.default) : layer.said[row.name]!
      if (layer !== undefined && layer.said !== own) from[row.name] = layer.from
    }
    const channels = channel === undefined ? Object.fromEntries(this.#channels) : {}
    return { settings, own, from, channels }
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
    // An unrelated change must not end the protection, and with it the history.
    if (this.isDamaged && !Object.hasOwn(change, 'retain_for')) {
      throw new SettingsError([this.damageReport!], [])
    }
    const said = changed(this.#ownOf(channel), change)
    this.#forgetRest(change, channel)
    if (channel === undefined) this.#topic = said
    else if (Object.keys(said).length > 0) this.#channels.set(channel, said)
    else this.#channels.delete(channel)
    this.isSaid = true
    this.#damage = undefined
    this.preservesFile = false
  }

  /** Replaces all overrides with validated ones. Returns whether anything changed. */
  replace(topic: Said, channels: Readonly<Record<string, Said>>): boolean {
    const other = new TopicSettings(
      this.#name,
      this.#rules,
      encodeChecked({ version: FORMAT, topic, channels }),
    )
    return this.takeFrom(other)
  }

  /** A preserved invalid value must not return once it becomes valid again. */
  #forgetRest(change: Said, channel: ChannelName | undefined): void {
    const { topic, channels } = this.#rest
    const rest = channel === undefined ? topic : (channels.get(channel) ?? NOTHING)
    const kept = Object.entries(rest).filter(([name]) => !Object.hasOwn(change, name))
    if (channel === undefined) this.#rest.topic = Object.fromEntries(kept)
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
      this.#rest.topic = other.#rest.topic
      this.#channels.clear()
      this.#rest.channels.clear()
    }
    for (const name of channel === undefined ? other.#named() : [channel]) {
      if (this.#channels.has(name) || this.#rest.channels.has(name)) continue
      const [said, rest] = [other.#channels.get(name), other.#rest.channels.get(name)]
      if (said !== undefined) this.#channels.set(name, said)
      if (rest !== undefined) this.#rest.channels.set(name, rest)
    }
    const isNew = !this.encode().equals(before)
    this.isSaid ||= isNew
    return isNew
  }

  #named(): Iterable<string> {
    return new Set([...this.#channels.keys(), ...this.#rest.channels.keys()])
  }

  /** Removes the overrides of a deleted channel. Returns whether it had any. */
  forget(channel: ChannelName): boolean {
    const hadRest = this.#rest.channels.delete(channel)
    return this.#channels.delete(channel) || hadRest
  }

  // ---- Persistence ----------------------------------------------------------------------------------------------

  tellOfFile(note: (level: 'warn' | 'error', text: string) => void): void {
    if (this.isDamaged) note('error', this.damageReport!)
    for (const text of this.ignored) note('warn', `${SETTINGS_FILE}: ignoring ${text}`)
    for (const text of this.#warnings) note('warn', `${SETTINGS_FILE}: ${text}`)
  }

  /** What `settings.json` holds. */
  encode(): Buffer {
    const lasting = [...this.#channels].filter(([name]) => !isEphemeralName(name))
    const channels = new Map<string, Rest>(this.#rest.channels)
    for (const [name, said] of lasting) channels.set(name, { ...channels.get(name), ...said })
    return encodeChecked({
      version: FORMAT,
      topic: { ...this.#rest.topic, ...this.#topic },
      channels: Object.fromEntries(channels),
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
    const own = this.#sortOut(file.topic, 'topic')
    this.#topic = own.said
    this.#rest.topic = own.rest
    for (const [name, stored] of Object.entries(file.channels)) {
      const { said, rest } = this.#sortOut(stored, 'channel')
      if (Object.keys(said).length > 0) this.#channels.set(name, said)
      if (Object.keys(rest).length > 0) this.#rest.channels.set(name, rest)
    }
    if (file.checksum !== 'absent') return
    // Written by hand, so an entry that makes no sense is a typo and not from a newer release.
    if (this.ignored.length > 0) this.#fileDamaged('it has invalid entries')
    this.#warnings.push(...[file.topic, ...Object.values(file.channels)].flatMap(warningsOf))
  }

  #fileDamaged(reason: string): void {
    this.#damage = reason
    this.preservesFile = true
  }

  /** Separates valid entries from those that this version does not know, or that `--max-req-timeout` no longer allows. */
  #sortOut(stored: Rest, of: 'topic' | 'channel'): { said: Said; rest: Rest } {
    let said = NOTHING
    const rest: Record<string, unknown> = {}
    for (const [name, written] of Object.entries(stored)) {
      try {
        said = changed(said, checkSettings({ [name]: written }, of, this.#rules.limits))
      } catch (error) {
        rest[name] = written
        this.ignored.push((error as Error).message)
      }
    }
    return { said, rest }
  }
}

/** Whether the bytes are an intact `settings.json`. */
export function areSettings(content: Buffer): boolean {
  const file = decodeSettings(content)
  return file !== undefined && file.checksum !== 'invalid'
}

function merge(layers: readonly Layer[]): Said {
  return Object.assign({}, ...layers.map(({ said }) => said)) as Said
}
