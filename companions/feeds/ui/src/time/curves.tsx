import { useEffect, useEffectEvent, useState } from 'react'
import { Button, classes, Row, Segments } from '@tsq/ui'

import styles from './curves.module.css'
import { type Curve, DAYS, hours } from './leaders.ts'

const HOURS = DAYS * 24
const FRAME_MS = 70
const WIDTH = 100
const HEIGHT = 100
/** Above the highest and below the lowest curve. */
const MARGIN = 6

const SCALES = [
  { value: 'score', label: 'Score' },
  { value: 'share', label: 'Relative to the best' },
] as const
type Scale = (typeof SCALES)[number]['value']

interface CurvesProps {
  readonly curves: readonly (Curve & { readonly color: string })[]
  /** The highest score at each time. */
  readonly best: readonly number[]
  readonly hour: number
  readonly onHour: (hour: number) => void
  readonly selected: string | undefined
  readonly onSelect: (id: string) => void
}

/** Plots scores over the coming days. The slider selects the time at which the feed is ranked. */
export function Curves({ curves, best, hour, onHour, selected, onSelect }: CurvesProps) {
  const [scale, setScale] = useState<Scale>('score')
  const shown = scale === 'score' ? curves : curves.map((curve) => relativeToBest(curve, best))
  const y = scaleOf(shown)
  return (
    <div className={styles['curves']}>
      <div className={styles['plot']}>
        <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
          {Array.from({ length: DAYS + 1 }, (_, day) => (
            <line
              key={day}
              x1={(day / DAYS) * WIDTH}
              x2={(day / DAYS) * WIDTH}
              y2={HEIGHT}
              className={styles['grid']}
            />
          ))}
          {shown.map(({ post, scores, color }) => (
            <polyline
              key={post.id}
              points={scores
                .map((score, at) => `${(hours[at]! / HOURS) * WIDTH},${y(score)}`)
                .join(' ')}
              stroke={`var(${color})`}
              className={classes(styles['curve'], post.id === selected && styles['bold'])}
            />
          ))}
        </svg>
        <span className={styles['cursor']} style={{ left: `${(hour / HOURS) * 100}%` }} />
      </div>
      <input
        type="range"
        aria-label="Time"
        aria-valuetext={formatHour(hour)}
        className={styles['slider']}
        min={0}
        max={HOURS}
        value={hour}
        onChange={({ target }) => onHour(target.valueAsNumber)}
      />
      <div className={styles['days']} aria-hidden="true">
        {Array.from({ length: DAYS + 1 }, (_, day) => (
          <span key={day}>{day === 0 ? 'now' : day === 1 ? '1 day' : `${day} days`}</span>
        ))}
      </div>
      <div className={styles['foot']}>
        <ul className={styles['legend']}>
          {curves.map(({ post, color }) => (
            <li key={post.id}>
              <button
                type="button"
                aria-pressed={post.id === selected}
                title={post.text}
                onClick={() => onSelect(post.id)}
              >
                <span className={styles['swatch']} style={{ background: `var(${color})` }} />
                {post.actor}
              </button>
            </li>
          ))}
        </ul>
        <Segments label="Curves" value={scale} choices={SCALES} onChoose={setScale} />
      </div>
    </div>
  )
}

/** Divides by the highest score, so that changes of rank stay visible while all scores decay. */
function relativeToBest<One extends Curve>(curve: One, best: readonly number[]): One {
  return { ...curve, scores: curve.scores.map((score, at) => score / (best[at] || 1)) }
}

function scaleOf(curves: readonly Curve[]): (score: number) => number {
  const all = curves.flatMap(({ scores }) => scores).filter(Number.isFinite)
  const min = Math.min(...all)
  const room = Math.max(...all) - min || 1
  return (score) => {
    const share = Number.isFinite(score) ? (score - min) / room : 0
    return Math.round((HEIGHT - MARGIN - share * (HEIGHT - 2 * MARGIN)) * 100) / 100
  }
}

export function formatHour(hour: number): string {
  if (hour === 0) return 'now'
  const days = Math.floor(hour / 24)
  const parts = [
    days === 0 ? '' : `${days} ${days === 1 ? 'day' : 'days'}`,
    hour % 24 === 0 ? '' : `${hour % 24} h`,
  ]
  return `in ${parts.filter(Boolean).join(' ')}`
}

interface PlayProps {
  readonly hour: number
  readonly onHour: (hour: number) => void
}

/** A button that advances the time slider automatically. */
export function Play({ hour, onHour }: PlayProps) {
  const [isPlaying, setIsPlaying] = useState(false)
  const step = useEffectEvent(() => {
    onHour(Math.min(hour + 1, HOURS))
    if (hour + 1 >= HOURS) setIsPlaying(false)
  })
  useEffect(() => {
    if (!isPlaying) return
    const timer = setInterval(() => step(), FRAME_MS)
    return () => clearInterval(timer)
  }, [isPlaying])
  const toggle = (): void => {
    if (!isPlaying && hour === HOURS) onHour(0)
    setIsPlaying(!isPlaying)
  }
  return (
    <Row>
      {hour === 0 || isPlaying ? undefined : (
        <Button kind="quiet" onClick={() => onHour(0)}>
          Back to now
        </Button>
      )}
      <Button onClick={toggle}>{isPlaying ? 'Stop' : 'Let time pass'}</Button>
    </Row>
  )
}
