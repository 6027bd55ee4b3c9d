import type { ExpressionError } from '@tsq/expression'
import { useId, useRef } from 'react'
import { classes } from '@tsq/ui'

import styles from './editor.module.css'
import { highlight } from './highlight.ts'
import type { Decay } from './scores.ts'

export const PRESETS = [
  {
    name: 'Newest',
    text: 'time',
    description: 'The newest post comes first, as in every simple feed.',
  },
  {
    name: 'Popular lately',
    text: 'simple_gauss(time) * (reaction_counts.like + 1)',
    description: 'What people like comes first, and sinks within days.',
  },
  {
    name: 'Rising',
    text: '(reaction_counts.like + 1) / ((now - time) / 1h + 2) ^ 1.5',
    description: 'Likes count most while a post is new, as on news sites.',
  },
  {
    name: 'Mostly stars',
    text: 'decay_exp(time) * log(reaction_counts.like + 2) * (topic == "stars" ? 5 : 1)',
    description: 'One topic counts five times.',
  },
  {
    name: 'Talk',
    text: 'decay_linear(time) * reaction_counts.comment / (reaction_counts.like + 5)',
    description: 'Many comments per like suggest a lively discussion.',
  },
] as const

const FIELDS = ['time', 'reaction_counts.like', 'reaction_counts.comment', 'topic', 'now'] as const

interface EditorProps {
  readonly text: string
  readonly onText: (text: string) => void
  readonly error: ExpressionError | undefined
  readonly decay: Decay
  readonly onDecay: (decay: Decay) => void
}

/** The score editor. It highlights syntax and errors while the user types. */
export function Editor({ text, onText, error, decay, onDecay }: EditorProps) {
  const input = useRef<HTMLTextAreaElement>(null)
  const messageId = useId()
  const preset = PRESETS.find((one) => one.text === text)
  const insert = (field: string): void => {
    const { selectionStart: from, selectionEnd: to } = input.current!
    onText(text.slice(0, from) + field + text.slice(to))
    requestAnimationFrame(() => {
      input.current!.focus()
      input.current!.setSelectionRange(from + field.length, from + field.length)
    })
  }
  return (
    <div className={styles['editor']}>
      <div role="group" aria-label="Examples" className={styles['presets']}>
        {PRESETS.map(({ name, text: example }) => (
          <button
            key={name}
            type="button"
            className={styles['preset']}
            aria-pressed={example === text}
            onClick={() => onText(example)}
          >
            {name}
          </button>
        ))}
      </div>
      <div className={classes(styles['box'], error !== undefined && styles['wrongBox'])}>
        <pre aria-hidden="true" className={styles['shown']}>
          {highlight(text, error?.span).map(({ start, text: spanText, kind, isWrong }) => {
            const Tag = isWrong ? 'mark' : 'span'
            return (
              <Tag key={start} className={styles[isWrong ? 'wrong' : kind]}>
                {spanText}
              </Tag>
            )
          })}
          {'\n'}
        </pre>
        <textarea
          ref={input}
          aria-label="Score"
          aria-describedby={messageId}
          aria-invalid={error !== undefined}
          className={styles['input']}
          value={text}
          spellCheck={false}
          autoCapitalize="off"
          autoComplete="off"
          onChange={(event) => onText(event.target.value)}
        />
      </div>
      <p
        id={messageId}
        role="status"
        className={classes(styles['message'], error !== undefined && styles['bad'])}
      >
        {error === undefined
          ? (preset?.description ?? 'The post with the highest score comes first.')
          : sentenceOf(error)}
      </p>
      <div role="group" aria-label="Fields of a post" className={styles['fields']}>
        <span>A post has</span>
        {FIELDS.map((field) => (
          <button
            key={field}
            type="button"
            className={styles['field']}
            title={`Put ${field} into the score`}
            onClick={() => insert(field)}
          >
            {field}
          </button>
        ))}
      </div>
      {/\bsimple_gauss\b/i.test(text) ? <DecayForm decay={decay} onDecay={onDecay} /> : undefined}
    </div>
  )
}

function sentenceOf({ reason, hint }: ExpressionError): string {
  const sentence = `${reason[0]!.toUpperCase()}${reason.slice(1)}`
  return hint === undefined ? sentence : `${sentence}: ${hint}`
}

interface DecayFormProps {
  readonly decay: Decay
  readonly onDecay: (decay: Decay) => void
}

/** The settings of `simple_gauss`, as inputs within a sentence. */
function DecayForm({ decay, onDecay }: DecayFormProps) {
  const gap = (label: string, value: number, max: number, change: (value: number) => Decay) => (
    <input
      aria-label={label}
      type="number"
      min={1}
      max={max}
      value={value}
      onChange={({ target }) => {
        if (target.validity.valid && target.value !== '') onDecay(change(target.valueAsNumber))
      }}
    />
  )
  return (
    <p className={styles['decay']}>
      <code>simple_gauss</code> is 1 for{' '}
      {gap('Days without decay', decay.offsetDays, 30, (offsetDays) => ({ ...decay, offsetDays }))}{' '}
      days, then falls to{' '}
      {gap('Percent left', Math.round(decay.decay * 100), 99, (percent) => ({
        ...decay,
        decay: percent / 100,
      }))}{' '}
      % within {gap('Days of decay', decay.scaleDays, 60, (scaleDays) => ({ ...decay, scaleDays }))}{' '}
      days.
    </p>
  )
}
