// Which of the recorded publishes are played, and to which topic.

import type { Answer, ReplayValues } from './options.ts'
import { shareOf } from './sampling.ts'
import type { Answered } from './source/ordered.ts'

export function chooser(values: ReplayValues): (answered: Answered) => string | undefined {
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
  // What the command line gave is slow to look into for every publish.
  const { skipMs, lengthMs, included, topics, excluded, filter } = values
  // With a key, each message is sampled instead of each publish.
  const sample = values.sampleKey === '' ? values.sample : 1
  const includesOk = included.includes('ok')
  let firstAt = Number.NaN
  return (answered) => {
    const { publish, code } = answered
    const { at, topic } = publish
    if (Number.isNaN(firstAt)) firstAt = at
    const playedMs = (at - firstAt) / 1_000 - skipMs
    if (playedMs < 0 || (lengthMs > 0 && playedMs >= lengthMs)) return undefined
    if (code === '' ? !includesOk : !included.includes(answerOf(code))) return undefined
    if (topics?.matches(topic) === false || excluded?.matches(topic) === true) return undefined
    if (sample < 1 && shareOf(publish.sequence) >= sample) return undefined
    if (filter?.accepts(answered) === false) return undefined
    return names.get(topic) ?? byRule(topic)
  }
}

/** What is not OK. */
function answerOf(code: string | undefined): Answer {
  return code === undefined ? 'unknown' : 'refused'
}

/**
 * Reads `s/expression/replacement/`. Any sign may stand for the slash.
 *
 * @returns what a topic becomes; undefined where the expression doesn't fit
 * @throws {Error}
 */
export function parseRename(rule: string): (topic: string) => string | undefined {
  const [, , expression, replacement] = /^s([^\w\s])(.+)\1(.+)\1$/.exec(rule) ?? []
  if (expression === undefined || replacement === undefined) {
    throw new Error(`${rule} must have the form s/^(.*)$/replay_$1/`)
  }
  const pattern = new RegExp(expression)
  return (topic) => (pattern.test(topic) ? topic.replace(pattern, replacement) : undefined)
}
