import { useQuery } from '@tanstack/react-query'
import { Badge, Notice, Tile, Tiles } from '@tsq/ui'
import { formatCount, formatDate, formatRate } from '@tsq/ui/format'

import type { NodeProblem, Overview } from '../../../src/api.ts'
import type { QueueRow } from '../../../src/queue-api.ts'
import { overviewQuery, queuesQuery } from '../api/queries.ts'
import { QueueTable } from '../components/jobs/queue-table.tsx'
import { Charts } from '../components/stats/charts.tsx'
import { Page, Section } from '../components/layout/page.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { TOPIC_COLUMNS } from '../components/tables/topic-columns.tsx'
import { QueryResult, Link, Notices, Warnings } from '../components/ui.tsx'
import { reasonOf } from '../lib/explain.ts'
import { nodePath } from '../lib/routes.ts'

const MAX_QUEUES = 10

export function OverviewPage() {
  const overview = useQuery(overviewQuery)
  return (
    <Page title="Overview">
      <QueryResult query={overview}>{(data) => <Cluster overview={data} />}</QueryResult>
    </Page>
  )
}

const PROBLEM_COLUMNS: readonly Column<NodeProblem>[] = [
  {
    id: 'node',
    label: 'Node',
    cell: ({ node, kind }) => (kind === 'nsqd' ? <Link to={nodePath(node)}>{node}</Link> : node),
  },
  { id: 'kind', label: 'Kind', cell: ({ kind }) => <Badge>{kind}</Badge> },
  { id: 'since', label: 'Since', cell: ({ since }) => formatDate(since) },
  { id: 'error', label: 'Error', isWide: true, cell: ({ error }) => reasonOf(error) },
]

function Cluster({ overview }: { readonly overview: Overview }) {
  const { rates, problems } = overview
  // Omit warnings that the table of problems already shows.
  const warnings = overview.warnings.filter(
    ({ text }) => !problems.some(({ error }) => text.includes(error)),
  )
  return (
    <>
      {problems.length === 0 ? <Warnings message={overview.message} /> : undefined}
      <Notices warnings={warnings} />
      <Tiles>
        <Tile label="Depth" value={formatCount(overview.depth)} />
        <Tile label="In flight" value={formatCount(overview.in_flight_count)} />
        <Tile label="Deferred" value={formatCount(overview.deferred_count)} />
        <Tile label="Publish" value={formatRate(rates.publish)} unit="/s" />
        <Tile label="Deliver" value={formatRate(rates.deliver)} unit="/s" />
        <Tile label="Finish" value={formatRate(rates.finish)} unit="/s" />
        <Tile label="Requeue" value={formatRate(rates.requeue)} unit="/s" />
        <Tile label="Timeout" value={formatRate(rates.timeout)} unit="/s" />
        <Tile label="Nodes" value={formatCount(overview.node_count)} />
        <Tile label="Topics" value={formatCount(overview.topic_count)} />
        <Tile label="Channels" value={formatCount(overview.channel_count)} />
        <Tile label="Clients" value={formatCount(overview.client_count)} />
      </Tiles>
      {problems.length === 0 ? undefined : (
        <Section title="Not responding">
          <Table
            label="Nodes that are not responding"
            columns={PROBLEM_COLUMNS}
            rows={problems}
            keyOf={({ kind, node }) => `${kind} ${node}`}
            toneOf={() => 'bad'}
          />
        </Section>
      )}
      <Queues />
      <Charts of={{}} />
      <Section title="Deepest topics" aside={<Link to="/topics?sort=-depth">All topics</Link>}>
        {overview.top_topics.length === 0 ? (
          <NoTopics />
        ) : (
          <Table
            label="Deepest topics"
            columns={TOPIC_COLUMNS}
            rows={overview.top_topics}
            keyOf={({ topic }) => topic}
          />
        )}
      </Section>
    </>
  )
}

/** A cluster without queues has no such section. Of many, it shows those that need attention. */
function Queues() {
  const queues = useQuery(queuesQuery).data?.queues ?? []
  if (queues.length === 0) return undefined
  const byUrgency = queues.toSorted(
    (a, b) =>
      Number(isStopped(b)) - Number(isStopped(a)) || b.dead - a.dead || b.waiting - a.waiting,
  )
  const shown = new Set(byUrgency.slice(0, MAX_QUEUES))
  return (
    <Section
      title="Queues"
      aside={<Link to="/queues">All queues ({formatCount(queues.length)})</Link>}
    >
      <QueueTable queues={queues.filter((queue) => shown.has(queue))} />
    </Section>
  )
}

function isStopped(queue: QueueRow): boolean {
  return queue.paused || queue.topic_paused || queue.held_until !== null
}

export function NoTopics() {
  return (
    <Notice>
      No Topics Found. A topic is created when something is published to it, or on the{' '}
      <Link to="/lookup">Lookup</Link> page.
    </Notice>
  )
}
