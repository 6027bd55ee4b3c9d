// Regular expressions in RE2 syntax. re2js matches in linear time, but a short expression can still take it seconds to
// compile, so the cost is estimated first.

import { createRequire } from 'node:module'

import type * as Re2 from 're2js'

const MAX_LENGTH = 1_000
/** Costs are in program instructions, each of which takes about a microsecond to compile. */
const MAX_TOTAL_COST = 100_000
const BASE_COST = 20
const UNICODE_CLASS_COST = 200
/** Case folding visits every character of a range. */
const FOLDED_RANGE_COST = 4_000

/** A plain name, optionally followed by `.*`. Most auth servers send only these, which need no engine. */
const SIMPLE = /^\^?((?:[\w#-]|\\[.-])*)(\.\*)?\$?$/

/** An invalid or oversized expression. */
export class PatternError extends Error {
  override readonly name = 'PatternError'
  readonly code = 'ERR_PATTERN'

  constructor(expression: string, reason: string, cause?: unknown) {
    super(`expression ${JSON.stringify(expression.slice(0, 100))}: ${reason}`, { cause })
  }
}

/** Limits the total cost of several expressions. */
export class PatternBudget {
  left = MAX_TOTAL_COST
}

/** A validated expression. */
export class Pattern {
  readonly #expression: string
  readonly #literal: string | undefined
  readonly #isPrefix: boolean
  #compiled: Re2.RE2JS | undefined
  #lastName: string | undefined
  #lastResult = false

  /** @throws {PatternError} */
  constructor(expression: string, budget: PatternBudget = new PatternBudget()) {
    if (expression.length > MAX_LENGTH)
      throw new PatternError(expression, `longer than ${MAX_LENGTH} characters`)
    const spend = (cost: number): void => {
      budget.left -= cost
      if (budget.left < 0) throw new PatternError(expression, 'too large')
    }
    const [, literal, wildcard] = SIMPLE.exec(expression) ?? []
    this.#expression = expression
    this.#literal = literal?.replaceAll('\\', '')
    this.#isPrefix = wildcard !== undefined
    const estimate = estimateCost(expression)
    spend(estimate + (literal === undefined ? BASE_COST : 1))
    if (literal === undefined) spend(Math.max(0, this.#engine().programSize() - estimate))
  }

  /** Whether the whole of a topic or channel name matches. Hot: called for every authorized publish. */
  matches(name: string): boolean {
    const literal = this.#literal
    if (literal !== undefined) return this.#isPrefix ? name.startsWith(literal) : name === literal
    if (name !== this.#lastName) {
      // Unlike `testExact`, a matcher builds no DFA cache, which every connection would keep.
      this.#lastResult = this.#engine().matcher(name).matches()
      this.#lastName = name
    }
    return this.#lastResult
  }

  /** Whether any part of the text matches. */
  occursIn(text: string): boolean {
    return this.#engine().test(text)
  }

  #engine(): Re2.RE2JS {
    return (this.#compiled ??= compile(this.#expression))
  }
}

let library: typeof Re2 | undefined

function compile(expression: string): Re2.RE2JS {
  library ??= createRequire(import.meta.url)('re2js') as typeof Re2
  try {
    return library.RE2JS.compile(expression)
  } catch (cause) {
    throw new PatternError(expression, (cause as Error).message, cause)
  }
}

/** Quoted text, an escape, a character class, flags, a repetition (captures its largest count) or one character. */
const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\(\?[a-zU-]*\)|\{(?:\d+,)?(\d{1,4}),?\}|./gs

/** Roughly the size of the program once its repetitions are expanded. */
function estimateCost(expression: string): number {
  const groupStarts: number[] = []
  let size = 0
  let operandSize = 0
  for (const [token, count] of expression.matchAll(TOKEN)) {
    if (token === '(') groupStarts.push(size)
    if (token === ')') operandSize = size - (groupStarts.pop() ?? 0)
    else if (count !== undefined) {
      const added = operandSize * Math.max(0, Number(count) - 1)
      size += added
      operandSize += added
    } else if (/^(?:[*+?]|\\Q\\E|\(\?.*)$/.test(token)) size += 1
    else size += operandSize = token.startsWith('\\Q') ? token.length : 1
    if (size > MAX_TOTAL_COST) break
  }
  const occurrences = (what: RegExp): number => expression.match(what)?.length ?? 0
  const foldedRanges = /\(\?\w*i/.test(expression) ? occurrences(/-\\?(?:x\{|[\u0100-\uffff])/g) : 0
  return size + occurrences(/\\p/gi) * UNICODE_CLASS_COST + foldedRanges * FOLDED_RANGE_COST
}
