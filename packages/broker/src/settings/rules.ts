import { DEAD } from '../dead/letter.ts'
import type { SettingLimits } from './kinds.ts'
import { checkSettings, type Said, SettingsError, warningsOf } from './said.ts'

/** Settings of all topics that a pattern matches, as the configuration file says them: flat, beside `match`. */
export type TopicRule = Readonly<Record<string, unknown>>

interface Rule {
  readonly match: string
  readonly pattern: RegExp
  readonly said: Said
  readonly warnings: readonly string[]
}

/** What the configuration file says of topics. */
export class TopicRules {
  readonly limits: SettingLimits
  readonly #rules: readonly Rule[]

  /** @throws {SettingsError} */
  constructor(rules: readonly TopicRule[], limits: SettingLimits) {
    this.limits = limits
    this.#rules = rules.map((rule) => checkRule(rule, limits))
  }

  get warnings(): string[] {
    return this.#rules.flatMap(({ match, warnings }) =>
      warnings.map((text) => `topics ${JSON.stringify(match)}: ${text}`),
    )
  }

  /** Those for a topic, in the order of the file. Dead letters inherit no rules that would delete them. */
  of(topic: string): readonly Rule[] {
    return this.#rules.filter(
      ({ match, pattern }) =>
        pattern.test(topic) && (match.endsWith(DEAD) || !topic.endsWith(DEAD)),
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
    return {
      match,
      pattern: patternOf(match),
      said: checkSettings(given, 'topic', limits),
      warnings: warningsOf(given),
    }
  }
  const problem = 'match: must be the name of a topic, or a pattern such as orders.*'
  throw new SettingsError([problem], [])
}

/** `*` stands for any characters. */
function patternOf(match: string): RegExp {
  const parts = match.split('*').map((text) => text.replace(/[^\w-]/g, '\\$&'))
  return new RegExp(`^${parts.join('.*')}$`)
}
