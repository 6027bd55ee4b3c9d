import { type Checked, check, ExpressionError, type FunctionDefinition } from '@tsq/expression'
import { isObject } from '@tsq/protocol'

import { FeedError } from '../feed-error.ts'
import { DEFAULT_LIMITS } from '../limits.ts'
import { type DecaySettings, decayFunction } from './decay.ts'
import { isBuiltIn, type Scored, scoreLanguage } from './language.ts'

const KEYS = ['score', 'defaults', 'functions']
const RANKING_NAME = /^[\w-]{1,64}$/
const FUNCTION_NAME = /^[a-z_][a-z\d_]*$/
/** For one feed group. */
const MAX_RANKINGS = 20

/** A ranking method. It orders the activities of a feed by descending score. */
export interface Ranking {
  readonly name: string
  readonly score: Checked<Scored>
  /** The score depends on the current time. */
  readonly isTimed: boolean
  /** The score depends on the reader's variables. */
  readonly isPersonal: boolean
  /** The score uses random numbers. */
  readonly isRandom: boolean
}

/**
 * Parses a feed group's ranking methods: by name, objects with `score` and optionally `defaults` and `functions`.
 *
 * @throws {FeedError} `RankingException`, with the position of the error in the score
 */
export function parseRankings(given: unknown): ReadonlyMap<string, Ranking> {
  if (!isObject(given)) refuse('ranking must be a table of ranking methods by name')
  const entries = Object.entries(given)
  if (entries.length > MAX_RANKINGS) {
    refuse(`too many ranking methods: ${entries.length}, the limit is ${MAX_RANKINGS}`)
  }
  return new Map(entries.map(([name, method]) => [name, parseRanking(name, method)]))
}

export function parseRanking(name: string, given: unknown): Ranking {
  if (!RANKING_NAME.test(name))
    refuse(`invalid ranking name ${name}: expected 1 to 64 letters, digits, "_" and "-"`)
  if (!isObject(given) || typeof given['score'] !== 'string') {
    refuse(`ranking ${name} must be an object with a score string`)
  }
  const unknown = Object.keys(given).find((key) => !KEYS.includes(key))
  if (unknown !== undefined) {
    refuse(`ranking ${name}: unknown key ${unknown}; expected one of ${KEYS.join(', ')}`)
  }
  const { score: text, defaults = {}, functions = {} } = given
  if (!isObject(defaults)) refuse(`ranking ${name}: defaults must be an object`)
  if (!isObject(functions)) refuse(`ranking ${name}: functions must be an object`)
  try {
    const score = check(text, scoreLanguage(functionsOf(functions), defaults))
    const { names } = score
    return {
      name,
      score,
      isTimed: names.has('now'),
      isPersonal: [...names].some((one) => `${one}.`.startsWith('external.')),
      isRandom: names.has('#seed'),
    }
  } catch (error) {
    if (error instanceof ExpressionError || error instanceof TypeError) {
      throw new FeedError('RankingException', `ranking ${name}: ${error.message}`, { cause: error })
    }
    throw error
  }
}

function functionsOf(given: Record<string, unknown>): Map<string, FunctionDefinition> {
  return new Map(
    Object.entries(given).map(([written, settings]) => {
      const name = written.toLowerCase()
      if (!FUNCTION_NAME.test(name)) throw new TypeError(`invalid function name ${written}`)
      if (isBuiltIn(name)) throw new TypeError(`function ${name} is built in; choose another name`)
      if (!isObject(settings)) throw new TypeError(`function ${name} must be an object`)
      return [name, decayFunction(name, settings as unknown as DecaySettings)]
    }),
  )
}

function refuse(message: string): never {
  throw new FeedError('RankingException', message)
}

/**
 * Parses a request's ranking variables: JSON such as `{"X": 42}`.
 *
 * @throws {FeedError} `RankingException`
 */
export function parseVariables(
  text: string | undefined,
  max = DEFAULT_LIMITS.variables,
): Record<string, unknown> {
  if (text === undefined || text === '') return {}
  let given: unknown
  try {
    given = JSON.parse(text)
  } catch {
    refuse('ranking_vars is not valid JSON; expected an object such as {"X": 42}')
  }
  if (!isObject(given)) refuse('ranking_vars must be an object, such as {"X": 42}')
  const count = Object.keys(given).length
  if (count > max) {
    refuse(`too many variables in ranking_vars: ${count}, the limit is ${max}`)
  }
  return given
}
