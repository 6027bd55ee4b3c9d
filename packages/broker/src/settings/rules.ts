import { type ChannelName, EPHEMERAL_SUFFIX, MAX_NAME_BYTES, typographyHint } from '@tsq/protocol'

import { isKeptTopic } from '../base/dead-letter-names.ts'
import { checkFilterable, checkProtectable, checkStorable, effectWarnings } from './effects.ts'
import type { ChannelMigration } from './migration.ts'
import type { SettingLimits } from './values/kinds.ts'
import {
  channelValues,
  checkSettings,
  mergeOverrides,
  type SettingOverrides,
  SettingsError,
  topicValues,
  warningsOf,
} from './overrides.ts'

/** A `[[topics]]` table of the configuration file: a `match` pattern and the settings of the matching topics. */
export type TopicRule = Readonly<Record<string, unknown>>

interface Rule {
  readonly match: string
  readonly pattern: RegExp
  readonly overrides: SettingOverrides
  readonly warnings: readonly string[]
}

/** False for a topic with several partitions, because the files of their leaders may differ. Allocates nothing. */
export function followsRules(ofTopic: SettingOverrides): boolean {
  return Number(ofTopic['partitions'] ?? 0) <= 1
}

/** The topic settings from the configuration file. */
export class TopicRules {
  readonly limits: SettingLimits
  readonly #rules: readonly Rule[]
  readonly #hasReplication: boolean
  readonly #migrate: ChannelMigration | undefined

  /** @throws {SettingsError} */
  constructor(
    rules: readonly TopicRule[],
    limits: SettingLimits,
    hasReplication = false,
    migrate?: ChannelMigration,
  ) {
    this.limits = limits
    this.#rules = rules.map((rule) => checkRule(rule, limits))
    this.#hasReplication = hasReplication
    this.#migrate = migrate
  }

  /** The overrides that bring a channel's stored ones up to date. Empty if they are. */
  migrationOf(
    topic: string,
    ofTopic: SettingOverrides,
    name: ChannelName,
    own: SettingOverrides,
  ): SettingOverrides {
    if (this.#migrate === undefined) return {}
    const configured = ofTopic['partitions'] ? {} : this.#merged(topic)
    return this.#migrate({ name, own, ofTopic, configured })
  }

  /** The values that the file gives a topic with these overrides. */
  configured(topic: string, ofTopic: SettingOverrides): SettingOverrides {
    return followsRules(ofTopic) ? this.#merged(topic) : {}
  }

  #merged(topic: string): SettingOverrides {
    return this.of(topic).reduce((sum, rule) => mergeOverrides(sum, rule.overrides), {})
  }

  get warnings(): string[] {
    return this.#rules.flatMap((rule) =>
      [...rule.warnings, ...this.#effectWarnings(rule)].map(
        (text) => `topics ${JSON.stringify(rule.match)}: ${text}`,
      ),
    )
  }

  /** A rule is judged together with those that match all of its topics. */
  #effectWarnings({ match, overrides }: Rule): string[] {
    const { limits } = this
    const all = this.#merged(match)
    return effectWarnings(overrides, {
      name: match,
      topic: topicValues(all, limits),
      channels: [channelValues(all, limits)],
      flags: limits,
      knowsNodeCount: this.#hasReplication || 'rate_nodes' in all,
    })
  }

  /**
   * The rules that match a topic, in file order. Topics of dead letters or records match only patterns that name them, since others
   * could delete their messages.
   */
  of(topic: string): readonly Rule[] {
    return this.#rules.filter(
      ({ match, pattern }) => pattern.test(topic) && (isKeptTopic(match) || !isKeptTopic(topic)),
    )
  }
}

/** @throws {SettingsError} */
export function checkRule({ match, ...given }: TopicRule, limits: SettingLimits): Rule {
  if (Object.hasOwn(given, 'partitions')) {
    const problem = 'partitions: applies to the whole cluster, so set it with "tsq topic set"'
    throw new SettingsError([problem], [])
  }
  if (typeof match === 'string' && match !== '') {
    const overrides = checkSettings(given, 'topic', limits)
    checkProtectable(overrides, match)
    checkStorable(overrides, match)
    checkFilterable(overrides, match)
    return {
      match,
      pattern: patternOf(match),
      overrides,
      warnings: [...matchWarnings(match), ...warningsOf(given)],
    }
  }
  const problem = 'match: must be the name of a topic, or a pattern such as orders.*'
  throw new SettingsError([problem], [])
}

/** Syntax of other pattern languages, and what to write instead. */
const FOREIGN_SYNTAX: readonly (readonly [RegExp, string])[] = [
  [/[,|;{]|\S\s+\S/, 'write one [[topics]] table per pattern'],
  [/\s/, 'remove the space'],
  [/[\^$\\()[\]]/, 'it is not a regular expression, and the only wildcard is *'],
  [/[>#%?+]/, 'the only wildcard is *'],
]

function matchWarnings(match: string): string[] {
  const reason = whyNoMatch(match)
  if (reason !== undefined) return [`match can never match a topic: ${reason}`]
  return match.startsWith('.*')
    ? ['match is not a regular expression, so it matches only names that begin with a dot; write *']
    : []
}

function whyNoMatch(match: string): string | undefined {
  const hash = match.indexOf('#')
  const isEphemeral = hash > 0 && patternOf(match.slice(hash)).test(EPHEMERAL_SUFFIX)
  const name = isEphemeral ? match.slice(0, hash) : match
  const invalid = /[^\w.*-]/u.exec(name)?.[0]
  if (invalid === undefined) {
    const shortest = name.replaceAll('*', '').length + (isEphemeral ? EPHEMERAL_SUFFIX.length : 0)
    return shortest > MAX_NAME_BYTES ? `names have at most ${MAX_NAME_BYTES} characters` : undefined
  }
  const advice = FOREIGN_SYNTAX.find(([syntax]) => syntax.test(name))?.[1]
  const hint = typographyHint(name) || (advice === undefined ? '' : `; ${advice}`)
  return `names cannot contain ${JSON.stringify(invalid)}${hint}`
}

/** `*` stands for any characters. */
function patternOf(match: string): RegExp {
  const parts = match.split('*').map((text) => RegExp.escape(text))
  return new RegExp(`^${parts.join('.*')}$`)
}
