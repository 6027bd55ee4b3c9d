// The confirmation dialog lives at the root, because the button that opened it may unmount before the result arrives.

import { createContext, useContext, useState, type ReactNode } from 'react'

import { ActionDialog, type Action, Answer } from '../components/actions/action-dialog.tsx'
import { Dialog } from '../components/layout/dialog.tsx'
import { type Ending, LateEndingContext } from './use-change.ts'

type Confirm = (action: Action) => void

const Context = createContext<Confirm | undefined>(undefined)

/** Returns a function that opens the confirmation dialog for an action. */
export function useConfirm(): Confirm {
  const confirmAction = useContext(Context)
  if (confirmAction === undefined) throw new Error('useConfirm is used outside ConfirmProvider')
  return confirmAction
}

export function ConfirmProvider({ children }: { readonly children: ReactNode }) {
  const [action, setAction] = useState<Action>()
  const [late, setLate] = useState<Ending>()
  const closeLate = (): void => setLate(undefined)
  return (
    <Context value={setAction}>
      <LateEndingContext value={setLate}>
        {children}
        {action === undefined ? undefined : (
          <ActionDialog action={action} onClose={() => setAction(undefined)} />
        )}
        {late === undefined ? undefined : (
          <Dialog title="The change that you sent earlier" onClose={closeLate}>
            <Answer of={late} onClose={closeLate} />
          </Dialog>
        )}
      </LateEndingContext>
    </Context>
  )
}
