import { type Checked, check, ExpressionError, type FunctionDefinition } from '@tsq/expression'

import { isObject } from '../activity/activity.ts'
import { FeedError } from '../feed-error.ts'
import { DEFAULT_LIMITS } from '../limits.ts'
import { type DecaySettings, decayFunction } from './decay.ts'
import { isBuiltIn, type Scored, scoreLanguage } from './language.ts'

const KEYS = ['score', 'defaults', 'functions']
const RANKING_NAME = /^[\w-]{1,64}$/
const FUNCTION_NAME = /^[a-z_][a-z\d_]*$/
/** For one feed group. */
const MOST_RANKINGS = 20

/** How the activities of a feed are ordered: the one with the highest score first. */
export interface Ranking {
  readonly name: string
  readonly score: Checked<Scored>
  /** Its scores change with time. */
  readonly isTimed: boolean
  /** They differ from reader to reader. */
  readonly isPersonal: boolean
  /** They are different each time. */
  readonly isRandom: boolean
}

/**
 * Checks the ranking methods of a feed group: objects with `score`, and where needed `defaults` and `functions`, by name.
 *
 * @throws {FeedError} `RankingException`, with the place in the score that is wrong
 */
export function parseRankings(given: unknown): ReadonlyMap<string, Ranking> {
  if (!isObject(given)) refuse('ranking must be a table of ranking methods by name')
  const entries = Object.entries(given)
  if (entries.length > MOST_RANKINGS) {
    refuse(`too many ranking methods: ${entries.length}, the limit is ${MOST_RANKINGS}`)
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
 * The reader's variables, as a request has them: JSON such as `{"X": 42}`.
 *
 * @throws {FeedError} `RankingException`
 */
export function parseVariables(
  text: string | undefined,
  most = DEFAULT_LIMITS.variables,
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
  if (count > most) {
    refuse(`too many variables in ranking_vars: ${count}, the limit is ${most}`)
  }
  return given
}
