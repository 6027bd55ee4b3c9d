// Topics that clients have created again after a deletion, and that lack their former settings.

import { finding, type Finding, listed, topicLink, waitText } from './finding.ts'
import type { NodeReport } from './report.ts'

export function recreatedFinding(nodes: readonly NodeReport[], topic: string): Finding {
  const affected = nodes.flatMap(({ address, topics }) => {
    const former = topics.get(topic)?.former_settings
    return former === undefined ? [] : [{ address, ...former }]
  })
  // A node that missed a change of the settings may also have missed the latest deletion.
  const [latest] = affected.toSorted((a, b) => a.deleted_age_ms - b.deleted_age_ms)
  const rows = latest!.settings
  const names = rows.map((row) => row.split('=')[0]!)
  return finding('TOPIC_RECREATED', {
    cause: `topic ${topic} was deleted ${waitText(latest!.deleted_age_ms)} ago, and is back on ${listed(affected.map(({ address }) => address))} without its former settings: ${listed(names)}`,
    advice: 'settings',
    topic,
    commands: commandsFor(topic, rows, latest!.channels ?? []).join(' && '),
    link: `${topicLink(topic)}?view=settings`,
  })
}

/** @param rows `name=value` or `channel/name=value`. */
function commandsFor(
  topic: string,
  rows: readonly string[],
  channels: readonly string[],
): string[] {
  const groups = Map.groupBy(rows, channelOf)
  // The finding ends with the last setting, so the channels that have none come first.
  const plain = channels.filter((channel) => !groups.has(channel))
  const create = (channel: string): string => `tsq channel create ${topic} ${shellWord(channel)}`
  const settings = [...groups].flatMap(([channel, some]) => {
    if (channel === '') return `tsq topic set ${topic} ${some.map(shellWord).join(' ')}`
    const values = some.map((row) => shellWord(row.slice(channel.length + 1))).join(' ')
    return [create(channel), `tsq channel set ${topic} ${channel} ${values}`]
  })
  return [...plain.map(create), ...settings]
}

/** Empty for a setting of the topic. */
function channelOf(row: string): string {
  return /^([\w.-]+)\//.exec(row)?.[1] ?? ''
}

function shellWord(text: string): string {
  return /^[\w=:/.,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
