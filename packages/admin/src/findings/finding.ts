import { COMMON_ADVICE, type Declaration, type FindingCode, FINDINGS, type Level } from './table.ts'

declare const FROM_TABLE: unique symbol
/** A next step. Only this file makes one, so that the table declares all advice. */
type Advice = string & { readonly [FROM_TABLE]: true }

/** Something that an operator should know about a cluster. `tsq status` and the web UI show the same ones. */
export interface Finding {
  /** The kind of finding, for programs. */
  readonly code: FindingCode
  readonly level: Level
  readonly cause: string
  /** What to do. Empty if there is nothing to say. */
  readonly next: Advice
  /** A path in the web UI with details. */
  readonly link?: string
  /** What the report cannot vouch for because of it, such as `the links of a:4151`. */
  readonly unchecked?: string
  /** Whether something keeps failing. Even as a notice, it then rules out the verdict "healthy". */
  readonly isOngoing?: boolean
}

type FactNames<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | FactNames<Rest>
  : never

/** The name of one piece of advice out of `Texts`, and the facts that it needs. */
export type Choice<Texts> = {
  [Name in keyof Texts]: { readonly advice: Name } & Readonly<
    Record<FactNames<Texts[Name]>, string | number>
  >
}[keyof Texts]

export type AdviceFor<Code extends FindingCode> = Choice<(typeof FINDINGS)[Code]['advice']>

export type Details<Code extends FindingCode> = AdviceFor<Code> & {
  readonly cause: string
  readonly level?: (typeof FINDINGS)[Code]['levels'][number]
  readonly link?: string | undefined
  readonly unchecked?: string
  readonly isOngoing?: boolean
  readonly [fact: string]: unknown
}

const LEVELS: readonly Level[] = ['error', 'warning', 'notice', 'done']

export function finding<Code extends FindingCode>(code: Code, details: Details<Code>): Finding {
  const { levels, advice }: Declaration = FINDINGS[code]
  const { cause, level = levels[0]!, link, unchecked } = details
  return {
    code,
    level,
    cause,
    next: adviceOf(advice, details),
    ...(link !== undefined && { link }),
    ...(unchecked !== undefined && { unchecked }),
    ...(details.isOngoing === true && { isOngoing: true }),
  }
}

export function withCommonAdvice(
  found: Omit<Finding, 'next'>,
  choice: Choice<typeof COMMON_ADVICE>,
): Finding {
  return { ...found, next: adviceOf(COMMON_ADVICE, choice) }
}

function adviceOf(texts: Declaration['advice'], choice: Readonly<Record<string, unknown>>): Advice {
  const text = texts[choice['advice'] as string]!
  return text.replaceAll(/\{(\w+)\}/g, (_, name: string) => String(choice[name])) as Advice
}

/** The most serious first. Findings of one level keep their order. */
export function bySeverity(findings: readonly Finding[]): Finding[] {
  return findings.toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
}

/** Sums up the findings of each code and level that exceed the limit, so notices never displace an error. Ongoing ones come first. */
export function limited(findings: readonly (Finding & { readonly topic?: string })[]): Finding[] {
  return [...Map.groupBy(findings, ({ code, level }) => `${code} ${level}`).values()].flatMap(
    (all) => {
      const kind = all.toSorted(
        (a, b) => Number(b.isOngoing === true) - Number(a.isOngoing === true),
      )
      const left = kind.slice(MAX_PER_KIND)
      if (left.length === 0) return kind
      const { code, level } = left[0]!
      const topics = listed([...new Set(left.flatMap(({ topic }) => topic ?? []))])
      const cause = `${left.length} more findings like ${code} are not shown${topics && `, for ${topics}`}`
      const rest = withCommonAdvice({ code, level, cause }, { advice: 'more' })
      return [...kind.slice(0, MAX_PER_KIND), rest]
    },
  )
}

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS

/** How many nodes a sentence names. */
export const MAX_NAMED = 5
/** How many findings of one code and level are spelled out. */
const MAX_PER_KIND = 12

export function sentenceOf({ cause, next }: Finding): string {
  return next === '' ? cause : `${cause.replace(/\.$/, '')}. ${next}`
}

export function nodeLink(address: string): string {
  return `/nodes/${encodeURIComponent(address)}`
}

export function topicLink(topic: string): string {
  return `/topics/${encodeURIComponent(topic)}`
}

/** `a, b and c` */
export function listed(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMED)
  if (names.length > shown.length) shown.push(`${names.length - shown.length} more`)
  return [shown.slice(0, -1).join(', '), shown.at(-1)].filter(Boolean).join(' and ')
}

/** `topic a`, or `topics a and b` */
export function topicsText(names: readonly string[]): string {
  const all = [...new Set(names)].toSorted()
  return `${all.length === 1 ? 'topic' : 'topics'} ${listed(all)}`
}

export function countText(count: number): string {
  return count.toLocaleString('en-US')
}

export function waitText(ms: number): string {
  if (ms >= 2 * DAY_MS) return `${Math.floor(ms / DAY_MS)} days`
  if (ms >= 2 * HOUR_MS) return `${Math.floor(ms / HOUR_MS)} hours`
  const seconds = Math.round(ms / 1_000)
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
}

/** A check that could not be made. It leaves the exit code alone, but the cluster is not called healthy. */
export function notChecked(
  what: string,
  why: string,
  advice: AdviceFor<'NOT_CHECKED'>['advice'] = 'none',
): Finding {
  return finding('NOT_CHECKED', { cause: `Not checked: ${what}. ${why}`, advice, unchecked: what })
}
