// The columns of a list of jobs, which depend on their state.

import { classes } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { JobAddress, ListedJob } from '../../../../src/queue-api.ts'
import type { JobSelection } from '../../api/queries.ts'
import { durationText, failureText } from '../../lib/jobs.ts'
import { previewOf, readBody } from '../../lib/messages/body.ts'
import { jobPath } from '../../lib/routes.ts'
import type { Column } from '../tables/table.tsx'
import { Link } from '../ui.tsx'
import { JobActions } from './job-buttons.tsx'
import styles from './jobs.module.css'
import { StateLabel } from './labels.tsx'

type JobColumn = Column<ListedJob>

function timeColumn(label: string, field: 'added' | 'due' | 'finished'): JobColumn {
  return { id: field, label, cell: ({ [field]: at }) => (at === undefined ? at : formatDate(at)) }
}

/** Text from the application may have any length, so it is cut to one line. */
function textColumn(
  label: string,
  textOf: (job: ListedJob) => unknown,
  ...classNames: readonly (string | undefined)[]
): JobColumn {
  const cell = (job: ListedJob) => {
    const text = textOf(job)
    return typeof text === 'string' ? (
      <span className={classes(styles['clipped'], ...classNames)} title={text}>
        {text}
      </span>
    ) : undefined
  }
  return { id: label, label, cell }
}

const STATE: JobColumn = { id: 'state', label: 'State', cell: (job) => <StateLabel job={job} /> }
const NAME = textColumn('Name', ({ headers }) => headers?.['name'])
const DATA = textColumn(
  'Data',
  (job) => previewOf(readBody(job.body_base64, job.truncated)),
  styles['stretched'],
  styles['mono'],
)
const ERROR = textColumn(
  'Error',
  (job) => job.error ?? failureText(job),
  styles['stretched'],
  styles['wrapped'],
  styles['bad'],
)
const WORKER = textColumn('Worker', ({ client }) => client)
const ADDED = timeColumn('Added', 'added')
const DURATION: JobColumn = {
  id: 'duration',
  label: 'Duration',
  isNumber: true,
  cell: durationText,
}
const ATTEMPTS: JobColumn = {
  id: 'attempts',
  label: 'Attempts',
  isNumber: true,
  cell: ({ attempts }) => attempts || undefined,
}

const COLUMNS: Readonly<Record<JobSelection['state'], readonly JobColumn[]>> = {
  all: [STATE, ADDED, ATTEMPTS, ERROR],
  pending: [STATE, ADDED, ATTEMPTS, ERROR],
  waiting: [ADDED, ATTEMPTS, ERROR],
  deferred: [timeColumn('Due', 'due'), ATTEMPTS, ERROR],
  in_flight: [ADDED, ATTEMPTS, WORKER],
  finished: [STATE, timeColumn('Ended', 'finished'), DURATION, ATTEMPTS],
  dead: [timeColumn('Failed', 'finished'), ATTEMPTS, ERROR],
}

/** Leaves out the columns that are empty for all of these jobs. */
export function jobColumns(
  { topic, channel, state }: JobSelection,
  jobs: readonly ListedJob[],
  mayAct: boolean,
): JobColumn[] {
  const link: JobColumn = {
    id: 'job',
    label: 'Job',
    cell: (job) => {
      const address = { topic, channel, ...idOf(job) }
      return (
        <Link to={jobPath(address)} className={styles['clipped']} title={address.id}>
          {address.id}
        </Link>
      )
    },
  }
  const actions: JobColumn = {
    id: 'actions',
    label: 'Actions',
    cell: (job) => (
      <div className={styles['buttons']}>
        <JobActions topic={topic} channel={channel} job={job} />
      </div>
    ),
  }
  const filled = [NAME, DATA, ...COLUMNS[state]].filter(({ cell }) =>
    jobs.some((job) => cell(job) !== undefined),
  )
  return [link, ...filled, ...(mayAct ? [actions] : [])]
}

/** The message id is needed too, since many jobs may have had an id, and a topic may not track ids at all. */
function idOf({
  id,
  publish_id: publishId,
  node,
}: ListedJob): Omit<JobAddress, 'topic' | 'channel'> {
  return publishId === undefined ? { id, node } : { id: publishId, run: id }
}
