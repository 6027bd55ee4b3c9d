// What to write instead, for a filter that the parser refuses because it is in another language's syntax.

import { pointerMeantBy } from '@tsq/protocol/values'

/** The first pattern that matches the rest of the text selects the advice. */
type Advice = readonly (readonly [pattern: RegExp, text: string])[]

const NO_RANGES = 'there are no comparisons or ranges; list the values, as in "in 1,2,3"'
const PREFIX = 'the only pattern is a prefix, as in "in order.*"'

const ON_FIELD: Advice = [
  [/^(?:[*#>]|none|null|all|any|true)?\s*$/i, 'write off for no filter'],
  [/^(?:not\b|!)/i, 'negate a condition with "not in", as in json:/type not in a,b'],
  [/^\(/, 'write conditions without parentheses'],
  [/^[{[]/, 'write conditions as text, such as json:/type in a,b'],
  [/^where\b/i, 'omit "where"'],
]

const ON_OPERATOR: Advice = [
  [/^(?:is\s+(?:null|none|nil|missing)|not\s+exists?)\b/i, 'write "not in *" for null or missing'],
  [/^(?:is\s+not\s+(?:null|none|nil)|exists?)\b/i, 'write "in *" for any value but null'],
  [/^(?:[=!]?~|(?:not\s+)?(?:i?like|(?:starts|ends)_?with|contains|matches|regexp?)\b)/i, PREFIX],
  [/^(?:<>|!in\b|(?:is\s+not|not_?in|not|neq?|nin)\b)/i, 'write != or "not in"'],
  [/^(?:[<>]|(?:between|[gl]te?|[gl]e)\b)/i, NO_RANGES],
  [/^(?::|(?:is|eq|equals)\b)/i, 'write = or "in"'],
  [/^(?:$|and\b|&&)/i, 'write "= true" for a boolean, or "in *" for any value but null'],
]

const ON_VALUE: Advice = [
  [/^[<>]/, NO_RANGES],
  [/^\{/, 'write a list as a,b or [a,b]'],
  [/^\^/, PREFIX],
]

const AFTER_CONDITION: Advice = [
  [/^(?:\.\.|-\s|to\b)/i, NO_RANGES],
  [/^(?:[&;]|!?=|(?:not\s+)?in\b|json:|header:)/i, 'join conditions with "and"'],
  [/^(?:null|none)\b/i, 'write "in *" for any value but null'],
]

/** Prefixes with which other tools name the body, or a header. */
const BODY = /^(?:json|body|payload|data|message|msg)[.:]/i
const HEADER = /^(?:headers?|attributes|properties)(?:[.:/]|\[["']?)([\w#-]+)/i

/** The options of a publish that are stored as the header `##<option>`. */
const OPTIONS: Advice = [
  [/^(?:##|(?:routing|ordering|partition)[_-]?)?key$/i, 'key'],
  [/^(?:##|publish[_-]?)?id$/i, 'id'],
  [/^(?:##)?priority$/i, 'priority'],
]

export function fieldAdvice(rest: string): string {
  const known = adviceIn(ON_FIELD, rest)
  if (known !== '') return known
  const header = HEADER.exec(rest)?.[1]
  if (header !== undefined) return `; write header:${header}`
  const path = /^[^\s=!<>]*/.exec(rest)![0]
  // Without an operator it is a routing key or a subject.
  if (path === rest.trimEnd())
    return `; name the field too, as in json:/type in ${prefixOf(path) ?? 'a,b'}`
  const pointer = pointerMeantBy(path.replace(BODY, ''))
  const option = OPTIONS.find(([pattern]) => pattern.test(path))?.[1]
  const ofOption = option ? `; for a message's option ${option}, write header:##${option}` : ''
  return pointer === undefined ? ofOption : `${ofOption}; for a field of the body, write ${pointer}`
}

export function operatorAdvice(rest: string): string {
  return adviceIn(ON_OPERATOR, rest)
}

export function valueAdvice(rest: string): string {
  return adviceIn(ON_VALUE, rest)
}

export function endAdvice(rest: string): string {
  return adviceIn(AFTER_CONDITION, rest) || '; quote a value that has spaces or symbols'
}

/** @param rest begins with a value that has a wildcard. */
export function wildcardAdvice(rest: string): string {
  if (/^[<>]=?\s*[\d-]/.test(rest)) return `; ${NO_RANGES}`
  const prefix = prefixOf(/^[^\s,)\]]*/.exec(rest)![0])
  return prefix === undefined ? '; list the values, or quote a literal symbol' : `; write ${prefix}`
}

/** `order.*` for `order.#`, `order.>` and `order.%`. Undefined if a prefix cannot express the pattern. */
function prefixOf(pattern: string): string | undefined {
  const match = /^([^*#>%?]*)[*#>%]+$/.exec(pattern)
  return match === null ? undefined : `${match[1]}*`
}

function adviceIn(advice: Advice, rest: string): string {
  const text = advice.find(([pattern]) => pattern.test(rest))?.[1]
  return text === undefined ? '' : `; ${text}`
}
