import { isDeepStrictEqual } from 'node:util'

import { decodeText, type HttpRequest, TextError } from '@tsq/daemon'
import { parseJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import { checkDepth, describe } from '../activity/activity.ts'
import { FeedError, refuse } from '../feed-error.ts'
import { emptyListAsObject, knownName, parseFlag } from './clients/spellings.ts'
import { refuseName } from './params.ts'

/** Deeper JSON would overflow the stack of the functions that write it. */
export const MAX_BODY_DEPTH = 500

/** @throws {FeedError} `InputException` */
export function bodyOf({ body }: HttpRequest): unknown {
  let value: unknown
  try {
    value = parseJson(decodeText(body, 'the body'))
  } catch (error) {
    refuse(error instanceof TextError ? error.message : 'the body is not valid JSON')
  }
  checkDepth('the body', value, MAX_BODY_DEPTH)
  return value
}

/**
 * An object with only these fields, under their documented names. A field that is null counts as absent, as Python and
 * Go send it.
 *
 * @throws {FeedError} `InputException`
 */
export function fieldsOf(
  given: unknown,
  known: readonly string[],
  what = 'the body',
): Record<string, unknown> {
  const object = emptyListAsObject(given)
  if (!isObject(object)) refuse(`${what} must be an object, not ${describe(given)}`)
  const fields: Record<string, unknown> = {}
  for (const [written, value] of Object.entries(object)) {
    if (value === null) continue
    const name = knownName(written, known) ?? refuseName('field', written, known)
    if (written !== name && value === '') continue
    if (name in fields && !isDeepStrictEqual(fields[name], value)) {
      refuse(`${name} is given in two spellings with different values`)
    }
    fields[name] = value
  }
  return fields
}

/** @throws {FeedError} `InputException` */
export function listOf(given: unknown, name: string, limit: number): unknown[] {
  if (!Array.isArray(given)) refuse(`${name} must be a list, not ${describe(given)}`)
  if (given.length > limit) refuse(`too many ${name}: ${given.length}, the limit is ${limit}`)
  return given
}

/**
 * Parses each item of a batch. An error names the item, as in `activities[37]`.
 *
 * @throws {FeedError}
 */
export function batchOf<Item>(
  given: unknown,
  name: string,
  limit: number,
  parse: (item: unknown) => Item,
): Item[] {
  return listOf(given, name, limit).map((item, at) => {
    try {
      return parse(item)
    } catch (error) {
      if (!(error instanceof FeedError)) throw error
      throw new FeedError(error.failure, `${name}[${at}]: ${error.message}`, { cause: error })
    }
  })
}

/** @throws {FeedError} `InputException` */
export function flagOf(fields: Record<string, unknown>, name: string): boolean {
  const { [name]: value = false } = fields
  const flag = parseFlag(typeof value === 'string' ? value : JSON.stringify(value))
  return flag ?? refuse(`${name} must be true or false, not ${describe(value)}`)
}
