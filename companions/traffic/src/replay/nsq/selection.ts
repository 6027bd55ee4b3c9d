// Selects the recorded publishes to replay, and maps their topics.

import { filterFrom } from '../../command/request.ts'
import { compilePublishFilter } from '../../filter/publish-filter.ts'
import { isInWindow } from '../clock.ts'
import type { ReplayValues, ResponseKind } from '../options.ts'
import { parseRename } from './rename-rule.ts'
import { shareOf } from '../sampling.ts'
import type { PublishOutcome } from '../source/ordered.ts'

/** Returns the topic to publish to; undefined for a publish that is left out. */
export type TopicSelector = (outcome: PublishOutcome, elapsedUs: number) => string | undefined

/** @throws {UsageError} if the filter is invalid */
export function topicSelector(values: ReplayValues): TopicSelector {
  const names = new Map(values.renamed.map((text) => text.split('=', 2) as [string, string]))
  const everyName = names.get('*')
  const rules = values.renamedBy.map(parseRename)
  const byRule = (topic: string): string => {
    for (const rule of rules) {
      const renamed = rule(topic)
      if (renamed !== undefined) return renamed
    }
    return everyName?.replace('*', () => topic) ?? topic
  }
  // Property access on the options object is too slow to repeat for every publish.
  const { skipMs, lengthMs, included, topics, excluded } = values
  const accepts = filterFrom(values.filter?.text, compilePublishFilter)
  // With a key, each message is sampled instead of each publish.
  const sample = values.sampleKey === '' ? values.sample : 1
  const includesOk = included.includes('ok')
  return (outcome, elapsedUs) => {
    const { publish, code } = outcome
    const { topic } = publish
    if (!isInWindow(elapsedUs, skipMs, lengthMs)) return undefined
    if (code === '' ? !includesOk : !included.includes(responseKindOf(code))) return undefined
    if (topics?.matches(topic) === false || excluded?.matches(topic) === true) return undefined
    if (sample < 1 && shareOf(publish.sequence) >= sample) return undefined
    if (accepts?.(outcome) === false) return undefined
    return names.get(topic) ?? byRule(topic)
  }
}

/** Classifies a response other than OK. */
function responseKindOf(code: string | undefined): ResponseKind {
  return code === undefined ? 'unknown' : 'refused'
}
