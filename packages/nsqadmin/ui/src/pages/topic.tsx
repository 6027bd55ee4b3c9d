import type { ChannelStats, TopicStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Button, Notice } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import type { Lag } from '../../../src/api.ts'
import { tombstone } from '../api/actions.ts'
import { topicDetailQuery, topicQuery } from '../api/queries.ts'
import type { TopicResponse } from '../api/responses.ts'
import { BulkActions } from '../components/actions/bulk-actions.tsx'
import { Charts } from '../components/stats/charts.tsx'
import {
  countColumn,
  depthColumns,
  fullestOf,
  lagColumn,
  latencyColumns,
  rateColumn,
  rateText,
} from '../components/tables/columns.tsx'
import { ChannelFilters } from '../components/tables/channel-filters.tsx'
import { useAbsences } from '../components/cluster/absences.tsx'
import { useFeatures } from '../components/cluster/features.tsx'
import { hostColumn } from '../components/tables/host-column.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { Partitions } from '../components/cluster/partitions.tsx'
import { Peek, useHasPeek } from '../components/messages/peek.tsx'
import { FindMessage } from '../components/messages/find-message.tsx'
import { PublishForm } from '../components/messages/publish-form.tsx'
import { QueueActions } from '../components/actions/queue-actions.tsx'
import { QueueTiles } from '../components/stats/queue-tiles.tsx'
import { NewChannel } from '../components/messages/replay.tsx'
import { DurabilityLabel, ReplicatedLabel } from '../components/cluster/replication.tsx'
import { SettingsView } from '../components/settings.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { Tail } from '../components/messages/tail.tsx'
import { QueryResult, Link, PausedLabel, useViews, Warnings } from '../components/ui.tsx'
import { channelPath, topicPath } from '../lib/routes.ts'
import { useConfirm } from '../state/confirm.tsx'
import { navigate } from '../state/location.ts'
import { useMay, useMayTombstone } from '../state/session.tsx'
import { useRates } from '../state/use-rates.ts'

const NONE: ReadonlySet<string> = new Set()

export function TopicPage({ topic }: { readonly topic: string }) {
  const response = useQuery(topicQuery(topic))
  const detail = useQuery(topicDetailQuery(topic))
  const mayAct = useMay('operator')
  const nodes = (response.data?.nodes ?? []).map(({ node }) => node)
  const channels = (response.data?.channels ?? []).map((channel) => channel.channel_name)
  const hasPeek = useHasPeek({ topic, channels, nodes })
  const features = useFeatures(topic)
  const { view, tabs } = useViews('Views of this topic', topicPath(topic), [
    { view: 'overview', label: 'Overview', isAvailable: true },
    { view: 'messages', label: 'Messages', isAvailable: hasPeek },
    { view: 'find', label: 'Find', isAvailable: mayAct && features.has('find_message') },
    { view: 'tail', label: 'Live tail', isAvailable: mayAct },
    { view: 'publish', label: 'Publish', isAvailable: mayAct },
    { view: 'settings', label: 'Settings', isAvailable: features.has('settings') },
    { view: 'new-channel', label: 'New channel', isAvailable: mayAct && features.has('replay') },
  ])
  return (
    <Page
      title={topic}
      trail={[{ label: 'Topics', to: '/topics' }]}
      labels={
        <>
          <ReplicatedLabel topic={detail.data?.topic} />
          <DurabilityLabel topic={detail.data?.topic} />
          <PausedLabel isPaused={response.data?.paused === true} />
        </>
      }
      actions={
        response.data === undefined ? undefined : (
          <QueueActions
            queue={{ topic }}
            isPaused={response.data.paused}
            onDeleted={() => navigate('/topics')}
          />
        )
      }
    >
      {tabs}
      {view === 'messages' ? <Peek topic={topic} channels={channels} nodes={nodes} /> : undefined}
      {view === 'find' ? <FindMessage topic={topic} /> : undefined}
      {view === 'tail' ? <Tail topic={topic} /> : undefined}
      {view === 'publish' ? <PublishForm topic={topic} nodes={nodes} /> : undefined}
      {view === 'settings' ? <SettingsView queue={{ topic }} /> : undefined}
      {view === 'new-channel' ? <NewChannel topic={topic} /> : undefined}
      {view === 'overview' ? (
        <QueryResult
          query={response}
          missing={
            <Notice>
              No running node has a topic {topic}. It may have been deleted.{' '}
              <Link to="/topics">All topics</Link>
            </Notice>
          }
        >
          {(data) => <TopicTables topic={topic} response={data} at={response.dataUpdatedAt} />}
        </QueryResult>
      ) : undefined}
    </Page>
  )
}

interface TopicTablesProps {
  readonly topic: string
  readonly response: TopicResponse
  readonly at: number
}

function TopicTables({ topic, response, at }: TopicTablesProps) {
  const nodes = response.nodes ?? []
  const channels = response.channels ?? []
  const rates = useRates(
    new Map([
      ['total', response.message_count],
      ...nodes.map((one): [string, number] => [`node ${one.node}`, one.message_count]),
      ...channels.map((one): [string, number] => [
        `channel ${one.channel_name}`,
        one.message_count,
      ]),
    ]),
    at,
  )
  const detail = useQuery(topicDetailQuery(topic)).data
  const isCertain = useAbsences().length === 0
  const lags = new Map((detail?.channels ?? []).map(({ channel, lag }) => [channel, lag]))
  return (
    <>
      <Warnings message={response.message} />
      <QueueTiles
        depth={fullestOf(response).depth}
        clients={channels.reduce((count, channel) => count + channel.client_count, 0)}
        summary={detail?.topic}
      />
      <Charts of={{ topic }} />
      <Partitions partitions={detail?.partitions} />
      <Section title="Topic Message Queue">
        {nodes.length === 0 ? (
          <Notice>
            {isCertain ? 'No producers exist for this topic.' : 'No running node has this topic.'}{' '}
            See <Link to="/lookup">Lookup</Link>.
          </Notice>
        ) : (
          <NodeTable topic={topic} response={response} nodes={nodes} rates={rates} />
        )}
      </Section>
      <Section title="Channel Message Queues">
        {channels.length === 0 ? (
          <Notice>
            {isCertain
              ? 'No channels exist for this topic. Messages will queue at the topic until a channel is created.'
              : 'The running nodes have no channel of this topic. A missing node may have some.'}
          </Notice>
        ) : (
          <ChannelTable topic={topic} channels={channels} lags={lags} rates={rates} />
        )}
      </Section>
      <ChannelFilters topic={topic} channels={channels} unmatched={response.unmatched_count ?? 0} />
    </>
  )
}

interface NodeTableProps {
  readonly topic: string
  readonly response: TopicStats
  readonly nodes: readonly TopicStats[]
  readonly rates: ReadonlyMap<string, number>
}

function NodeTable({ topic, response, nodes, rates }: NodeTableProps) {
  const columns: Column<TopicStats>[] = [
    hostColumn(),
    ...depthColumns(fullestOf, fullestOf(response)),
    countColumn('messages', 'Messages', (row) => row.message_count, {
      total: formatCount(response.message_count),
    }),
    rateColumn('rate', 'Rate/s', ({ node }) => rates.get(`node ${node}`), {
      total: rateText(rates.get('total')),
    }),
    countColumn('channels', 'Channels', ({ channels }) => (channels ?? []).length, {
      total: formatCount((response.channels ?? []).length),
    }),
    ...latencyColumns(nodes, (row) => row.e2e_processing_latency, response.e2e_processing_latency),
    ...useTombstoneColumn(topic),
  ]
  return (
    <Table
      label="Topic message queue, by node"
      prefix="nodes."
      columns={columns}
      rows={nodes}
      keyOf={({ node }) => node}
      hasTotal
    />
  )
}

function useTombstoneColumn(topic: string): Column<TopicStats>[] {
  const isAllowed = useMayTombstone()
  if (!isAllowed) return []
  const cell = ({ node }: TopicStats) => <TombstoneButton topic={topic} node={node} />
  return [{ id: 'tombstone', label: 'Tombstone', cell }]
}

interface TombstoneButtonProps {
  readonly topic: string
  readonly node: string
}

export function TombstoneButton({ topic, node }: TombstoneButtonProps) {
  const confirmAction = useConfirm()
  return (
    <Button
      kind="quiet"
      aria-label={`Tombstone ${topic} on ${node}`}
      title="Tombstone this topic on this node"
      onClick={() =>
        confirmAction({
          title: `Tombstone ${topic} on ${node}?`,
          verb: 'Tombstone',
          typed: topic,
          change: tombstone(topic, node),
        })
      }
    >
      ✘
    </Button>
  )
}

interface ChannelTableProps {
  readonly topic: string
  readonly channels: readonly ChannelStats[]
  readonly lags: ReadonlyMap<string, Lag>
  readonly rates: ReadonlyMap<string, number>
}

function ChannelTable({ topic, channels, lags, rates }: ChannelTableProps) {
  const mayAct = useMay('operator')
  const [selected, setSelected] = useState(NONE)
  const targets = channels
    .filter(({ channel_name: name }) => selected.has(name))
    .map(({ channel_name: channel }) => ({ topic, channel }))
  const columns: Column<ChannelStats>[] = [
    {
      id: 'channel',
      label: 'Channel',
      sortBy: (row) => row.channel_name,
      cell: (row) => (
        <>
          <Link to={channelPath(topic, row.channel_name)}>{row.channel_name}</Link>{' '}
          <PausedLabel isPaused={row.paused} />
        </>
      ),
    },
    lagColumn((row) => lags.get(row.channel_name)),
    ...channelCountColumns(),
    rateColumn('rate', 'Rate/s', (row) => rates.get(`channel ${row.channel_name}`)),
    countColumn('connections', 'Connections', (row) => row.client_count),
    ...latencyColumns(channels, (row) => row.e2e_processing_latency),
  ]
  return (
    <>
      {targets.length === 0 ? undefined : (
        <BulkActions kind="channel" targets={targets} onDone={() => setSelected(NONE)} />
      )}
      <Table
        label="Channels of this topic"
        prefix="channels."
        columns={columns}
        rows={channels}
        keyOf={(row) => row.channel_name}
        defaultSort={{ column: 'channel', descending: false }}
        selection={mayAct ? { selected, onChange: setSelected } : undefined}
      />
    </>
  )
}

function totalText(count: number | undefined): string | undefined {
  return count === undefined ? undefined : formatCount(count)
}

/** @param total the channel on all nodes together, for a row of totals */
export function channelCountColumns(total?: ChannelStats, band?: string): Column<ChannelStats>[] {
  return [
    // The split between memory and disk appears only on the channel's own page.
    ...depthColumns((channel: ChannelStats) => channel, total, band).slice(0, total ? 2 : 1),
    countColumn('in-flight', 'In-Flight', (row) => row.in_flight_count, {
      total: totalText(total?.in_flight_count),
      band,
    }),
    countColumn('deferred', 'Deferred', (row) => row.deferred_count, {
      total: totalText(total?.deferred_count),
      band,
    }),
    countColumn('requeued', 'Requeued', (row) => row.requeue_count, {
      total: totalText(total?.requeue_count),
      band: band && 'Statistics',
    }),
    countColumn('timed-out', 'Timed Out', (row) => row.timeout_count, {
      total: totalText(total?.timeout_count),
      band: band && 'Statistics',
    }),
    countColumn('messages', 'Messages', (row) => row.message_count, {
      total: totalText(total?.message_count),
      band: band && 'Statistics',
    }),
  ]
}
