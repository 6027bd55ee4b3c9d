import { useEffect, useRef, type ReactNode } from 'react'

import { Absences } from '../cluster/absences.tsx'
import styles from './page.module.css'
import { Link } from '../ui.tsx'

interface PageProps {
  readonly title: string
  /** Beside the title: labels such as `paused`. */
  readonly labels?: ReactNode
  readonly actions?: ReactNode
  /** Breadcrumbs, outermost first, without the page itself. */
  readonly trail?: readonly { readonly label: string; readonly to: string }[]
  readonly children: ReactNode
}

/** The browser announces the first page to screen readers itself. */
let isFirstPage = true

/** A page's title, breadcrumbs and actions. Navigation moves the focus to the title, for screen readers. */
export function Page({ title, labels, actions, trail, children }: PageProps) {
  const heading = useRef<HTMLHeadingElement>(null)
  useEffect(() => {
    document.title = `${title} · tsq`
    if (!isFirstPage) heading.current?.focus()
    isFirstPage = false
  }, [title])
  return (
    <div className={styles['page']}>
      {trail === undefined ? undefined : (
        <nav aria-label="Breadcrumb">
          <ol className={styles['trail']}>
            {trail.map(({ label, to }) => (
              <li key={to}>
                <Link to={to}>{label}</Link>
              </li>
            ))}
            <li aria-current="page">{title}</li>
          </ol>
        </nav>
      )}
      <div className={styles['head']}>
        <div className={styles['title']}>
          <h1 ref={heading} tabIndex={-1}>
            {title}
          </h1>
          {labels}
        </div>
        {actions === undefined ? undefined : <div className={styles['actions']}>{actions}</div>}
      </div>
      <Absences />
      {children}
    </div>
  )
}

interface SectionProps {
  readonly title: string
  readonly aside?: ReactNode
  readonly children: ReactNode
}

export function Section({ title, aside, children }: SectionProps) {
  return (
    <section className={styles['section']}>
      <div className={styles['head']}>
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  )
}
