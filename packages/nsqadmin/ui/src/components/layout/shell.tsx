// The frame of every page: navigation, refresh interval, theme and keyboard shortcuts.

import { useMutation } from '@tanstack/react-query'
import { useEffect, useEffectEvent, useRef, useState, type ReactNode } from 'react'
import { Badge, Button, Logo, Notice, ThemeChoice } from '@tsq/ui'
import styles from '@tsq/ui/shell.module.css'

import type { Role } from '../../../../src/api.ts'
import { logOut } from '../../api/actions.ts'
import { doubtLogin } from '../../api/client.ts'
import { parseRefresh, REFRESH_CHOICES } from '../../lib/refresh.ts'
import { maySee } from '../../lib/roles.ts'
import type { Route } from '../../lib/routes.ts'
import { nextKey, type KeyState } from '../../lib/shortcuts.ts'
import { navigate, useRoute } from '../../state/location.ts'
import { useRefresh } from '../../state/refresh.tsx'
import { useSession } from '../../state/session.tsx'
import { useQueue } from '../../state/use-queue.ts'
import { Dialog, DialogButtons } from './dialog.tsx'
import { Help } from './help.tsx'
import { useFocusKeeper } from './use-focus-keeper.ts'
import { errorText, Link } from '../ui.tsx'

interface PageLink {
  readonly to: string
  readonly label: string
  /** The pages on which the link is highlighted. */
  readonly pages: readonly Route['page'][]
  /** The role needed to see the link; `viewer` by default. */
  readonly role?: Role
}

const PAGES: readonly PageLink[] = [
  { to: '/', label: 'Overview', pages: ['overview'] },
  { to: '/queues', label: 'Queues', pages: ['queues'] },
  { to: '/topics', label: 'Topics', pages: ['topics', 'topic', 'channel', 'job'] },
  { to: '/nodes', label: 'Nodes', pages: ['nodes', 'node'] },
  { to: '/schedules', label: 'Schedules', pages: ['schedules'] },
  { to: '/counter', label: 'Counter', pages: ['counter'] },
  { to: '/lookup', label: 'Lookup', pages: ['lookup'] },
  { to: '/audit', label: 'Audit log', pages: ['audit'], role: 'operator' },
]

export function Shell({ children }: { readonly children: ReactNode }) {
  const [isHelpOpen, setIsHelpOpen] = useState(false)
  const session = useSession()
  const route = useRoute()
  const { queue } = useQueue('channel' in route ? route : undefined)
  const page = queue === undefined ? route.page : 'queues'
  const shown = PAGES.filter(({ role = 'viewer' }) => maySee(session, role))
  useFocusKeeper()
  useKeys(() => setIsHelpOpen(true))
  return (
    <>
      <a href="#main" className={styles['skip']}>
        Skip to content
      </a>
      <header className={styles['header']}>
        <div className={styles['inner']}>
          <Link to="/" className={styles['brand']}>
            <Logo />
            tsq
          </Link>
          <nav aria-label="Pages" className={styles['nav']}>
            {shown.map(({ to, label, pages }) => (
              <Link key={to} to={to} isCurrent={pages.includes(page)}>
                {label}
              </Link>
            ))}
          </nav>
          <div className={styles['tools']}>
            {session.read_only ? <Badge tone="warn">read only</Badge> : undefined}
            <RefreshChoice />
            <ThemeChoice />
            <Button kind="quiet" onClick={() => setIsHelpOpen(true)} aria-label="Help: keys">
              ?
            </Button>
            <User />
          </div>
        </div>
      </header>
      <main id="main" tabIndex={-1} className={styles['main']}>
        {children}
      </main>
      {isHelpOpen ? <Help onClose={() => setIsHelpOpen(false)} /> : undefined}
    </>
  )
}

function RefreshChoice() {
  const { seconds, choose, isConnected } = useRefresh()
  const state = isConnected ? 'Live: the server pushes updates' : 'Polling'
  return (
    <>
      <span
        className={styles['dot']}
        data-live={isConnected || undefined}
        title={seconds === 0 ? 'Refresh is off' : state}
      />
      <select
        aria-label="Refresh"
        value={seconds}
        onChange={(event) => choose(parseRefresh(event.target.value))}
      >
        {REFRESH_CHOICES.map((choice) => (
          <option key={choice} value={choice}>
            {choice === 0 ? 'Refresh off' : `Every ${choice} s`}
          </option>
        ))}
      </select>
    </>
  )
}

function User() {
  const { user, role, mode } = useSession()
  const leaving = useMutation({ mutationFn: logOut, onSuccess: doubtLogin })
  if (user === '') return undefined
  return (
    <>
      <span className={styles['user']} title={`Role: ${role}`}>
        {user}
      </span>
      {mode === 'login' ? (
        <Button kind="quiet" onClick={() => leaving.mutate()}>
          Log out
        </Button>
      ) : undefined}
      {leaving.isError ? (
        <Dialog title="You are still logged in" onClose={leaving.reset}>
          <Notice tone="bad">{errorText(leaving.error)}</Notice>
          <DialogButtons>
            <Button onClick={leaving.reset}>Close</Button>
          </DialogButtons>
        </Dialog>
      ) : undefined}
    </>
  )
}

function isTyping(target: EventTarget | null): boolean {
  return target instanceof HTMLElement && target.closest('input, textarea, select, dialog') !== null
}

function useKeys(onHelp: () => void): void {
  const { now } = useRefresh()
  const state = useRef<KeyState>({})
  const onKey = useEffectEvent((event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return
    const { state: next, shortcut } = nextKey(state.current, event.key, event.timeStamp)
    state.current = next
    if (shortcut === undefined) return
    event.preventDefault()
    if (shortcut.kind === 'go') navigate(shortcut.path)
    else if (shortcut.kind === 'help') onHelp()
    else if (shortcut.kind === 'refresh') now()
    else document.querySelector<HTMLElement>('[data-search]')?.focus()
  })
  useEffect(() => {
    const pressed = (event: KeyboardEvent): void => onKey(event)
    addEventListener('keydown', pressed)
    return () => removeEventListener('keydown', pressed)
  }, [])
}
