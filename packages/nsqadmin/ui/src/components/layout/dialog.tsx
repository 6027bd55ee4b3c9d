import { useEffect, useEffectEvent, useId, useLayoutEffect, useRef, type ReactNode } from 'react'

import styles from './dialog.module.css'

interface DialogProps {
  readonly title: string
  readonly onClose: () => void
  /** While a request is on its way, closing the dialog would look as if that had stopped it. */
  readonly isBusy?: boolean
  readonly children: ReactNode
}

/** A native modal dialog: it traps the focus, closes on Escape and on Back, and then restores the focus. */
export function Dialog({ title, onClose, isBusy = false, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  // The browser restores the focus only if the dialog is closed before it is removed.
  useLayoutEffect(() => {
    const element = dialog.current!
    element.showModal()
    return () => element.close()
  }, [])
  const leave = useEffectEvent(() => {
    if (!isBusy) onClose()
  })
  useEffect(() => {
    const wentBack = (): void => leave()
    addEventListener('popstate', wentBack)
    return () => removeEventListener('popstate', wentBack)
  }, [])
  const closed = (): void => {
    if (dialog.current?.open !== false) return
    // A browser closes it on a second Escape, even if the first was refused.
    if (isBusy) dialog.current.showModal()
    else onClose()
  }
  return (
    <dialog
      ref={dialog}
      className={styles['dialog']}
      aria-labelledby={id}
      onCancel={(event) => {
        if (isBusy) event.preventDefault()
      }}
      onClose={closed}
    >
      <div className={styles['body']}>
        <h2 id={id}>{title}</h2>
        {children}
      </div>
    </dialog>
  )
}

export function DialogButtons({ children }: { readonly children: ReactNode }) {
  return <div className={styles['buttons']}>{children}</div>
}
