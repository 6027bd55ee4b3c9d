import { useRef } from 'react'
import { classes, VisuallyHidden } from '@tsq/ui'
import { formatCount, formatSpan } from '@tsq/ui/format'

import type { ShownPost } from '../../../src/demo/api.ts'
import { Avatar } from './avatar.tsx'
import styles from './feed.module.css'
import { useReorderAnimation } from './reorder-animation.ts'

export interface Row {
  readonly post: ShownPost
  readonly score: number
  /** Positions gained compared with chronological order. */
  readonly rankChange: number
  /** The colour of its curve, if it has one. */
  readonly color: string | undefined
}

interface FeedProps {
  readonly rows: readonly Row[]
  /** The time for which the ages of posts are shown. */
  readonly timeMs: number
  readonly selected: string | undefined
  readonly onSelect: (id: string) => void
}

export function Feed({ rows, timeMs, selected, onSelect }: FeedProps) {
  const list = useRef<HTMLOListElement>(null)
  useReorderAnimation(list)
  const best = Math.max(...rows.map(({ score }) => Math.abs(score)).filter(Number.isFinite), 0)
  return (
    <ol ref={list} className={styles['feed']}>
      {rows.map(({ post, score, rankChange, color }, at) => (
        <li key={post.id}>
          <button
            type="button"
            className={classes(styles['post'], post.id === selected && styles['selected'])}
            aria-pressed={post.id === selected}
            onClick={() => onSelect(post.id)}
          >
            <span className={styles['rank']} style={{ color: color && `var(${color})` }}>
              {at + 1}
            </span>
            <Avatar name={post.actor} />
            <span className={styles['content']}>
              <span className={styles['head']}>
                <b>{post.actor}</b>
                <span>{post.topic}</span>
                <span>{ageOf(post, timeMs)}</span>
              </span>
              <span className={styles['text']}>{post.text}</span>
            </span>
            <span className={styles['counts']}>
              <span>
                <Heart /> {formatCount(post.reaction_counts.like ?? 0)}
                <VisuallyHidden> likes</VisuallyHidden>
              </span>
              <span>
                <Bubble /> {formatCount(post.reaction_counts.comment ?? 0)}
                <VisuallyHidden> comments</VisuallyHidden>
              </span>
            </span>
            <RankChange places={rankChange} />
            <span
              aria-hidden="true"
              className={styles['bar']}
              style={{
                transform: `scaleX(${best === 0 ? 0 : Math.max(0, Math.min(1, Math.abs(score) / best))})`,
                background: color && `var(${color})`,
              }}
            />
          </button>
        </li>
      ))}
    </ol>
  )
}

function ageOf({ time }: ShownPost, timeMs: number): string {
  const age = timeMs - Date.parse(`${time}Z`)
  return age < 1_000 ? 'now' : formatSpan(age)
}

function RankChange({ places }: { readonly places: number }) {
  const words =
    places === 0 ? 'same position' : `${Math.abs(places)} ${places > 0 ? 'higher' : 'lower'}`
  return (
    <span
      className={classes(
        styles['rankChange'],
        places > 0 && styles['higher'],
        places < 0 && styles['lower'],
      )}
      title={`${words} ${places === 0 ? 'as' : 'than'} in chronological order`}
    >
      <span aria-hidden="true">
        {places === 0 ? '–' : `${places > 0 ? '↑' : '↓'}${Math.abs(places)}`}
      </span>
      <VisuallyHidden>{words}</VisuallyHidden>
    </span>
  )
}

function Heart() {
  return (
    <svg viewBox="0 0 16 16" aria-hidden="true">
      <path d="M8 14S1.5 10 1.5 5.6A3.4 3.4 0 0 1 8 4.2a3.4 3.4 0 0 1 6.5 1.4C14.500 10 8 14 8 14Z" />
    </svg>
  )
}

function Bubble() {
  return (
    <svg viewBox="0 0 16 16" aria-hidden="true">
      <path d="M3 2.500h10A1.500 1.500 0 0 1 14.500 4v6a1.500 1.500 0 0 1-1.500 1.500H7.500L4 14.500v-3H3A1.500 1.500 0 0 1 1.500 10V4A1.500 1.500 0 0 1 3 2.500Z" />
    </svg>
  )
}
