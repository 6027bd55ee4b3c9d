// The schedules that a queue stores. There may be millions, so nsqd searches them by the start of their id.

import type { ScheduleView } from '@tsq/protocol'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import { queueSchedulesQuery } from '../../api/queries.ts'
import { useParams } from '../../state/location.ts'
import { Pager, usePaging } from '../tables/pager.tsx'
import { SearchBox } from '../tables/search-box.tsx'
import { type Column, Table } from '../tables/table.tsx'
import { Link, QueryResult, Warnings } from '../ui.tsx'

const MAX_DATA_LENGTH = 200

const timeText = (ms: number | undefined): string => (ms === undefined ? '–' : formatDate(ms))

const COLUMNS: readonly Column<ScheduleView>[] = [
  {
    id: 'id',
    label: 'Schedule',
    cell: ({ id, declared }) => (declared ? <Link to="/schedules">{id}</Link> : id),
  },
  {
    id: 'when',
    label: 'When',
    cell: ({ definition: { cron, zone, every } }) =>
      cron === undefined ? `every ${every}` : `${cron} (${zone})`,
  },
  {
    id: 'next',
    label: 'Next job',
    cell: ({ next, paused }) => (paused ? 'paused' : timeText(next)),
  },
  { id: 'last', label: 'Last job', cell: ({ last }) => timeText(last) },
  { id: 'name', label: 'Job name', cell: ({ definition }) => definition.job_name },
  {
    id: 'data',
    label: 'Data',
    isWide: true,
    cell: ({ definition }) => <code>{definition.body.slice(0, MAX_DATA_LENGTH)}</code>,
  },
]

export function QueueSchedules({ topic }: { readonly topic: string }) {
  const [params, change] = useParams()
  const prefix = params.get('q') ?? ''
  const paging = usePaging(['queue-schedules', topic, prefix])
  const query = useQuery({
    ...queueSchedulesQuery(topic, prefix, paging.after),
    placeholderData: keepPreviousData,
  })
  return (
    <>
      <SearchBox
        label="Schedule id, or its beginning"
        placeholder="digest:7"
        current={prefix}
        onSearch={(q) => change({ q, p: undefined })}
      />
      <Pager paging={paging} next={query.data?.next} isBusy={query.isPlaceholderData} />
      <QueryResult query={query}>
        {({ schedules, total, message }) => (
          <>
            <Warnings message={message} />
            <p role="status">{plural(total, 'schedule')}.</p>
            {schedules.length === 0 ? (
              <Notice>
                A queue gets schedules from its option <code>schedules</code>, and from{' '}
                <code>queue.schedule()</code>.
              </Notice>
            ) : (
              <Table
                label="Schedules of this queue"
                columns={COLUMNS}
                rows={schedules}
                keyOf={({ id }) => id}
                isStackable
              />
            )}
          </>
        )}
      </QueryResult>
    </>
  )
}
