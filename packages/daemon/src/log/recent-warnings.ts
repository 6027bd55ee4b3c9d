import { maskSecrets } from './mask-secrets.ts'
import { HARMLESS_SUBJECTS, type StatusNote } from './subjects.ts'

/** How long a line is reported after it was last logged. */
const HISTORY_MS = 3_600_000
/** For each level and subject, so that a flood of one sort cannot displace another. */
const MAX_PER_GROUP = 10
const MAX_TEXT_LENGTH = 500
/** Similar lines within this time have one cause, such as one for each topic. */
const OCCASION_MS = 1_000
const MAX_OCCASIONS = 5

/** Similar warnings or errors, as `/stats` reports them. */
export interface LoggedLine {
  readonly level: string
  /** Empty if the line has no subject. */
  readonly about: string
  readonly count: number
  readonly last_age_ms: number
  /** Those of the latest occasions, the latest first. Absent if there was only one. */
  readonly recurrence_ages_ms?: readonly number[] | undefined
  /** That of the last one. */
  readonly text: string
  readonly lasting?: boolean
  readonly before_restart?: boolean
}

interface Entry {
  readonly line: Omit<LoggedLine, 'last_age_ms' | 'lasting'>
  readonly lastMs: number
  /** When the latest occasions began, the latest first. */
  readonly occasionsMs: readonly number[]
  readonly lasts?: StatusNote['lasts'] | undefined
}

/** The warnings and errors that a daemon has logged in the last hour, and those whose cause lasts. */
export class RecentWarnings {
  onAdded: (() => void) | undefined
  /** Called when the process is about to end because of an uncaught error. */
  onCrash: (() => void) | undefined
  readonly #now: () => number
  /** Each group has its oldest entry first. */
  readonly #groups = new Map<string, Map<string, Entry>>()

  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  add(level: 'warn' | 'error', text: string, { about, lasts }: StatusNote = {}): void {
    if (about !== undefined && Object.hasOwn(HARMLESS_SUBJECTS, about)) return
    const line = { level, about: about ?? '', count: 1, text: summaryOf(text) }
    const nowMs = this.#now()
    this.#put({ line, lastMs: nowMs, occasionsMs: [nowMs], lasts })
    this.onAdded?.()
  }

  /** Takes over a line of an earlier process. */
  restore({
    level,
    about,
    count,
    text,
    last_age_ms: ageMs,
    recurrence_ages_ms: agesMs = [ageMs],
  }: LoggedLine): void {
    const line = { level, about, count, text: summaryOf(text), before_restart: true }
    const nowMs = this.#now()
    this.#put({ line, lastMs: nowMs - ageMs, occasionsMs: agesMs.map((ms) => nowMs - ms) })
  }

  get lines(): LoggedLine[] {
    return [...this.#groups.values()]
      .flatMap((group) => [...group.values()])
      .filter((entry) => this.#isCurrent(entry))
      .map(({ line, lastMs, occasionsMs, lasts }) => ({
        ...line,
        last_age_ms: Math.round(this.#now() - lastMs),
        ...(occasionsMs.length > 1 && {
          recurrence_ages_ms: occasionsMs.map((ms) => Math.round(this.#now() - ms)),
        }),
        ...(lasts && { lasting: true }),
      }))
  }

  #put(entry: Entry): void {
    const { line, lasts } = entry
    const name = [line.level, line.about, line.before_restart, lasts !== undefined].join()
    const group = this.#groups.getOrInsertComputed(name, () => new Map())
    for (const [key, other] of group) if (!this.#isCurrent(other)) group.delete(key)
    // Events that differ only in numbers are similar. States are kept apart, since each ends by itself.
    const key = lasts === undefined ? line.text.replaceAll(/\d+/g, '0') : line.text
    const known = group.get(key)
    group.delete(key)
    group.set(key, known === undefined ? entry : merged(known, entry))
    if (group.size > MAX_PER_GROUP) group.delete(group.keys().next().value!)
  }

  #isCurrent({ lasts, lastMs }: Entry): boolean {
    return lasts?.() ?? this.#now() - lastMs < HISTORY_MS
  }
}

/** Restored lines come in any order, and those of different processes are never one occasion. */
function merged(known: Entry, added: Entry): Entry {
  const latest = added.lastMs >= known.lastMs ? added : known
  const isSameOccasion =
    added.line.before_restart !== true && added.lastMs - known.occasionsMs[0]! < OCCASION_MS
  const times = [...known.occasionsMs, ...(isSameOccasion ? [] : added.occasionsMs)]
  return {
    ...latest,
    line: { ...latest.line, count: known.line.count + added.line.count },
    occasionsMs: times.toSorted((a, b) => b - a).slice(0, MAX_OCCASIONS),
  }
}

/** The beginning of a text, without a stack trace and without the secrets in URLs. */
function summaryOf(text: string): string {
  const line = text.slice(0, MAX_TEXT_LENGTH + 1).split('\n', 1)[0]!
  const words = line.split(' ')
  // The secret in half of a URL might not be recognized.
  if (line.length > MAX_TEXT_LENGTH) words.splice(-1, 1, '…')
  return words.map((word) => (/:\/\/|\?/.test(word) ? maskSecrets(word) : word)).join(' ')
}
