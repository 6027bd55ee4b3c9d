// What can be done to one message in one channel, by its state.

import { Button } from '@tsq/ui'

import type { CancelRequest } from '../../../../src/api.ts'
import type { JobDetail, ListedJob } from '../../../../src/queue-api.ts'
import { promoteMessage, rerunJob, settleDead } from '../../api/actions.ts'
import { queueName } from '../../lib/jobs.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import type { Action } from '../actions/action-dialog.tsx'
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
  const button = (verb: string, action: Omit<Action, 'verb'>) => (
    <Button
      {...(action.isDestructive && { kind: 'danger' })}
      aria-label={`${verb} ${name}`}
      onClick={() => confirmAction({ ...action, verb, run: () => action.run().finally(onDone) })}
    >
      {verb}
    </Button>
  )
  if (!mayAct) return undefined
  const queue = queueName({ topic: request.topic, channel })
  if (state === 'deferred') {
    return button('Run now', {
      title: `Run ${name} now?`,
      text: `Its delay ends, and ${queue} delivers it.`,
      run: () => promoteMessage({ ...request, channel }),
    })
  }
  if (state !== 'dead' || letter === undefined) return undefined
  const target = { topic: request.topic, channel, letters: [{ node: letter.node, id: letter.id }] }
  return (
    <>
      {button('Retry', {
        title: `Retry ${name}?`,
        text: `It goes back to ${queue}, and its attempts start again.`,
        run: () => settleDead({ action: 'return', ...target }),
      })}
      {button('Drop', {
        title: `Drop ${name}?`,
        text: "It is discarded with its data. This can't be undone.",
        isDestructive: true,
        run: () => settleDead({ action: 'drop', ...target }),
      })}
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
      text: 'It is added with the same data and options, without a delay. The record of this run stays.',
      verb: 'Run again',
      run: () => rerunJob({ topic, channel, id, node }),
    }
    return (
      <Button aria-label={`Run again ${name}`} onClick={() => confirmAction(action)}>
        Run again
      </Button>
    )
  }
  return (
    <>
      <JobButtons {...{ request, channel, state, name }} letter={job} />
      {state === 'waiting' || state === 'deferred' ? (
        <CancelButton request={request} name={name} noun="job" />
      ) : undefined}
    </>
  )
}
