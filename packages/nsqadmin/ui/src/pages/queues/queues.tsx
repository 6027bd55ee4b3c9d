import { useQuery } from '@tanstack/react-query'
import { Notice, Row } from '@tsq/ui'

import type { QueueSummaries } from '../../../../src/queue-api.ts'
import { queuesQuery } from '../../api/queries.ts'
import { QueueTable } from '../../components/jobs/queue-table.tsx'
import { Page } from '../../components/layout/page.tsx'
import { FilterBox } from '../../components/tables/filter-box.tsx'
import { Link, QueryResult, Warnings } from '../../components/ui.tsx'
import { queueName } from '../../lib/jobs.ts'
import { textFilter } from '../../lib/tables/filter.ts'
import { useParams } from '../../state/location.ts'

export function QueuesPage() {
  const query = useQuery(queuesQuery)
  return (
    <Page title="Queues">
      <Warnings message={query.data?.message} />
      <QueryResult query={query}>{(data) => <QueueList {...data} />}</QueryResult>
    </Page>
  )
}

function QueueList({ queues, message }: QueueSummaries) {
  const [params] = useParams()
  const filter = textFilter(params.get('q') ?? '')
  const shown = queues.filter((queue) => filter.matches(queueName(queue)))
  if (queues.length === 0) {
    return (
      <Notice>
        No node {message === '' ? '' : 'that responded '}reports a queue. One appears here when an
        application opens a <code>Queue</code>. Other channels are under{' '}
        <Link to="/topics">Topics</Link>.
      </Notice>
    )
  }
  return (
    <>
      <Row>
        <FilterBox label="Filter queues" error={filter.error} />
      </Row>
      {shown.length === 0 ? (
        <Notice>No queue matches the filter.</Notice>
      ) : (
        <QueueTable queues={shown} />
      )}
    </>
  )
}
