// The paths of fields, as `--ignore`, `--redact` and `--set-field` read them and reports print them.

/** A key of an object, or an index of an array. */
export type Step = string | number

/** A route such as `GET /orders/:id`, and what follows it. */
const SCOPED = /^([A-Z]+ \/\S*)\s+(.+)$/
/** `.key`, `["key"]`, `[0]`, `[*]` or `[]`; `..` is JSONPath's any depth. */
const STEP = /\.(?=\.)|\.?\[(?:("(?:[^"\\]|\\.)*")|(\d+)|\*?)\]|\.([^.[\]]+)/y
const ANY = Symbol('one step')
const ANY_DEPTH = Symbol('any number of steps')

export type Pattern = readonly (string | typeof ANY | typeof ANY_DEPTH)[]

export interface PathRule {
  /** As the user wrote it. */
  readonly text: string
  readonly route: string | undefined
  readonly pattern: Pattern
}

/** @param hasIndexes false for `[]`, which stands for any index */
export function pathText(path: readonly Step[], hasIndexes: boolean): string {
  let text = '$'
  for (const step of path) {
    if (typeof step === 'number') text += hasIndexes ? `[${step}]` : '[]'
    else text += /^[\p{L}\p{N}_@$:-]+$/u.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`
  }
  return text
}

/** Paths may be separated by commas, unless a key is quoted. Returns undefined if one is invalid. */
export function parseRules(given: string): PathRule[] | undefined {
  const [, route, list = given] = SCOPED.exec(given.trim()) ?? []
  const rules: PathRule[] = []
  for (const path of list.includes('"') ? [list] : list.split(',')) {
    const pattern = parsePattern(path.trim())
    if (pattern === undefined) return undefined
    rules.push({ text: `${route ?? ''} ${path.trim()}`.trim(), route, pattern })
  }
  return rules
}

function parsePattern(given: string): Pattern | undefined {
  if (given === '' || /^(?:[A-Z]+ )?\//.test(given)) return undefined
  const rest = given.replace(/^(?:\$|(?:response\.)?body\.json)(?=$|[.[])/, '')
  const path = rest === '' || /^[.[]/.test(rest) ? rest : `.${rest}`
  const pattern: Pattern[number][] = []
  for (STEP.lastIndex = 0; STEP.lastIndex < path.length;) {
    const [all, quoted, index, key] = STEP.exec(path) ?? []
    if (all === undefined) return undefined
    if (all === '.' || key === '**') pattern.push(ANY_DEPTH)
    else if (quoted === undefined) pattern.push(key === '*' ? ANY : (key ?? index ?? ANY))
    else {
      try {
        pattern.push(JSON.parse(quoted) as string)
      } catch {
        return undefined
      }
    }
  }
  return pattern
}

/**
 * Whether the path is one that the pattern names, or lies inside one.
 *
 * @param skipsIndexes whether the pattern may leave out arrays, so that `items.id` means `items[].id`
 */
export function covers(pattern: Pattern, path: readonly Step[], skipsIndexes = false): boolean {
  const from = (at: number, step: number): boolean => {
    const part = pattern[at]
    if (part === undefined) return true
    if (part === ANY_DEPTH && from(at + 1, step)) return true
    if (step === path.length) return false
    if (part === ANY_DEPTH) return from(at, step + 1)
    if ((part === ANY || part === String(path[step])) && from(at + 1, step + 1)) return true
    return skipsIndexes && typeof path[step] === 'number' && from(at, step + 1)
  }
  return from(0, 0)
}

/** The last key of a path; empty if it has none. */
export function nameOf(path: readonly Step[]): string {
  return path.findLast((step) => typeof step === 'string') ?? ''
}
