// Two filtered channels, which divide the messages of the NSQ clients between them.

import type { Random } from '@tsq/testing'

import { TOPIC } from '../../partitions/topic.ts'
import type { Stage } from '../stage.ts'

const VALUES = 'c1*,c4,c7'
const isListed = (key: string): boolean => /^c(?:1.*|4|7)$/.test(key)

const FILTERS = [
  { name: 'listed', operator: 'in', language: 'go', matches: isListed },
  {
    name: 'unlisted',
    operator: 'not in',
    language: 'python',
    matches: (key: string) => !isListed(key),
  },
] as const

function setFilter(
  stage: Stage,
  { name, operator }: (typeof FILTERS)[number],
  values: string,
): Promise<string> {
  return stage.tsq(
    'channel',
    'set',
    '--yes',
    TOPIC,
    name,
    `filter=json:/customer ${operator} ${values}`,
  )
}

export async function addFilteredChannels(stage: Stage): Promise<void> {
  for (const filter of FILTERS) {
    const { name, language, matches } = filter
    await stage.tsq('channel', 'create', TOPIC, name)
    const channel = { name, matches, fromMs: performance.now(), deliveries: [] }
    // The filter must also apply to messages that are waiting.
    stage.workload.publishAll()
    await setFilter(stage, filter, VALUES)
    stage.filtered.push(channel)
    stage.application.startConsumer(language, channel)
  }
}

/** No message has the added value, so the channel must get the same ones, including those that are waiting. */
export async function changeFilter(stage: Stage, random: Random): Promise<void> {
  const filter = random.pick(FILTERS)
  await stage.tsq('channel', 'pause', TOPIC, filter.name)
  stage.workload.publishAll()
  try {
    await setFilter(stage, filter, `${VALUES},unused-${random.below(1_000_000)}`)
  } finally {
    await stage.tsq('channel', 'unpause', TOPIC, filter.name)
  }
}
