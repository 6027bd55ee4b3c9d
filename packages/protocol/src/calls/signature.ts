// Describes a function's parameters, and compares a call with them.

import { type Advice, unknownOption } from './advice.ts'
import { isTemporal } from './temporal.ts'
import { kindOf, tagOf, warnOnce } from './warnings.ts'

export type Rule = readonly [expected: string, test: (value: unknown) => boolean]

export interface CheckedParameter {
  readonly name: string
  /** Returns the ways in which an argument does not fit, each as the rest of a sentence about the call. */
  problemsWith(value: unknown): string[]
}

/** A plain name stands for a parameter that its function checks by itself, or that takes any value. */
export type Parameter = string | CheckedParameter

export interface Signature {
  /** The call as a program writes it, such as `queue.pause` or `new Producer`. */
  readonly name: string
  readonly parameters: readonly Parameter[]
  /** How to get what a further argument is usually meant for. */
  readonly hint?: string | undefined
}

export const RULES = {
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  function: ['a function', (value) => typeof value === 'function'],
  milliseconds: [
    'a number of milliseconds',
    // `plainMs` says what is wrong with a value of `Temporal`.
    (value) => (typeof value === 'number' && !Number.isNaN(value)) || isTemporal(value),
  ],
  object: ['an object', (value) => isOptions(value)],
  signal: ['an AbortSignal', (value) => (value as AbortSignal | null)?.aborted !== undefined],
  string: ['a string', (value) => typeof value === 'string'],
} as const satisfies Record<string, Rule>

/** Whether a value can hold options. A Date, a Map or a Promise is an object too, but holds none. */
export function isOptions<T>(value: T): value is T & Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return value.constructor === Object || ['Object', 'Module'].includes(tagOf(value))
}

export function expecting(
  name: string,
  [expected, test]: Rule,
  { isOptional = false } = {},
): CheckedParameter {
  return {
    name,
    problemsWith: (value) =>
      test(value) || (isOptional && value === undefined)
        ? []
        : [`takes ${expected} as ${name}, not ${kindOf(value)}`],
  }
}

/**
 * An optional object of options.
 *
 * @param rules has a rule for each option, or undefined if the function checks that option by itself.
 */
export function optionsOf(
  rules: Readonly<Record<string, Rule | undefined>>,
  advice?: Advice,
): CheckedParameter {
  const known = Object.keys(rules)
  const problemsWithOption = (name: string, value: unknown): string[] => {
    if (value === undefined) return []
    if (!known.includes(name))
      return [`has no option ${JSON.stringify(name)}; ${unknownOption(name, known, advice)}`]
    const rule = rules[name]
    return rule === undefined ? [] : expecting(`the option ${name}`, rule).problemsWith(value)
  }
  return {
    name: 'options',
    problemsWith(given) {
      if (given === undefined) return []
      if (!isOptions(given))
        return [`takes { ${known.join(', ')} } as options, not ${kindOf(given)}`]
      return Object.entries(given).flatMap(([name, value]) => problemsWithOption(name, value))
    },
  }
}

/** A sentence for each argument that the function would ignore or misread. */
export function problemsOf(signature: Signature, given: ArrayLike<unknown>): string[] {
  const { parameters, hint } = signature
  const count = countOf(given)
  const problems = parameters.flatMap((parameter, i) =>
    typeof parameter === 'string' ? [] : parameter.problemsWith(i < count ? given[i] : undefined),
  )
  for (let i = parameters.length; i < count; i++) {
    if (given[i] === undefined) continue
    const text = `has no argument ${i + 1}, but got ${kindOf(given[i])}`
    problems.push(hint === undefined ? text : `${text}; ${hint}`)
    break
  }
  return problems.map((text) => `${formOf(signature)} ${text}`)
}

/**
 * Refuses a call with an argument that the function would ignore or misread.
 *
 * @param invalid makes the error to throw.
 */
export function checkCall(
  signature: Signature,
  given: ArrayLike<unknown>,
  invalid: (text: string) => Error,
): void {
  const problems = problemsOf(signature, given)
  if (problems.length > 0) throw invalid(problems.join('; '))
}

/** As {@link checkCall}, for another library's API that must go on. */
export function warnOfArguments(signature: Signature, given: ArrayLike<unknown>): void {
  for (const text of problemsOf(signature, given)) warnOnce(signature.name, text)
}

/** For a method that was taken from its object, as by destructuring. */
export function unboundText({ name }: Signature): string {
  const [object] = name.split('.')
  return `${name} was called without its ${object}; call it on the ${object}, or bind it`
}

function formOf({ name, parameters }: Signature): string {
  return `${name}(${parameters.map((one) => (typeof one === 'string' ? one : one.name)).join(', ')})`
}

/**
 * How many arguments the programmer wrote. A bound method that is used as a callback gets more:
 * `process.on` passes the signal's name and number, and `Array.prototype.map` an index and the array.
 */
function countOf(given: ArrayLike<unknown>): number {
  const { length } = given
  const [third, second, last] = [given[length - 3], given[length - 2], given[length - 1]]
  if (typeof second === 'string' && /^SIG[A-Z\d]+$/.test(second) && typeof last === 'number')
    return length - 2
  const isFromArray =
    length >= 3 && Array.isArray(last) && typeof second === 'number' && last[second] === third
  return isFromArray ? length - 2 : length
}
