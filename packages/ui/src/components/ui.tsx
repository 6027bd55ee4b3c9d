// Buttons, notices, form fields and layout.

import type { ButtonHTMLAttributes, InputHTMLAttributes, ReactNode } from 'react'

import styles from './ui.module.css'

/** Class names, without those that do not apply. */
export function classes(...names: readonly (string | false | undefined)[]): string {
  return names.filter(Boolean).join(' ')
}

type ButtonKind = 'plain' | 'primary' | 'danger' | 'dangerSolid' | 'quiet'

interface ButtonProps extends ButtonHTMLAttributes<HTMLButtonElement> {
  readonly kind?: ButtonKind
}

/** A primary button ignores the second click of a double click, which would repeat a request that has ended meanwhile. */
export function Button({
  kind = 'plain',
  className,
  type = 'button',
  onClick,
  ...rest
}: ButtonProps) {
  const kindClass = kind === 'plain' ? undefined : styles[kind]
  return (
    <button
      type={type}
      className={classes(styles['button'], kindClass, className)}
      onClick={(event) =>
        event.detail > 1 && kind === 'primary' ? event.preventDefault() : onClick?.(event)
      }
      {...rest}
    />
  )
}

export type Tone = 'plain' | 'good' | 'warn' | 'bad'

interface BadgeProps {
  readonly tone?: Tone
  readonly title?: string | undefined
  readonly children: ReactNode
}

export function Badge({ tone = 'plain', title, children }: BadgeProps) {
  return (
    <span className={classes(styles['badge'], styles[tone])} title={title}>
      {children}
    </span>
  )
}

interface NoticeProps {
  readonly tone?: Tone
  readonly children: ReactNode
}

export function Notice({ tone = 'plain', children }: NoticeProps) {
  return (
    <div
      className={classes(styles['notice'], styles[tone])}
      role={tone === 'bad' ? 'alert' : undefined}
    >
      {children}
    </div>
  )
}

interface FieldProps {
  readonly label: string
  readonly hint?: ReactNode
  readonly children: ReactNode
  readonly className?: string | undefined
}

/** A label that wraps its control, which associates them without ids. */
export function Field({ label, hint, children, className }: FieldProps) {
  return (
    <label className={classes(styles['field'], className)}>
      <span className={styles['label']}>{label}</span>
      {children}
      {hint === undefined ? undefined : <span className={styles['hint']}>{hint}</span>}
    </label>
  )
}

export const inputClass = styles['input']
export const monoInputClass = classes(styles['input'], styles['mono'])

interface TextInputProps extends InputHTMLAttributes<HTMLInputElement> {
  readonly isMono?: boolean
  readonly onText?: (text: string) => void
}

/** An input for names and other exact values, without autocomplete or spell check. */
export function TextInput({ isMono = false, onText, ...rest }: TextInputProps) {
  return (
    <input
      className={isMono ? monoInputClass : inputClass}
      autoComplete="off"
      spellCheck={false}
      onChange={(event) => onText?.(event.target.value)}
      {...rest}
    />
  )
}

export function VisuallyHidden({ children }: { readonly children: ReactNode }) {
  return <span className={styles['visuallyHidden']}>{children}</span>
}

interface TileProps {
  readonly label: string
  readonly value: ReactNode
  readonly unit?: string
}

export function Tiles({ children }: { readonly children: ReactNode }) {
  return <dl className={styles['tiles']}>{children}</dl>
}

export function Tile({ label, value, unit }: TileProps) {
  return (
    <div className={styles['tile']}>
      <dt>{label}</dt>
      <dd>
        {value}
        {unit === undefined ? undefined : <small> {unit}</small>}
      </dd>
    </div>
  )
}

interface PanelProps {
  readonly title?: string
  readonly aside?: ReactNode
  readonly children: ReactNode
}

export function Panel({ title, aside, children }: PanelProps) {
  return (
    <section className={styles['panel']}>
      {title === undefined && aside === undefined ? undefined : (
        <div className={classes(styles['row'], styles['spread'])}>
          {title === undefined ? undefined : <h2>{title}</h2>}
          {aside}
        </div>
      )}
      {children}
    </section>
  )
}

export function Row({
  children,
  isSpread = false,
}: {
  readonly children: ReactNode
  readonly isSpread?: boolean
}) {
  return <div className={classes(styles['row'], isSpread && styles['spread'])}>{children}</div>
}

interface SegmentsProps<Value extends string> {
  readonly label: string
  readonly value: Value
  readonly choices: readonly { readonly value: Value; readonly label: string }[]
  readonly onChoose: (value: Value) => void
}

/** A segmented control: a row of mutually exclusive buttons. */
export function Segments<Value extends string>(props: SegmentsProps<Value>) {
  return (
    <div role="group" aria-label={props.label} className={styles['segments']}>
      {props.choices.map(({ value, label }) => (
        <button
          key={value}
          type="button"
          className={styles['segment']}
          aria-pressed={value === props.value}
          onClick={() => props.onChoose(value)}
        >
          {label}
        </button>
      ))}
    </div>
  )
}
