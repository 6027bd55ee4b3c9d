import type { ChannelStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import { channelQuery, deadQuery, topicDetailQuery } from '../api/queries.ts'
import type { ChannelResponse } from '../api/responses.ts'
import { Charts } from '../components/stats/charts.tsx'
import {
  clientColumns,
  clientKey,
  clientTone,
  countColumn,
  DeliveryBar,
  latencyColumns,
  rateColumn,
  rateText,
} from '../components/tables/columns.tsx'
import { DeadLettersView } from '../components/messages/dead-letters.tsx'
import { useFeatures } from '../components/cluster/features.tsx'
import { hostColumn } from '../components/tables/host-column.tsx'
import { Jobs } from '../components/jobs/jobs.tsx'
import { QueueLabels } from '../components/jobs/labels.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { Peek, useHasPeek } from '../components/messages/peek.tsx'
import { QueueActions } from '../components/actions/queue-actions.tsx'
import { LargestKeys } from '../components/stats/largest-keys.tsx'
import { QueueTiles } from '../components/stats/queue-tiles.tsx'
import { Replay } from '../components/messages/replay.tsx'
import { SettingsView } from '../components/settings.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, Loading, PausedLabel, useViews, Warnings } from '../components/ui.tsx'
import { deliveryShares } from '../lib/stats/delivery.ts'
import { queueName } from '../lib/jobs.ts'
import { maySee } from '../lib/roles.ts'
import { channelPath, topicPath } from '../lib/routes.ts'
import { navigate } from '../state/location.ts'
import { useMay, useSession } from '../state/session.tsx'
import { useQueue } from '../state/use-queue.ts'
import { useRates } from '../state/use-rates.ts'
import { channelCountColumns } from './topic.tsx'

interface ChannelPageProps {
  readonly topic: string
  readonly channel: string
}

/** A channel that is a job queue goes by the queue's name, and has one list for all its jobs. */
export function ChannelPage({ topic, channel }: ChannelPageProps) {
  const { queue, isLoaded } = useQueue({ topic, channel })
  const isQueue = queue !== undefined
  const response = useQuery(channelQuery(topic, channel))
  const nodes = (response.data?.nodes ?? []).map(({ node }) => node)
  const hasPeek = useHasPeek({ topic, channels: [channel], nodes })
  const features = useFeatures(topic)
  const mayAct = useMay('operator')
  const mayRead = maySee(useSession(), 'operator')
  const hasDead = !isQueue && mayRead && features.has('dead')
  const dead = useQuery({ ...deadQuery(topic, channel), enabled: isLoaded && hasDead })
  const deadLabel = dead.data?.count
    ? `Dead letters (${formatCount(dead.data.count)})`
    : 'Dead letters'
  const { view, tabs } = useViews('Views of this channel', channelPath(topic, channel), [
    { view: 'jobs', label: 'Jobs', isAvailable: isQueue && mayRead },
    { view: 'overview', label: 'Overview', isAvailable: true },
    // For a queue, this tab would repeat its list of jobs.
    { view: 'messages', label: 'Messages', isAvailable: hasPeek && !isQueue },
    { view: 'jobs', label: 'Jobs', isAvailable: hasDead && features.has('manage_jobs') },
    { view: 'dead', label: deadLabel, isAvailable: hasDead },
    { view: 'replay', label: 'Replay', isAvailable: mayAct && features.has('replay') },
    { view: 'settings', label: 'Settings', isAvailable: features.has('settings') },
  ])
  if (!isLoaded) return <Loading />
  const paused = response.data?.paused ?? queue?.paused ?? false
  const channelTrail = [
    { label: 'Topics', to: '/topics' },
    { label: topic, to: topicPath(topic) },
  ]
  return (
    <Page
      title={isQueue ? queueName(queue) : channel}
      trail={isQueue ? [{ label: 'Queues', to: '/queues' }] : channelTrail}
      labels={
        isQueue ? <QueueLabels queue={{ ...queue, paused }} /> : <PausedLabel isPaused={paused} />
      }
      actions={
        response.data === undefined ? undefined : (
          <QueueActions
            queue={{ topic, channel }}
            queueName={queue && queueName(queue)}
            isPaused={response.data.paused}
            onDeleted={() => navigate(topicPath(topic))}
          />
        )
      }
    >
      {tabs}
      {view === 'messages' ? <Peek topic={topic} channels={[channel]} nodes={nodes} /> : undefined}
      {view === 'jobs' ? <Jobs topic={topic} channel={channel} isQueue={isQueue} /> : undefined}
      {view === 'dead' ? <DeadLettersView topic={topic} channel={channel} /> : undefined}
      {view === 'replay' ? <Replay topic={topic} channel={channel} /> : undefined}
      {view === 'settings' ? <SettingsView queue={{ topic, channel }} /> : undefined}
      {view === 'overview' ? (
        <QueryResult
          query={response}
          missing={
            queue?.complete === false ? (
              <Notice tone="warn">The nodes of this queue are not responding.</Notice>
            ) : (
              <Notice>
                There is no channel {channel} of {topic}.{' '}
                <Link to={topicPath(topic)}>Go to the topic</Link>
              </Notice>
            )
          }
        >
          {(data) => <ChannelTables response={data} at={response.dataUpdatedAt} />}
        </QueryResult>
      ) : undefined}
    </Page>
  )
}

interface ChannelTablesProps {
  readonly response: ChannelResponse
  readonly at: number
}

function ChannelTables({ response, at }: ChannelTablesProps) {
  const nodes = response.nodes ?? []
  const clients = response.clients ?? []
  const rates = useRates(
    new Map([
      ['total', response.message_count],
      ...nodes.map((one): [string, number] => [one.node, one.message_count]),
    ]),
    at,
  )
  const detail = useQuery(topicDetailQuery(response.topic_name)).data
  return (
    <>
      <Warnings message={response.message} />
      <QueueTiles
        depth={response.depth}
        clients={response.client_count}
        summary={detail?.channels.find(({ channel }) => channel === response.channel_name)}
      />
      <Charts of={{ topic: response.topic_name, channel: response.channel_name }} />
      <Section
        title="Channel"
        aside={<Link to={topicPath(response.topic_name)}>Go to the topic</Link>}
      >
        <Table
          label="Channel, by node"
          prefix="nodes."
          columns={nodeColumns(response, nodes, rates)}
          rows={nodes}
          keyOf={({ node }) => node}
          hasTotal
        />
      </Section>
      <LargestKeys topic={response.topic_name} channel={response.channel_name} />
      <Section title={`Client Connections (${formatCount(clients.length)})`}>
        {clients.length === 0 ? (
          <Notice>No clients connected to this channel</Notice>
        ) : (
          <Table
            label="Client connections"
            prefix="clients."
            columns={clientColumns(true)}
            rows={clients}
            keyOf={clientKey}
            toneOf={clientTone}
          />
        )}
      </Section>
    </>
  )
}

function nodeColumns(
  response: ChannelStats,
  nodes: readonly ChannelStats[],
  rates: ReadonlyMap<string, number>,
): Column<ChannelStats>[] {
  const delivery: Column<ChannelStats> = {
    id: 'delivery',
    label: 'Delivery',
    band: 'Statistics',
    cell: (row) => <DeliveryBar channel={row} />,
    total: <DeliveryBar channel={response} />,
  }
  return [
    hostColumn(),
    ...channelCountColumns(response, 'Message Queues'),
    rateColumn('rate', 'Rate/s', ({ node }) => rates.get(node), {
      total: rateText(rates.get('total')),
      band: 'Statistics',
    }),
    countColumn('connections', 'Connections', (row) => row.client_count, {
      total: formatCount(response.client_count),
      band: 'Statistics',
    }),
    ...(deliveryShares(response).length > 0 ? [delivery] : []),
    ...latencyColumns(nodes, (row) => row.e2e_processing_latency, response.e2e_processing_latency),
  ]
}
