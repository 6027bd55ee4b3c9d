// The columns of a topic's channels that NSQ's statistics lack.

import type { ChannelStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { formatCount } from '@tsq/ui/format'

import { settingsQuery, topicDetailQuery } from '../../api/queries.ts'
import { channelPath } from '../../lib/routes.ts'
import { useFeatures } from '../cluster/features.tsx'
import { Link } from '../ui.tsx'
import styles from './columns.module.css'
import { countColumn } from './columns.tsx'
import type { Column } from './table.tsx'

const OFF = 'off'

/** Empty unless a channel has a filter. If the nodes differ, it shows each of their filters. */
export function useFilterColumn(
  topic: string,
  channels: readonly ChannelStats[],
): Column<ChannelStats>[] {
  const enabled = useFeatures(topic).has('settings')
  const nodes = useQuery({ ...settingsQuery({ topic }), enabled }).data?.nodes ?? []
  const filtersOf = ({ channel_name: name }: ChannelStats): string[] => [
    ...new Set(nodes.map((node) => node.channels[name]?.['filter'] ?? OFF)),
  ]
  if (channels.flatMap(filtersOf).every((filter) => filter === OFF)) return []
  const cell = (row: ChannelStats) =>
    filtersOf(row).map((filter) => (
      <div key={filter} className={styles['filter']}>
        {filter === OFF ? 'all messages' : <code>{filter}</code>}
      </div>
    ))
  return [{ id: 'filter', label: 'Filter', cell }]
}

/** Empty if no node has dead letters as a feature. */
export function useDeadColumn(topic: string): Column<ChannelStats>[] {
  const isSupported = useFeatures(topic).has('dead')
  const sampled = useQuery(topicDetailQuery(topic)).data?.channels ?? []
  if (!isSupported) return []
  const counts = new Map(sampled.map(({ channel, dead }) => [channel, dead]))
  const cell = ({ channel_name: name }: ChannelStats) => {
    const count = counts.get(name)
    if (!count) return count ?? '–'
    return <Link to={`${channelPath(topic, name)}?view=dead`}>{formatCount(count)}</Link>
  }
  return [countColumn('dead', 'Dead Letters', (row) => counts.get(row.channel_name) ?? 0, { cell })]
}
