// Each channel's filter and dead letters. Beside NSQ's statistics they would not fit on a laptop's screen.

import type { ChannelStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import { settingsQuery, topicDetailQuery } from '../../api/queries.ts'
import { channelPath } from '../../lib/routes.ts'
import { useFeatures } from '../cluster/features.tsx'
import { Section } from '../layout/page.tsx'
import { Link } from '../ui.tsx'
import styles from './columns.module.css'
import { countColumn } from './columns.tsx'
import { type Column, Table } from './table.tsx'

const OFF = 'off'

interface ChannelFiltersProps {
  readonly topic: string
  readonly channels: readonly ChannelStats[]
  /** How many messages no filter has accepted. */
  readonly unmatched: number
}

export function ChannelFilters({ topic, channels, unmatched }: ChannelFiltersProps) {
  const columns = [...useFilterColumn(topic, channels), ...useDeadColumn(topic)]
  if (columns.length === 0 && unmatched === 0) return undefined
  const name: Column<ChannelStats> = {
    id: 'channel',
    label: 'Channel',
    sortBy: (row) => row.channel_name,
    cell: (row) => row.channel_name,
  }
  return (
    <Section title="Filters and Dead Letters">
      {unmatched === 0 ? undefined : (
        <Notice>
          No channel's filter has accepted {formatCount(unmatched)}{' '}
          {unmatched === 1 ? 'message' : 'messages'} since nsqd started. Such messages are deleted,
          unless the topic has <code>retain_for</code>.
        </Notice>
      )}
      <Table
        label="Filters and dead letters, by channel"
        prefix="filters."
        columns={[name, ...columns]}
        rows={channels}
        keyOf={(row) => row.channel_name}
        defaultSort={{ column: 'channel', descending: false }}
      />
    </Section>
  )
}

/** Empty unless a channel has a filter. If the nodes differ, it shows each of their filters. */
function useFilterColumn(topic: string, channels: readonly ChannelStats[]): Column<ChannelStats>[] {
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

/** Empty unless a channel has dead letters. */
function useDeadColumn(topic: string): Column<ChannelStats>[] {
  const sampled = useQuery(topicDetailQuery(topic)).data?.channels ?? []
  if (!sampled.some(({ dead }) => dead)) return []
  const counts = new Map(sampled.map(({ channel, dead }) => [channel, dead]))
  const cell = ({ channel_name: name }: ChannelStats) => {
    const count = counts.get(name)
    if (!count) return count ?? '–'
    return <Link to={`${channelPath(topic, name)}?view=dead`}>{formatCount(count)}</Link>
  }
  return [countColumn('dead', 'Dead Letters', (row) => counts.get(row.channel_name) ?? 0, { cell })]
}
