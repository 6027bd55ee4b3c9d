// The children of a job, as they run.

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Badge, Panel } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import type { ChildJob, JobDetail } from '../../../../src/queue-api.ts'
import { childrenQuery } from '../../api/queries.ts'
import { jobPath } from '../../lib/routes.ts'
import { Pager, usePaging } from '../tables/pager.tsx'
import { type Column, Table } from '../tables/table.tsx'
import { Link, QueryResult, Warnings } from '../ui.tsx'

const MAX_REPORT_LENGTH = 200

interface JobChildrenProps {
  readonly topic: string
  readonly channel: string
  readonly job: JobDetail
}

export function JobChildren({ topic, channel, job }: JobChildrenProps) {
  const address = { topic, channel, id: job.id, node: job.node }
  const paging = usePaging(['children', address])
  const query = useQuery({
    ...childrenQuery(address, paging.after),
    placeholderData: keepPreviousData,
  })
  const { ended = 0, total = 0 } = job.children ?? {}
  const columns: Column<ChildJob>[] = [
    {
      id: 'child',
      label: 'Child',
      cell: ({ id, name }) => <Link to={jobPath({ ...address, id })}>{name ?? id}</Link>,
    },
    {
      id: 'state',
      label: 'State',
      cell: ({ state }) => <Badge tone={state === 'dead' ? 'bad' : 'plain'}>{state}</Badge>,
    },
    {
      id: 'report',
      label: 'Result, error or progress',
      isWide: true,
      cell: (child) =>
        (child.result_json ?? child.error ?? child.progress_json)?.slice(0, MAX_REPORT_LENGTH),
    },
  ]
  return (
    <Panel title="Children" aside={`${formatCount(ended)} of ${formatCount(total)} have ended`}>
      <Pager paging={paging} next={query.data?.next} isBusy={query.isPlaceholderData} />
      <QueryResult query={query}>
        {({ children, message }) => (
          <>
            <Warnings message={message} />
            <Table
              label="Children"
              columns={columns}
              rows={children}
              keyOf={({ id }) => id}
              isStackable
            />
          </>
        )}
      </QueryResult>
    </Panel>
  )
}
