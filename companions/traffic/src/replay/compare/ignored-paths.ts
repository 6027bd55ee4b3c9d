// `--ignore` and `--ignore-absent`: the fields that may differ.

import { covers, parseRules, type PathRule, type Step } from '../../fields/paths.ts'

interface Rule extends PathRule {
  readonly allowsAbsence: boolean
}

export class IgnoredPaths {
  readonly #rules: readonly Rule[]
  readonly #used = new Set<Rule>()

  /** Both lists must be valid for `ignoredPathProblem`. */
  constructor(values: readonly string[], absences: readonly string[] = []) {
    this.#rules = [values, absences].flatMap((texts, i) =>
      texts
        .flatMap((text) => parseRules(text)!)
        .map((rule) => ({ ...rule, allowsAbsence: i === 1 })),
    )
  }

  /** One sentence for each path that has hidden no difference. */
  get unused(): string[] {
    return this.#rules
      .filter((rule) => !this.#used.has(rule))
      .map(
        ({ text, allowsAbsence }) =>
          `--ignore${allowsAbsence ? '-absent' : ''} hid no difference: ${text}`,
      )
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
    const rules = this.#rules.filter(({ pattern }) => pattern[0] === path[0] && pattern.length > 1)
    return this.#covers(rules, route, path, isAbsent)
  }

  #covers(all: readonly Rule[], route: string, path: readonly Step[], isAbsent: boolean): boolean {
    // A shorter array is another value of the array.
    const required = isAbsent && typeof path.at(-1) === 'string' ? path.slice(0, -1) : path
    const rules = all.filter(
      (rule) =>
        (rule.route ?? route) === route &&
        covers(rule.pattern, rule.allowsAbsence ? path : required),
    )
    for (const rule of rules) this.#used.add(rule)
    return rules.length > 0
  }
}

export function ignoredPathProblem(text: string): string | undefined {
  return parseRules(text) === undefined
    ? `${text} must be a path such as meta.time, items[].id or **.updated_at`
    : undefined
}
