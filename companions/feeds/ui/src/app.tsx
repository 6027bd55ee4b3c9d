import { useQuery } from '@tanstack/react-query'
import { ExpressionError } from '@tsq/expression'
import { useMemo, useReducer, useState } from 'react'
import { Button, Logo, Notice, Panel, ThemeChoice } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'
import shell from '@tsq/ui/shell.module.css'

import type { FeedResponse, StatusResponse, ShownPost } from '../../src/demo/api.ts'
import styles from './app.module.css'
import { Feed, type Row } from './feed/feed.tsx'
import { Live } from './feed/live.tsx'
import { feedQuery, statusQuery } from './queries.ts'
import { QueuePanel } from './queue/queue-panel.tsx'
import { Editor, PRESETS } from './score/editor.tsx'
import {
  checkScore,
  configurationOf,
  type Decay,
  DEFAULT_DECAY,
  partsOf,
  Ranker,
  type Score,
} from './score/scores.ts'
import { Breakdown } from './score/breakdown.tsx'
import { Curves, Play, formatHour } from './time/curves.tsx'
import { HOUR_MS, project } from './time/leaders.ts'

const SHOWN = 14
const COLORS = ['depth', 'in-flight', 'finish', 'deferred', 'deliver', 'timeout'].map(
  (name) => `--chart-${name}`,
)
const MINUTE_MS = 60_000

export function App() {
  const status = useQuery(statusQuery)
  const [person, setPerson] = useState('')
  const watched = status.data?.watched ?? []
  const shown = person === '' ? (watched[0] ?? '') : person
  const feed = useQuery(feedQuery(shown))
  const next = watched[(watched.indexOf(shown) + 1) % watched.length]
  return (
    <>
      <a href="#main" className={shell['skip']}>
        Skip to content
      </a>
      <Header status={status.data} isLive={status.error === null && status.data !== undefined} />
      <main id="main" tabIndex={-1} className={shell['main']}>
        <div className={styles['page']}>
          <div className={styles['intro']}>
            <h1>What comes first?</h1>
            <p>
              A thousand simulated users post, like and follow each other. Below are one user&apos;s
              feed and the score that ranks it. Edit the score to see the order change.
            </p>
          </div>
          {status.error === null ? undefined : (
            <Notice tone="bad">
              The demo is not responding. Is <code>tsq up --demo feeds</code> still running?
            </Notice>
          )}
          {feed.data === undefined ? (
            <p role="status">Loading…</p>
          ) : (
            <Workspace
              feed={feed.data}
              nowMs={minuteOf(feed.dataUpdatedAt)}
              onNext={() => setPerson(next ?? '')}
              onPerson={setPerson}
            />
          )}
          {status.data === undefined ? undefined : <QueuePanel status={status.data} />}
        </div>
      </main>
    </>
  )
}

interface HeaderProps {
  readonly status: StatusResponse | undefined
  readonly isLive: boolean
}

function Header({ status, isLive }: HeaderProps) {
  const { people = 0, progress = 0 } = status ?? {}
  const here = Math.round(people * progress)
  return (
    <header className={shell['header']}>
      <div className={shell['inner']}>
        <span className={shell['brand']}>
          <Logo />
          tsq feeds
        </span>
        <div className={shell['tools']}>
          <span className={shell['dot']} data-live={isLive || undefined} />
          <span>
            {progress === 1
              ? `${formatCount(people)} people`
              : `${formatCount(here)} of ${formatCount(people)} people set up`}
          </span>
          <ThemeChoice />
        </div>
      </div>
    </header>
  )
}

interface WorkspaceProps {
  readonly feed: FeedResponse
  readonly nowMs: number
  readonly onNext: () => void
  readonly onPerson: (name: string) => void
}

/** Rounds down to a minute, as the service does, so that scores are reused within it. */
function minuteOf(timeMs: number): number {
  return Math.floor(timeMs / MINUTE_MS) * MINUTE_MS
}

/** The score editor, and the panels that depend on it. */
function Workspace({ feed, nowMs, onNext, onPerson }: WorkspaceProps) {
  const { person, posts } = feed
  const [{ text, decay, score, error }, change] = useReducer(changed, undefined, firstMethod)
  const [hour, setHour] = useState(0)
  const [chosen, setChosen] = useState<string>()
  const timeMs = nowMs + hour * HOUR_MS
  const ranker = useMemo(() => new Ranker(score, posts), [score, posts])
  const projection = useMemo(() => project(ranker, posts, nowMs), [ranker, posts, nowMs])
  const colorOf = useColors(projection.curves.map(({ post }) => post.id))
  const ranked = useMemo(() => ranker.at(timeMs), [ranker, timeMs])
  const rows = [...ranked.order.subarray(0, SHOWN)].map((row, rank): Row => ({
    post: posts[row]!,
    score: ranked.scores[row]!,
    rankChange: row - rank,
    color: colorOf.get(posts[row]!.id),
  }))
  const first = rows[0]?.post
  const selected = posts.find(({ id }) => id === chosen) ?? first
  return (
    <div className={styles['workspace']}>
      <Panel title="The score">
        <Editor
          text={text}
          onText={(next) => change({ text: next })}
          error={error}
          decay={decay}
          onDecay={(next) => change({ decay: next })}
        />
        <details>
          <summary>Use it in your own feeds</summary>
          <p className={styles['note']}>
            Add this to the file given to <code>tsq feeds --config</code>, then read a timeline with{' '}
            <code>ranking: &apos;mine&apos;</code>.
          </p>
          <pre className={styles['code']}>{configurationOf(score, decay)}</pre>
        </details>
      </Panel>
      <div className={styles['feed']}>
        <Panel
          title={`What ${person} sees ${formatHour(hour)}`}
          aside={<Button onClick={onNext}>Another user</Button>}
        >
          <Live key={person} person={person} />
          <Feed rows={rows} timeMs={timeMs} selected={selected?.id} onSelect={setChosen} />
          <p className={styles['note']}>
            {posts.length === 0 ? 'The users are still being set up. ' : undefined}
            The top posts out of {posts.length}, by {feed.following} people. Arrows show the change
            from chronological order.
          </p>
        </Panel>
      </div>
      <Panel title="The next days" aside={<Play hour={hour} onHour={setHour} />}>
        <Curves
          curves={projection.curves.map((curve) => ({
            ...curve,
            color: colorOf.get(curve.post.id)!,
          }))}
          best={projection.best}
          hour={hour}
          onHour={setHour}
          selected={selected?.id}
          onSelect={setChosen}
        />
        <p className={styles['note']}>
          {formatCount(projection.count)} scores, computed in {projection.tookMs.toFixed(1)} ms by
          the code that ranks feeds in <code>tsq feeds</code>.
        </p>
      </Panel>
      {selected === undefined || first === undefined ? undefined : (
        <Explanation
          score={score}
          post={selected}
          first={first}
          timeMs={timeMs}
          onPerson={onPerson}
        />
      )}
    </div>
  )
}

interface ExplanationProps {
  readonly score: Score
  readonly post: ShownPost
  readonly first: ShownPost
  readonly timeMs: number
  readonly onPerson: (name: string) => void
}

function Explanation({ score, post, first, timeMs, onPerson }: ExplanationProps) {
  const compared = post.id === first.id ? [post] : [post, first]
  const titles = [post.actor, 'the first']
  return (
    <Panel
      title={post.id === first.id ? 'Why is this first?' : 'Why is it not first?'}
      aside={
        <Button kind="quiet" onClick={() => onPerson(post.actor)}>
          What {post.actor} sees
        </Button>
      }
    >
      <Breakdown
        columns={compared.map((one, at) => ({
          title: titles[at]!,
          parts: partsOf(score, one, timeMs),
        }))}
      />
    </Panel>
  )
}

interface Method {
  readonly text: string
  readonly decay: Decay
  /** The last valid score. */
  readonly score: Score
  /** The error in `text`, if any. */
  readonly error: ExpressionError | undefined
}

function changed(
  { score, ...old }: Pick<Method, 'text' | 'decay' | 'score'>,
  change: Partial<Pick<Method, 'text' | 'decay'>>,
): Method {
  const { text, decay } = { ...old, ...change }
  try {
    return { text, decay, score: checkScore(text, decay), error: undefined }
  } catch (error) {
    if (!(error instanceof ExpressionError)) throw error
    return { text, decay, score, error }
  }
}

function firstMethod(): Method {
  const { text } = PRESETS[1]
  return { text, decay: DEFAULT_DECAY, score: checkScore(text, DEFAULT_DECAY), error: undefined }
}

/** A post keeps its colour as long as it has a curve. */
function useColors(ids: readonly string[]): ReadonlyMap<string, string> {
  const [known, setKnown] = useState<ReadonlyMap<string, string>>(new Map())
  if (ids.length === known.size && ids.every((id) => known.has(id))) return known
  const colors = new Map([...known].filter(([id]) => ids.includes(id)))
  const taken = new Set(colors.values())
  const free = COLORS.filter((color) => !taken.has(color)).values()
  for (const id of ids) if (!colors.has(id)) colors.set(id, free.next().value!)
  setKnown(colors)
  return colors
}
