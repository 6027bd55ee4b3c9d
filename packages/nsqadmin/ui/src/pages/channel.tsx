import type { ChannelStats } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import { channelQuery, deadQuery, settingsQuery, topicDetailQuery } from '../api/queries.ts'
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
import { QueueLabels, StopLabels } from '../components/jobs/labels.tsx'
import { QueueSchedules } from '../components/jobs/queue-schedules.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { Peek, useHasPeek } from '../components/messages/peek.tsx'
import { QueueActions } from '../components/actions/queue-actions.tsx'
import { LargestKeys } from '../components/stats/largest-keys.tsx'
import { QueueTiles } from '../components/stats/queue-tiles.tsx'
import { Replay } from '../components/messages/replay.tsx'
import { SettingsView } from '../components/settings.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, Loading, useViews, Warnings } from '../components/ui.tsx'
import { deliveryShares } from '../lib/stats/delivery.ts'
import { queueName, queueWord } from '../lib/jobs.ts'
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
  const { view, tabs } = useViews(
    `Views of this ${isQueue ? 'queue' : 'channel'}`,
    channelPath(topic, channel),
    [
      { view: 'jobs', label: 'Jobs', isAvailable: isQueue && mayRead },
      { view: 'schedules', label: 'Schedules', isAvailable: isQueue && mayRead },
      { view: 'overview', label: 'Overview', isAvailable: true },
      // For a queue, this tab would repeat its list of jobs.
      { view: 'messages', label: 'Messages', isAvailable: hasPeek && !isQueue },
      { view: 'jobs', label: 'Jobs', isAvailable: hasDead && features.has('manage_jobs') },
      { view: 'dead', label: deadLabel, isAvailable: hasDead },
      { view: 'replay', label: 'Replay', isAvailable: mayAct && features.has('replay') },
      { view: 'settings', label: 'Settings', isAvailable: features.has('settings') },
    ],
  )
  const isTopicPaused = useQuery(topicDetailQuery(topic)).data?.topic.paused === true
  const heldUntil = useHold(topic, channel, features.has('settings'))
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
        isQueue ? (
          <QueueLabels queue={{ ...queue, paused }} />
        ) : (
          <StopLabels paused={paused} topic_paused={isTopicPaused} held_until={heldUntil} />
        )
      }
      actions={
        response.data === undefined ? undefined : (
          <QueueActions
            queue={{ topic, channel }}
            queueName={queue && queueName(queue)}
            isPaused={response.data.paused}
            isHeld={heldUntil !== null}
            onDeleted={() => navigate(queue ? '/queues' : topicPath(topic))}
          />
        )
      }
    >
      {tabs}
      {view === 'messages' ? <Peek topic={topic} channels={[channel]} nodes={nodes} /> : undefined}
      {view === 'jobs' ? <Jobs topic={topic} channel={channel} isQueue={isQueue} /> : undefined}
      {view === 'schedules' ? <QueueSchedules topic={topic} /> : undefined}
      {view === 'dead' ? <DeadLettersView topic={topic} channel={channel} /> : undefined}
      {view === 'replay' ? (
        <Replay topic={topic} channel={channel} queueName={queue && queueName(queue)} />
      ) : undefined}
      {view === 'settings' ? (
        <SettingsView queue={{ topic, channel }} isQueue={isQueue} />
      ) : undefined}
      {view === 'overview' ? (
        <QueryResult
          query={response}
          missing={
            queue?.complete === false ? (
              <Notice tone="warn">The nodes of this queue are not responding.</Notice>
            ) : (
              <Notice>
                No running node has a channel {channel} of {topic}.{' '}
                <Link to={topicPath(topic)}>Go to the topic</Link>
              </Notice>
            )
          }
        >
          {(data) => (
            <ChannelTables response={data} isQueue={isQueue} at={response.dataUpdatedAt} />
          )}
        </QueryResult>
      ) : undefined}
    </Page>
  )
}

/** When the longest hold on any node ends; null without one. */
function useHold(topic: string, channel: string, enabled: boolean): number | null {
  const { data, dataUpdatedAt } = useQuery({ ...settingsQuery({ topic, channel }), enabled })
  const ends = (data?.nodes ?? []).map(({ settings }) => Date.parse(settings['hold_until']!) || 0)
  const end = Math.max(0, ...ends)
  return end > dataUpdatedAt ? end : null
}

function inQueueWords<Row>(column: Column<Row>): Column<Row> {
  const { label, band } = column
  return { ...column, label: queueWord(label), band: band && queueWord(band) }
}

interface ChannelTablesProps {
  readonly isQueue: boolean
  readonly response: ChannelResponse
  readonly at: number
}

function ChannelTables({ response, isQueue, at }: ChannelTablesProps) {
  const worded = <Row,>(columns: Column<Row>[]) => (isQueue ? columns.map(inQueueWords) : columns)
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
        isQueue={isQueue}
        depth={response.depth}
        clients={response.client_count}
        summary={detail?.channels.find(({ channel }) => channel === response.channel_name)}
      />
      <Charts
        isQueue={isQueue}
        of={{ topic: response.topic_name, channel: response.channel_name }}
      />
      <Section
        title={isQueue ? 'By node' : 'Channel'}
        aside={<Link to={topicPath(response.topic_name)}>Go to the topic</Link>}
      >
        <Table
          label={`${isQueue ? 'Queue' : 'Channel'}, by node`}
          prefix="nodes."
          columns={worded(nodeColumns(response, nodes, rates))}
          rows={nodes}
          keyOf={({ node }) => node}
          hasTotal
        />
      </Section>
      <LargestKeys topic={response.topic_name} channel={response.channel_name} />
      <Section
        title={`${isQueue ? 'Workers' : 'Client Connections'} (${formatCount(clients.length)})`}
      >
        {clients.length === 0 ? (
          <Notice>
            {isQueue ? 'No worker is connected.' : 'No clients connected to this channel'}
          </Notice>
        ) : (
          <Table
            label="Client connections"
            prefix="clients."
            columns={worded(clientColumns(true))}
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
