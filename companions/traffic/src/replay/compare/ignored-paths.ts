// `--ignore` and `--ignore-absent`: the places that may differ, and the changes that are expected.

import { covers, parseRules, type PathRule, type Step } from '../../fields/paths.ts'
import { changedWords, reverted } from './changes.ts'
import { type Difference, withReplayed } from './difference.ts'
import type { PageDifference } from './html-differences.ts'
import { namesOf, parseSelector, type Selector } from './selectors.ts'

const SCOPED = /^(?:([A-Z]+ \/\S*)\s+)?(.*)$/s
/** How a report names the places that are no path of JSON. They may contain any character. */
const PLACE =
  /^(?:(?:header|cookie|hidden field|parameter|number of|the order of) .|a token in a page$|body \(|status \d|\/.*\/:id)|\S > \S|^[a-z][\w:-]*[#.].*\[[\w:@.-]+\]$|…$/
const CHANGE = /^(?!status \d)(.+?) ?(?:→|->) ?(.+)$/
const PARAMETER = /^\?([\w.-]+)=?$/

interface Rule {
  /** As the user wrote it. */
  readonly text: string
  readonly route: string | undefined
  readonly allowsAbsence: boolean
  /** Without the route. A text can have several readings. */
  readonly place: string
  readonly pattern?: PathRule['pattern'] | undefined
  readonly selector?: Selector | undefined
  /** Returns the target's text without the expected change. */
  readonly undo?: ((recorded: string, replayed: string) => string) | undefined
}

export class IgnoredPaths {
  readonly #rules: readonly Rule[]
  readonly #used = new Set<Rule>()
  /** The rules that name a field which the target's response lacks. */
  readonly #lacking = new Set<Rule>()

  /** Both lists must be valid for `ignoredPathProblem`. */
  constructor(values: readonly string[], absences: readonly string[] = []) {
    this.#rules = [values, absences].flatMap((texts, i) =>
      texts.flatMap((text) => rulesIn(text, i === 1)!),
    )
  }

  /** One sentence for each rule that has hidden no difference, or not a missing field. */
  get unused(): string[] {
    return this.#rules.flatMap((rule) => {
      const { text, allowsAbsence } = rule
      if (this.#lacking.has(rule))
        return [`--ignore does not hide a missing field, but --ignore-absent does: ${text}`]
      if (this.#used.has(rule)) return []
      return [`--ignore${allowsAbsence ? '-absent' : ''} hid no difference: ${text}`]
    })
  }

  /**
   * Whether a difference at this path is ignored. Inside a field that a rule names, every difference is.
   *
   * @param isAbsent whether the target's response lacks the field
   */
  covers(route: string, path: readonly Step[], isAbsent = false): boolean {
    return this.#covers(this.#rules, route, path, isAbsent)
  }

  /** For a path such as `header.location`. Only a rule that spells out its first step applies: `$` is the body. */
  coversOutsideBody(route: string, path: readonly Step[], isAbsent = false): boolean {
    const rules = this.#rules.filter(
      ({ pattern = [] }) => pattern[0] === path[0] && pattern.length > 1,
    )
    return this.#covers(rules, route, path, isAbsent)
  }

  coversInPage(
    route: string,
    { element, attribute, selector }: Pick<PageDifference, 'element' | 'attribute' | 'selector'>,
  ): boolean {
    if (this.#rules.length === 0) return false
    return (
      namesOf(element).some((name) => this.coversOutsideBody(route, ['html', name])) ||
      this.#use(route, (rule) => rule.place === selector || rule.selector?.(element, attribute))
    )
  }

  /** Whether a rule spells a place as the report does. `header a` also covers `header a.b`. */
  coversPlace(route: string, group: string): boolean {
    return this.#use(
      route,
      ({ place, pattern }) =>
        pattern === undefined &&
        (place === group || (place.startsWith('header ') && group.startsWith(`${place}.`))),
    )
  }

  /** Returns what is left of a difference after the rules for places and for expected changes. */
  subtract(route: string, given: Difference): Difference[] {
    if (this.coversPlace(route, given.group)) return []
    let one = given
    for (const rule of this.#rules) {
      if (rule.undo === undefined || (rule.route ?? route) !== route) continue
      const { recorded, replayed, tolerance } = one.evidence!
      const rest = tolerance === 'words' ? rule.undo(recorded, replayed) : replayed
      if (rest === replayed) continue
      this.#used.add(rule)
      if (rest === recorded) return []
      one = withReplayed(one, rest)
    }
    return [one]
  }

  #use(route: string, applies: (rule: Rule) => boolean | undefined): boolean {
    const rules = this.#rules.filter((rule) => (rule.route ?? route) === route && applies(rule))
    for (const rule of rules) this.#used.add(rule)
    return rules.length > 0
  }

  #covers(all: readonly Rule[], route: string, path: readonly Step[], isAbsent: boolean): boolean {
    // A shorter array is another value of the array.
    const required = isAbsent && typeof path.at(-1) === 'string' ? path.slice(0, -1) : path
    const naming = all.filter(
      (rule) => (rule.route ?? route) === route && rule.pattern && covers(rule.pattern, path),
    )
    const rules = naming.filter((rule) =>
      covers(rule.pattern!, rule.allowsAbsence ? path : required),
    )
    for (const rule of rules) this.#used.add(rule)
    if (rules.length === 0) for (const rule of naming) this.#lacking.add(rule)
    return rules.length > 0
  }
}

/** Returns undefined if the text is invalid. */
function rulesIn(given: string, allowsAbsence: boolean): Rule[] | undefined {
  const [, route, rest = ''] = SCOPED.exec(given.trim())!
  const place = rest.replace(/(?<=^\$.*) of (?:line|event) \d+$/, '')
  const own = { text: given.trim(), route, allowsAbsence, place: place.replace(' -> ', ' → ') }
  const undo = place.startsWith('$') ? undefined : undoerOf(place)
  const selector = parseSelector(place)
  const paths = parseRules(`${route ?? ''} ${place}`)?.map((rule) => ({
    ...own,
    ...rule,
    selector,
  }))
  const isPath = place.startsWith('$') && !place.endsWith('…')
  if (undo !== undefined) return [{ ...own, undo }]
  const parts = place.includes('"') ? [] : place.split(',').map((one) => `${route ?? ''} ${one}`)
  const all = parts.length > 1 ? parts.map((one) => rulesIn(one, allowsAbsence)) : [undefined]
  if (!all.includes(undefined)) return all.flatMap((one) => one!)
  if (!isPath && PLACE.test(place)) return [{ ...own, selector }]
  return paths ?? (selector && [{ ...own, selector }])
}

/** For `?v`, a parameter of URLs, and for `1.4 → 1.5`. */
function undoerOf(place: string): Rule['undo'] {
  const [, name] = PARAMETER.exec(place) ?? []
  if (name !== undefined) {
    const value = new RegExp(`(?<=[?&]${name.replaceAll('.', '\\.')}=)[^&#\\s"'<>]*`, 'g')
    return (recorded, replayed) => {
      const values = recorded.match(value) ?? []
      let at = 0
      return replayed.replace(value, (own) => values[at++] ?? own)
    }
  }
  const [, before, after] = CHANGE.exec(place) ?? []
  if (before === undefined || after === undefined) return undefined
  const isExpected = (one: string, other: string): boolean =>
    one.split(before).join(after) === other
  return (recorded, replayed) => {
    if (!recorded.includes(before)) return replayed
    if (isExpected(recorded, replayed)) return recorded
    const expected = changedWords(recorded, replayed).filter(({ from, to, otherFrom, otherTo }) =>
      isExpected(recorded.slice(from, to), replayed.slice(otherFrom, otherTo)),
    )
    return reverted(recorded, replayed, expected)
  }
}

export function ignoredPathProblem(text: string): string | undefined {
  return rulesIn(text, false) === undefined
    ? `${text} must be a path such as meta.time, items[].id or **.updated_at, or a place as the report names it`
    : undefined
}
