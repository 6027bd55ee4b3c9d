// Selects the recorded publishes to replay, and maps their topics.

import type { ReplayValues, ResponseKind } from './options.ts'
import { parseRename } from './rename-rule.ts'
import { shareOf } from './sampling.ts'
import type { PublishOutcome } from './source/ordered.ts'

export function topicSelector(
  values: ReplayValues,
): (outcome: PublishOutcome) => string | undefined {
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
  const { skipMs, lengthMs, included, topics, excluded, filter } = values
  // With a key, each message is sampled instead of each publish.
  const sample = values.sampleKey === '' ? values.sample : 1
  const includesOk = included.includes('ok')
  let firstAt = Number.NaN
  return (outcome) => {
    const { publish, code } = outcome
    const { at, topic } = publish
    if (Number.isNaN(firstAt)) firstAt = at
    const playedMs = (at - firstAt) / 1_000 - skipMs
    if (playedMs < 0 || (lengthMs > 0 && playedMs >= lengthMs)) return undefined
    if (code === '' ? !includesOk : !included.includes(responseKindOf(code))) return undefined
    if (topics?.matches(topic) === false || excluded?.matches(topic) === true) return undefined
    if (sample < 1 && shareOf(publish.sequence) >= sample) return undefined
    if (filter?.accepts(outcome) === false) return undefined
    return names.get(topic) ?? byRule(topic)
  }
}

/** Classifies a response other than OK. */
function responseKindOf(code: string | undefined): ResponseKind {
  return code === undefined ? 'unknown' : 'refused'
}
