// Shows what a change would do, asks, and then shows what it has done.

import { useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Button, Field, Notice, TextInput } from '@tsq/ui'

import type { Outcome } from '../../../../src/api.ts'
import { type Change, preview } from '../../api/actions.ts'
import { useChange } from '../../state/use-change.ts'
import { Dialog, DialogButtons } from '../layout/dialog.tsx'
import styles from '../layout/dialog.module.css'
import { errorText } from '../ui.tsx'
import { OutcomeView, Remarks } from './outcome.tsx'

export interface Action {
  readonly title: string
  /** The label of the confirm button. */
  readonly verb: string
  readonly change: Change
  /** Text that the user must type to confirm a loss. */
  readonly typed?: string | undefined
  /** The label of the dismiss button, where "Cancel" would be ambiguous. */
  readonly dismiss?: string
  /** Called when the user closes the outcome. */
  readonly onDone?: ((outcome: Outcome) => void) | undefined
}

interface ActionDialogProps {
  readonly action: Action
  readonly onClose: () => void
}

export function ActionDialog({ action, onClose }: ActionDialogProps) {
  const sending = useChange()
  const close = (): void => {
    onClose()
    if (sending.data !== undefined) action.onDone?.(sending.data)
  }
  return (
    <Dialog title={action.title} onClose={close} isBusy={sending.isPending}>
      {sending.data === undefined && sending.error === null ? (
        <Question
          action={action}
          isSent={sending.isPending}
          onConfirm={() => sending.send(action.change)}
          onClose={close}
        />
      ) : (
        <Answer of={sending} onClose={close} />
      )}
    </Dialog>
  )
}

interface QuestionProps extends ActionDialogProps {
  readonly isSent: boolean
  readonly onConfirm: () => void
}

function Question({ action, isSent, onConfirm, onClose }: QuestionProps) {
  const { data, error } = useQuery({
    queryKey: ['preview', action.change],
    queryFn: () => preview(action.change),
    gcTime: 0,
    retry: false,
    refetchOnReconnect: false,
  })
  const [typed, setTyped] = useState('')
  const isLoss = data?.effect === 'loss'
  const isPointless = data?.effect === 'none' || error !== null
  const mustType = isLoss ? action.typed : undefined
  const isReady = data !== undefined && !isPointless && typed === (mustType ?? typed) && !isSent
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    if (isReady) onConfirm()
  }
  return (
    <form onSubmit={submit} className={styles['question']}>
      <div role="status" className={styles['question']}>
        {error === null ? (
          <p>
            {data?.summary ?? 'Checking what this would do…'}
            {isLoss ? " This can't be undone." : ''}
          </p>
        ) : (
          <Notice tone="bad">{errorText(error)}</Notice>
        )}
        {data === undefined ? undefined : <Remarks {...data} />}
        {isSent ? <p>The request has been sent, and cannot be taken back.</p> : undefined}
      </div>
      {mustType === undefined ? undefined : (
        <Field label={`Type ${mustType} to confirm`}>
          {/* oxlint-disable-next-line jsx-a11y/no-autofocus -- it appears after the dialog has opened */}
          <TextInput value={typed} onText={setTyped} autoFocus />
        </Field>
      )}
      <DialogButtons>
        <Button onClick={onClose} disabled={isSent}>
          {isPointless ? 'Close' : (action.dismiss ?? 'Cancel')}
        </Button>
        {isPointless ? undefined : (
          <Button type="submit" kind={isLoss ? 'dangerSolid' : 'primary'} disabled={!isReady}>
            {isSent ? 'Working…' : action.verb}
          </Button>
        )}
      </DialogButtons>
    </form>
  )
}

export function Answer({
  of,
  onClose,
}: Parameters<typeof OutcomeView>[0] & Pick<ActionDialogProps, 'onClose'>) {
  return (
    <>
      <OutcomeView of={of} />
      <DialogButtons>
        {/* oxlint-disable-next-line jsx-a11y/no-autofocus -- the button that was pressed is gone */}
        <Button kind="primary" onClick={onClose} autoFocus>
          Close
        </Button>
      </DialogButtons>
    </>
  )
}
