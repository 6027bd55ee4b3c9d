// What can be done to one message in one channel, by its state.

import { Button } from '@tsq/ui'

import type { CancelRequest } from '../../../../src/api.ts'
import type { JobDetail, ListedJob } from '../../../../src/queue-api.ts'
import {
  cancelMessage,
  type Change,
  promoteMessage,
  rerunJob,
  settleDead,
} from '../../api/actions.ts'
import { waitsForChildren } from '../../lib/jobs.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import { CancelButton } from '../messages/peek.tsx'

interface JobButtonsProps {
  readonly request: CancelRequest
  readonly channel: string
  readonly state: string
  /** The id that the user knows it by. */
  readonly name: string
  /** Its node and message id, which select its dead letter. */
  readonly letter: { readonly node: string; readonly id: string } | undefined
  readonly onDone?: () => void
}

/** Runs a deferred message now, or retries or drops a dead one. */
export function JobButtons({ request, channel, state, name, letter, onDone }: JobButtonsProps) {
  const confirmAction = useConfirm()
  const mayAct = useMay('operator')
  const button = (verb: string, title: string, change: Change) => (
    <Button
      kind={verb === 'Drop' ? 'danger' : 'plain'}
      aria-label={`${verb} ${name}`}
      onClick={() => confirmAction({ title, verb, change, onDone })}
    >
      {verb}
    </Button>
  )
  if (!mayAct) return undefined
  if (state === 'deferred')
    return button('Run now', `Run ${name} now?`, promoteMessage({ ...request, channel }))
  if (state !== 'dead' || letter === undefined) return undefined
  const target = { topic: request.topic, channel, letters: [{ node: letter.node, id: letter.id }] }
  return (
    <>
      {button('Retry', `Retry ${name}?`, settleDead({ action: 'return', ...target }))}
      {button('Drop', `Drop ${name}?`, settleDead({ action: 'drop', ...target }))}
    </>
  )
}

interface JobActionsProps {
  readonly topic: string
  readonly channel: string
  readonly job: ListedJob | JobDetail
  /** Whether the user has asked for the job by its own id, which the audit log then has. */
  readonly isById?: boolean
}

/** All buttons for a job, in a list or on its own page. */
export function JobActions({ topic, channel, job, isById = false }: JobActionsProps) {
  const { id, node, state, publish_id: name = id } = job
  const request = isById ? { topic, publish_id: name } : { topic, id, node }
  const confirmAction = useConfirm()
  const mayAct = useMay('operator')
  if (!mayAct) return undefined
  // A finished job has the time of its end only if it has a record, which a new run is made from.
  if (state === 'finished' && job.finished !== undefined) {
    const action = {
      title: `Run ${name} again?`,
      verb: 'Run again',
      change: rerunJob({ topic, channel, id, node }),
    }
    return (
      <Button aria-label={`Run again ${name}`} onClick={() => confirmAction(action)}>
        Run again
      </Button>
    )
  }
  if (state === 'in_flight') {
    // The message id names this run, and not a replacement that waits for it.
    const change = cancelMessage({ topic, id, node, running: true })
    const action = { title: `Stop ${name}?`, verb: 'Stop job', dismiss: 'Let it run', change }
    return (
      <Button kind="danger" aria-label={`Stop ${name}`} onClick={() => confirmAction(action)}>
        Stop
      </Button>
    )
  }
  return (
    <>
      {waitsForChildren(job) ? undefined : (
        <JobButtons {...{ request, channel, state, name }} letter={job} />
      )}
      {state === 'waiting' || state === 'deferred' ? (
        <CancelButton request={request} name={name} noun="job" />
      ) : undefined}
    </>
  )
}
