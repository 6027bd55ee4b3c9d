// Buttons that act on a topic or channel, shown according to the user's role.

import { Button } from '@tsq/ui'

import { act, changeSettings, type Queue, type QueueAction } from '../../api/actions.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import type { Action } from './action-dialog.tsx'

export const VERBS = {
  pause: 'Pause',
  unpause: 'Resume',
  empty: 'Empty',
  delete: 'Delete',
} as const

interface QueueActionsProps {
  readonly queue: Queue
  /** For a channel that is a job queue, the name that its users know. */
  readonly queueName?: string | undefined
  readonly isPaused: boolean
  readonly isHeld?: boolean
  readonly onDeleted: () => void
}

export function QueueActions({ queue, queueName, isPaused, isHeld, onDeleted }: QueueActionsProps) {
  const mayAct = useMay('operator')
  const mayDelete = useMay('admin')
  const confirmAction = useConfirm()
  if (!mayAct) return undefined
  const kind = queueName ? 'Queue' : queue.channel === undefined ? 'Topic' : 'Channel'
  const button = (action: QueueAction) => (
    <Button
      kind={action === 'empty' || action === 'delete' ? 'danger' : 'plain'}
      onClick={() => confirmAction(queueAction(action, queue, onDeleted, queueName))}
    >
      {VERBS[action]} {kind}
    </Button>
  )
  const endHold = (): void =>
    confirmAction({
      title: `End the hold of ${queueName ?? queue.channel}?`,
      verb: 'End hold',
      change: changeSettings(queue, { hold_until: 'off' }),
    })
  return (
    <>
      {isHeld === true ? <Button onClick={endHold}>End Hold</Button> : undefined}
      {button(isPaused ? 'unpause' : 'pause')}
      {button('empty')}
      {mayDelete ? button('delete') : undefined}
    </>
  )
}

/** The confirmation dialog for an action on a topic or channel. */
export function queueAction(
  action: QueueAction,
  queue: Queue,
  onDeleted?: () => void,
  queueName?: string,
): Action {
  const { topic, channel } = queue
  const name = queueName ?? (channel === undefined ? topic : `${topic}/${channel}`)
  return {
    title: `${VERBS[action]} ${name}?`,
    verb: VERBS[action],
    change: act(action, queue),
    typed: queueName ?? channel ?? topic,
    onDone: ({ status }) => {
      if (action === 'delete' && status === 'done') onDeleted?.()
    },
  }
}
