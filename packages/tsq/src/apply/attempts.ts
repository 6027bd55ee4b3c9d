// Whether a file's `max_attempts` can lose messages depends on settings that the file may not have,
// such as an operator's `max_reported_attempts`.

import type { EffectiveSettings } from '@tsq/admin/api'
import { attemptsWarning } from '@tsq/broker'

import type { Plan } from './plan.ts'
import { overridesOf, type RunningCluster } from './running.ts'
import { headerOf, type Settings, type Topology, type WantedTopic } from './topology.ts'

type Attempts = Parameters<typeof attemptsWarning>[1][number]

const REPORTED = 'max_reported_attempts'

/** Warns of the channels that go-nsq and pynsq would lose messages of, once the file is applied. */
export async function warnOfAttempts(
  cluster: RunningCluster,
  { topics }: Topology,
  { running }: Plan,
): Promise<void> {
  for (const topic of topics) {
    const existing = running.get(topic.name)?.channels.map(({ name }) => name)
    const read = async (channel: string | undefined): Promise<Attempts> => {
      const known = channel !== undefined && existing?.includes(channel) ? channel : undefined
      const now = existing && (await cluster.settings(topic.name, known)).nodes[0]
      return attemptsAfter(topic, channel, now, known !== undefined)
    }
    const check = async (
      path: readonly string[],
      table: Settings,
      channels: readonly (string | undefined)[],
    ): Promise<void> => {
      if (!(Number(table['max_attempts']) > 0 || REPORTED in table)) return
      for (const text of attemptsWarning(table, await Promise.all(channels.map(read))))
        cluster.warnings.add(`${headerOf(['topics', topic.name, ...path])} ${text}`)
    }
    const all = new Set([...(existing ?? []), ...topic.channels.map(({ name }) => name)])
    await check([], topic.settings, all.size > 0 ? [...all] : [undefined])
    for (const { name, settings } of topic.channels)
      await check(['channels', name], settings, [name])
  }
}

/** @param now the settings of the channel if it `exists`, and otherwise those of its topic. */
function attemptsAfter(
  topic: WantedTopic,
  channel: string | undefined,
  now: EffectiveSettings | undefined,
  exists: boolean,
): Attempts {
  const { [REPORTED]: reported, ...others } = now?.settings ?? {}
  const isStated = now !== undefined && (REPORTED in now.own || REPORTED in now.from)
  const values: Settings = {
    ...others,
    ...(isStated && { [REPORTED]: reported! }),
    ...topic.settings,
    ...(exists && now && Object.fromEntries(overridesOf(now, 'operator'))),
    ...topic.channels.find(({ name }) => name === channel)?.settings,
  }
  return {
    maxAttempts: Number(values['max_attempts']) || 0,
    // Unless it is stated, nsqd reports no attempt at which these clients give up.
    maxReportedAttempts: Number(values[REPORTED] ?? 1),
  }
}
