// What `--correlate` has done, for the report. It has the names of fields, and never their values.

import { detached } from '../../fields/recent-map.ts'
import { counted, whole } from '../../show/units.ts'
import { Link } from './links.ts'

/** Further names are counted together. */
const MAX_LABELS = 30

const list = (counts: Map<string, number>, why: string): string[] =>
  [...counts].map(
    ([label, count]) => `not correlated, ${why}: ${label} in ${counted(count, 'request')}`,
  )

export class CorrelationTally {
  hasForgotten = false
  /** Responses with more values than are followed. */
  oversized = 0
  /** Requests in which a refused credential was not replaced by the target's. */
  withheld = 0
  readonly links: readonly Link[]
  /** Each by the field that a value came from. */
  readonly #values = new Map<string, number>()
  readonly #replaced = new Map<string, number>()
  readonly #missing = new Map<string, number>()
  /** Masked values that no response gave, by the field that carries them. */
  readonly #unknown = new Map<string, number>()
  readonly #withoutFingerprint = new Map<string, number>()
  /** Times that limit what a request returns and were sent as recorded, and the `--link` that follows each. */
  readonly #unfollowed = new Map<string, number>()
  readonly #rules = new Map<string, string>()

  /** @param links the values of `--link` */
  constructor(links: readonly string[] = []) {
    this.links = links.map((text) => new Link(text))
  }

  addValue(label: string): void {
    add(this.#values, label)
  }

  addRequest(replaced: Iterable<string>, missing: Iterable<string>): void {
    for (const label of replaced) add(this.#replaced, label)
    for (const label of missing) add(this.#missing, label)
  }

  addUnknown(label: string, hasFingerprint: boolean): void {
    if (hasFingerprint) add(this.#unknown, label)
    else if (/^header (?:cookie|authorization)$/.test(label)) add(this.#withoutFingerprint, label)
  }

  addUnfollowed(label: string, rule: string | undefined): void {
    add(this.#unfollowed, label)
    if (rule !== undefined && this.#unfollowed.has(label) && !this.#rules.has(label))
      this.#rules.set(detached(label), detached(rule))
  }

  get lines(): string[] {
    const labels = new Set([...this.#values.keys(), ...this.#replaced.keys()])
    const correlated = [...labels].map((label) => {
      const values = counted(this.#values.get(label) ?? 0, 'value')
      return `correlated ${label}: ${values}, replaced in ${counted(this.#replaced.get(label) ?? 0, 'request')}`
    })
    return [
      ...(labels.size > 0 ? correlated : ['--correlate found no value that differs on the target']),
      ...list(this.#missing, "because the target's response lacked it"),
      ...list(this.#unknown, 'because it is masked and no replayed response gave it'),
      ...list(this.#withoutFingerprint, 'because it is masked without a fingerprint'),
      ...[...this.#unfollowed].map(([label, count]) => {
        const rule = this.#rules.get(label)
        const advice = rule === undefined ? '' : `; --link='${rule}' follows it`
        return `not correlated, so the rows that this time selects were not tested: ${label} in ${counted(count, 'request')}${advice}`
      }),
      ...this.links.flatMap(({ text, hasSource, hasUse }) =>
        hasSource && hasUse
          ? []
          : [`--link matched no field with its ${hasSource ? 'right' : 'left'} side: ${text}`],
      ),
      ...(this.withheld > 0
        ? [
            `requests recorded with 401, sent with an invalid credential and checked only for a refusal: ${whole(this.withheld)}`,
          ]
        : []),
      ...(this.oversized > 0
        ? [`responses with too many values to follow all: ${whole(this.oversized)}`]
        : []),
      ...(this.hasForgotten
        ? ['--correlate reached its memory limit, and forgot the values unused for longest']
        : []),
    ]
  }
}

function add(counts: Map<string, number>, label: string): void {
  const known = counts.get(label)
  if (known !== undefined) counts.set(label, known + 1)
  else if (counts.size < MAX_LABELS) counts.set(detached(label), 1)
  else counts.set('(other fields)', (counts.get('(other fields)') ?? 0) + 1)
}
