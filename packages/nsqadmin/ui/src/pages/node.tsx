import type { ChannelStats, TopicStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { useMemo, useState } from 'react'
import { Button, Notice, Row, Tile, Tiles } from '@tsq/ui'
import { formatBytes, formatCount, plural } from '@tsq/ui/format'

import { nodeQuery, nodeSummariesQuery } from '../api/queries.ts'
import type { NodeResponse } from '../api/responses.ts'
import { Charts } from '../components/stats/charts.tsx'
import {
  clientColumns,
  clientKey,
  clientTone,
  countColumn,
  fullestOf,
  latencyColumns,
} from '../components/tables/columns.tsx'
import { FilterBox } from '../components/tables/filter-box.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { NodeReplication, ReplicatedMark } from '../components/cluster/replication.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, PausedLabel, Warnings } from '../components/ui.tsx'
import { textFilter } from '../lib/tables/filter.ts'
import { formatWait } from '../lib/stats/lag.ts'
import { channelPath, topicPath } from '../lib/routes.ts'
import { useParams } from '../state/location.ts'
import { useMayTombstone } from '../state/session.tsx'
import styles from './node.module.css'
import { channelCountColumns, TombstoneButton } from './topic.tsx'

export function NodePage({ node }: { readonly node: string }) {
  const response = useQuery(nodeQuery(node))
  return (
    <Page title={node} trail={[{ label: 'Nodes', to: '/nodes' }]}>
      <QueryResult
        query={response}
        missing={
          <Notice>
            No node {node} is running. <Link to="/nodes">All nodes</Link>
          </Notice>
        }
      >
        {(data) => <NodeTables response={data} />}
      </QueryResult>
    </Page>
  )
}

function NodeTables({ response }: { readonly response: NodeResponse }) {
  const topics = response.topics ?? []
  const depth = topics.reduce((sum, topic) => sum + fullestOf(topic).depth, 0)
  const summaries = useQuery(nodeSummariesQuery).data
  const summary = summaries?.nodes.find(({ node }) => node === response.node)
  return (
    <>
      <Warnings message={response.message} />
      <Tiles>
        <Tile label="Depth" value={formatCount(depth)} />
        <Tile label="Messages" value={formatCount(response.total_messages)} />
        <Tile label="Clients" value={formatCount(response.total_clients)} />
        <Tile label="Uptime" value={formatOptional(summary?.up_ms, formatWait)} />
        <Tile label="Memory" value={formatOptional(summary?.memory_bytes, formatBytes)} />
        <Tile
          label="On disk"
          value={formatOptional(summary?.disk_bytes, formatBytes)}
          unit={formatOptional(summary?.disk_free_bytes, (bytes) => `${formatBytes(bytes)} free`)}
        />
      </Tiles>
      {summary?.replication ? <NodeReplication replication={summary.replication} /> : undefined}
      <Charts of={{ node: response.node }} />
      <Section title={`Topics (${formatCount(topics.length)})`}>
        {topics.length === 0 ? (
          <Notice>No topics exist on this node.</Notice>
        ) : (
          <TopicList node={response.node} topics={topics} />
        )}
      </Section>
    </>
  )
}

/** Formats a value that a node may not report: NSQ's nsqd has no disk statistics. */
function formatOptional(
  value: number | null | undefined,
  format: (value: number) => string,
): string {
  return value === null || value === undefined ? '–' : format(value)
}

/** Number of topics shown at a time. */
const TOPICS_SHOWN = 25

function TopicList({
  node,
  topics,
}: {
  readonly node: string
  readonly topics: readonly TopicStats[]
}) {
  const [params] = useParams()
  const query = params.get('q') ?? ''
  const filter = useMemo(() => textFilter(query), [query])
  const matching = topics.filter((topic) => filter.matches(topic.topic_name))
  const [limit, setLimit] = useState(TOPICS_SHOWN)
  return (
    <>
      <Row>
        <FilterBox label="Filter topics" error={filter.error} />
        <span role="status">{plural(matching.length, 'topic')}</span>
      </Row>
      {matching.slice(0, limit).map((topic) => (
        <Topic key={topic.topic_name} node={node} topic={topic} />
      ))}
      {matching.length > limit ? (
        <Row>
          <Button onClick={() => setLimit(limit + TOPICS_SHOWN)}>
            Show more of {plural(matching.length, 'topic')}
          </Button>
        </Row>
      ) : undefined}
    </>
  )
}

function Topic({ node, topic }: { readonly node: string; readonly topic: TopicStats }) {
  const channels = topic.channels ?? []
  const mayTombstone = useMayTombstone()
  return (
    <section className={styles['topic']} aria-label={topic.topic_name}>
      <div className={styles['head']}>
        <h3>
          <Link to={topicPath(topic.topic_name)}>{topic.topic_name}</Link>{' '}
          {topic.replicated === true ? <ReplicatedMark /> : undefined}{' '}
          <PausedLabel isPaused={topic.paused} />
        </h3>
        <dl className={styles['numbers']}>
          <Stat label="Depth" value={formatCount(fullestOf(topic).depth)} />
          <Stat label="Messages" value={formatCount(topic.message_count)} />
          <Stat label="Channels" value={formatCount(channels.length)} />
        </dl>
        {mayTombstone ? <TombstoneButton topic={topic.topic_name} node={node} /> : undefined}
      </div>
      {channels.length === 0 ? (
        <Notice>No channels exist for this topic.</Notice>
      ) : (
        <Channels topic={topic.topic_name} channels={channels} />
      )}
    </section>
  )
}

function Stat({ label, value }: { readonly label: string; readonly value: string }) {
  return (
    <div>
      <dt>{label}</dt>
      <dd>{value}</dd>
    </div>
  )
}

interface ChannelsProps {
  readonly topic: string
  readonly channels: readonly ChannelStats[]
}

function Channels({ topic, channels }: ChannelsProps) {
  const [open, setOpen] = useState<string>()
  const columns: Column<ChannelStats>[] = [
    {
      id: 'channel',
      label: 'Channel',
      cell: (row) => (
        <>
          <Link to={channelPath(topic, row.channel_name)}>{row.channel_name}</Link>{' '}
          <PausedLabel isPaused={row.paused} />
        </>
      ),
    },
    ...channelCountColumns(),
    countColumn('connections', 'Connections', (row) => row.client_count),
    {
      id: 'clients',
      label: 'Clients',
      cell: ({ channel_name: name }) => (
        <Button
          kind="quiet"
          aria-expanded={open === name}
          aria-label={`${open === name ? 'Hide' : 'Show'} the clients of ${name}`}
          onClick={() => setOpen(open === name ? undefined : name)}
        >
          {open === name ? 'Hide' : 'Show'}
        </Button>
      ),
    },
    ...latencyColumns(channels, (row) => row.e2e_processing_latency),
  ]
  const shown = channels.find((channel) => channel.channel_name === open)
  return (
    <>
      <Table
        label={`Channels of ${topic} on this node`}
        prefix="channels."
        columns={columns}
        rows={channels}
        keyOf={(row) => row.channel_name}
      />
      {shown === undefined ? undefined : <Clients channel={shown} />}
    </>
  )
}

function Clients({ channel }: { readonly channel: ChannelStats }) {
  const clients = channel.clients ?? []
  const name = channel.channel_name
  if (clients.length === 0) {
    return <Notice>{name}: No clients connected to this channel.</Notice>
  }
  return (
    <Table
      label={`Clients of ${name}`}
      prefix="clients."
      columns={clientColumns(false)}
      rows={clients}
      keyOf={clientKey}
      toneOf={clientTone}
    />
  )
}
