// Finds the settings of a declaration that would discard stored data.

import { causesOf, describeDiscard } from '@tsq/admin/merging'
import type { Topic } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { type DiscardHost, lossesOf, namesLimit } from './discarding.ts'
import type { Values } from './merge.ts'

/** What a declaration would write. */
export interface DeclaredChange {
  readonly topic: Topic
  readonly channel: ChannelName
  readonly ofTopic: Values
  readonly ofChannel: Values
  readonly isShared: boolean
  readonly mayRead: boolean
}

export interface DeclaredLoss {
  /** The declared settings that cause it. */
  readonly names: readonly string[]
  /** Those settings with their values. */
  readonly stated: string
  readonly effect: string
}

/** Undefined, and no promise, for a change that sets no limit. */
export function declaredLosses(
  host: DiscardHost,
  { topic, channel, ofTopic, ofChannel, isShared, mayRead }: DeclaredChange,
): Promise<DeclaredLoss[]> | undefined {
  const { settings } = topic
  // The write itself refuses damaged settings.
  if (settings.refuses(ofTopic)) return undefined
  if (!namesLimit({ topic: ofTopic, channels: new Map([[channel, ofChannel]]) })) return undefined
  // Other nodes count as if an operator had set the values, so those that an operator's hide are left out.
  const next = settings.withChanges(ofTopic, new Map([[channel, ofChannel]]))
  const inEffect = (values: Values, scope?: ChannelName): Values => {
    const [before, after] = [settings.view(scope).settings, next.view(scope).settings]
    const entries = Object.entries(values).filter(([name]) => before[name] !== after[name])
    return Object.fromEntries(entries)
  }
  const [forTopic, forChannel] = [inEffect(ofTopic), inEffect(ofChannel, channel)]
  const values = { ...forTopic, ...forChannel }
  const change = { topic: forTopic, channels: new Map([[channel, forChannel]]) }
  const proposal = { topic: topic.name, change, isShared, mayRead: () => mayRead }
  return lossesOf(host, proposal).then((losses) =>
    losses.flatMap((loss) => {
      const names = causesOf(loss.setting, values)
      const stated = names.map((name) =>
        values[name] === null ? `the reset of ${name}` : `${name}=${values[name]}`,
      )
      const effect = describeDiscard({ ...loss, channel: undefined })
      return names.length === 0 ? [] : [{ names, stated: stated.join(' with '), effect }]
    }),
  )
}
