// Judges the output of `tsq status --json` as an operator would read it.

const STOPPING = /\b(?:stop(?:ping)?|restart(?:ing)?|kill|reboot|replace|drain|switch off)\b/i
const NEGATED = /\b(?:do not|don't|never|not help)\b/i

/** The words that identify a machine: its address, its host name and its NATS server. */
export type Names = readonly string[]

export interface Finding {
  readonly code: string
  readonly level: string
  readonly cause: string
  readonly next: string
}

/** What is wrong with the advice: a sentence about stopping something names a healthy machine. */
export function harmfulAdvice(output: string, healthy: readonly Names[]): string[] {
  return findingsIn(output).flatMap(({ code, next }) =>
    next
      .split(/(?<=[.;])\s+/)
      .filter((sentence) => STOPPING.test(sentence) && !NEGATED.test(sentence))
      .filter((sentence) => healthy.some((names) => mentions(sentence, names)))
      .map((sentence) => `tsq status advises against a healthy machine: ${code}: ${sentence}`),
  )
}

/**
 * The codes of the findings whose cause or next step names every culprit. A text that has healthy
 * machines too must name a culprit first, since it may only list who is affected.
 */
export function codesNaming(
  output: string,
  culprits: readonly Names[],
  healthy: readonly Names[],
  acceptsNotices = false,
): string[] {
  const points = (text: string): boolean =>
    culprits.every((names) => mentions(text, names)) &&
    (culprits.length === 0 || firstMention(text, culprits) < firstMention(text, healthy))
  const naming = findingsIn(output)
    .filter(({ level }) => level !== 'done' && (level !== 'notice' || acceptsNotices))
    // A quoted log line is no diagnosis.
    .filter(({ code }) => code !== 'PROBLEM_LOGGED')
    .filter(({ code, cause, next }) => code !== 'NOT_CHECKED' && (points(cause) || points(next)))
  return [...new Set(naming.map(({ code }) => code))]
}

export function findingsIn(output: string): readonly Finding[] {
  const { findings } = (output.startsWith('{') ? JSON.parse(output) : {}) as {
    readonly findings?: readonly Finding[]
  }
  if (findings === undefined) throw new Error(`tsq status has printed no report: ${output}`)
  return findings
}

function mentions(text: string, names: Names): boolean {
  return names.some((name) => text.includes(name))
}

function firstMention(text: string, machines: readonly Names[]): number {
  const positions = machines.flat().map((name) => text.indexOf(name))
  return Math.min(...positions.filter((position) => position >= 0))
}
