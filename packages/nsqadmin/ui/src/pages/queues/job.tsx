import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { FoundJob, JobAddress } from '../../../../src/queue-api.ts'
import { countsQuery, jobQuery } from '../../api/queries.ts'
import { JobActions } from '../../components/jobs/job-buttons.tsx'
import { JobDetails } from '../../components/jobs/job-detail.tsx'
import { StateLabel } from '../../components/jobs/labels.tsx'
import { Page } from '../../components/layout/page.tsx'
import { Link, QueryResult, Warnings } from '../../components/ui.tsx'
import { explain } from '../../lib/explain.ts'
import { queueName, zoneOf } from '../../lib/jobs.ts'
import { maySee } from '../../lib/roles.ts'
import { channelPath, jobPath, jobsPath, topicPath } from '../../lib/routes.ts'
import { useParams } from '../../state/location.ts'
import { useSession } from '../../state/session.tsx'
import { useQueue } from '../../state/use-queue.ts'

export function JobPage({ topic, channel }: Pick<JobAddress, 'topic' | 'channel'>) {
  const [params] = useParams()
  const { id = '', run, node } = Object.fromEntries(params)
  const address = { topic, channel, id, run, node }
  const mayRead = maySee(useSession(), 'operator')
  const query = useQuery({ ...jobQuery(address), enabled: mayRead })
  const job = query.data?.job ?? undefined
  const { queue } = useQueue(address)
  const list = job ? jobsPath(address, { state: job.state }) : channelPath(topic, channel)
  const trail =
    queue === undefined
      ? [
          { label: 'Topics', to: '/topics' },
          { label: topic, to: topicPath(topic) },
          { label: channel, to: list },
        ]
      : [
          { label: 'Queues', to: '/queues' },
          { label: queueName(queue), to: list },
        ]
  return (
    <Page
      title={id || 'Job'}
      trail={trail}
      labels={job && <StateLabel job={job} />}
      actions={
        job && (
          <JobActions
            topic={topic}
            channel={channel}
            job={job}
            isById={run === undefined && job.publish_id === id}
          />
        )
      }
    >
      {mayRead ? (
        <QueryResult query={query}>
          {(found) => <Result address={address} found={found} nowMs={query.dataUpdatedAt} />}
        </QueryResult>
      ) : (
        <Notice>Only operators may see a job, because it has the application's data.</Notice>
      )}
    </Page>
  )
}

interface ResultProps {
  readonly address: JobAddress
  readonly found: FoundJob
  readonly nowMs: number
}

function Result({ address, found: { job, complete, message }, nowMs }: ResultProps) {
  const { topic, channel, id, run } = address
  if (job === null) {
    if (complete) return <UnknownJob address={address} message={message} />
    return (
      <Notice tone="warn">
        <strong>Cannot tell whether this job exists.</strong>
        <p>{explain(message)}</p>
      </Notice>
    )
  }
  return (
    <>
      <Warnings message={message} />
      {!complete && (job.state === 'finished' || job.state === 'dead') ? (
        <Notice tone="warn">The search was incomplete, so there may be a later run.</Notice>
      ) : undefined}
      {job.superseded ? (
        <Notice>
          This is an earlier run. <Link to={jobPath({ topic, channel, id })}>Show the latest</Link>
        </Notice>
      ) : undefined}
      {job.running === undefined ? undefined : (
        <Notice>
          An earlier job with this id is running, and this one starts when that has ended.
          Cancelling removes only this one.{' '}
          <Link to={jobPath({ topic, channel, id, run: job.running.id })}>
            Show the running job
          </Link>
        </Notice>
      )}
      {run === undefined || run === job.id ? undefined : (
        <Notice>
          This is the latest run. The one that you opened was not found, as after a retry.
        </Notice>
      )}
      <JobDetails topic={topic} channel={channel} job={job} nowMs={nowMs} />
    </>
  )
}

function UnknownJob({
  address,
  message,
}: {
  readonly address: JobAddress
  readonly message: string
}) {
  const since = useQuery(countsQuery(address.topic, address.channel)).data?.records_since
  return (
    <Notice>
      <strong>No job with this id is known.</strong>
      <p>
        {since
          ? `It was never added, or has no record. The records go back to ${formatDate(since)} ${zoneOf(since)}.`
          : message}
      </p>
    </Notice>
  )
}
