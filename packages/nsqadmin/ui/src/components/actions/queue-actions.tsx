// Buttons that act on a topic or channel, shown according to the user's role.

import { Button } from '@tsq/ui'

import { act, type Queue, type QueueAction } from '../../api/actions.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import type { Action } from './action-dialog.tsx'

interface QueueActionsProps {
  readonly queue: Queue
  /** For a channel that is a job queue, the name that its users know. */
  readonly queueName?: string | undefined
  readonly isPaused: boolean
  readonly onDeleted: () => void
}

export function QueueActions({ queue, queueName, isPaused, onDeleted }: QueueActionsProps) {
  const mayAct = useMay('operator')
  const mayDelete = useMay('admin')
  const kind = queue.channel === undefined ? 'Topic' : 'Channel'
  const confirmAction = useConfirm()
  if (!mayAct) return undefined
  const confirmQueueAction = (action: QueueAction): void =>
    confirmAction(queueAction(action, queue, onDeleted, queueName))
  return (
    <>
      <Button onClick={() => confirmQueueAction(isPaused ? 'unpause' : 'pause')}>
        {isPaused ? 'UnPause' : 'Pause'} {queueName === undefined ? kind : 'Queue'}
      </Button>
      <Button kind="danger" onClick={() => confirmQueueAction('empty')}>
        Empty Queue
      </Button>
      {mayDelete ? (
        <Button kind="danger" onClick={() => confirmQueueAction('delete')}>
          Delete {kind}
        </Button>
      ) : undefined}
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
  const typed = queueName ?? channel ?? topic
  const kind = channel === undefined ? 'topic' : 'channel'
  const run = () => act(action, queue)
  switch (action) {
    case 'pause':
      return {
        title: `Pause ${name}?`,
        text:
          channel === undefined
            ? 'Publishing continues, and messages wait in the topic: no channel gets more until it is unpaused.'
            : 'Consumers of this channel get no more messages until it is unpaused. Messages wait.',
        verb: 'Pause',
        run,
      }
    case 'unpause':
      return { title: `UnPause ${name}?`, text: 'Messages flow again.', verb: 'UnPause', run }
    case 'empty':
      return {
        title: `Empty ${name}?`,
        text: `Every message that waits in this ${kind} is discarded, on every node. This can't be undone.`,
        verb: 'Empty Queue',
        typed,
        run,
      }
    case 'delete':
      return {
        title: `Delete ${name}?`,
        text: `The ${kind} and all its messages are deleted, on every node. This can't be undone.`,
        verb: `Delete ${kind}`,
        typed,
        run,
        onDone: onDeleted,
      }
  }
}
