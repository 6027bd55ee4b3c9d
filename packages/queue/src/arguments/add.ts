// Checks the shape of a call of `add`, whose arguments other libraries take in another order.

import { isObject } from '@tsq/protocol'
import { isOptions, kindOf, type Signature, checkCall } from '@tsq/protocol/calls'

import { JOB_OPTIONS } from '../new-job.ts'
import { checkNames, invalidArgument, refuse } from '../options.ts'
import { JOB_ADVICE } from './advice.ts'
import { warnOfWholeJob } from './likely-mistakes.ts'

export const ADD: Signature = {
  name: 'queue.add',
  parameters: ['data', 'options'],
  hint: 'all options go in its second argument',
}
const ADD_OPTIONS = [...JOB_OPTIONS, 'transaction']
const ORDER = 'the data comes first: add(data, { name })'
/** The options that are also common as fields of a job's data. */
const LIKE_DATA = new Set(['id', 'name', 'key', 'priority'])
const LIKE_A_NAME = /^[a-z][\w .:/-]{0,63}$/i
/** A URL, a UUID or a hash is never a job's name, although some of them begin with a letter. */
const LIKE_A_VALUE = /:\/\/|^[\da-f]{8}/i

/**
 * Data such as `{ id }` is also valid as options, so `add(name, data)` can pass for a job whose data
 * is a string. That would lose the data, so a string that looks like a name is refused with such options.
 *
 * @param isValidated whether a schema will refuse a string that is not meant as the data.
 * @throws {ArgumentError}
 */
export function checkAddArguments(given: IArguments, isValidated: boolean): void {
  const data: unknown = given[0]
  const options: unknown = given[1]
  const isText = typeof data === 'string'
  if (isText && isObject(given[2])) refuse(`add takes two arguments, and ${ORDER}`)
  if (given.length > 2) checkCall(ADD, given, invalidArgument)
  if (options === undefined) return warnOfWholeJob(data)
  if (!isOptions(options)) {
    const advice = `add takes options such as { delay, id } as its second argument, not ${kindOf(options)}`
    refuse(isText ? `${advice}; ${ORDER}` : advice)
  }
  if (!isText) return checkNames(options, ADD_OPTIONS, JOB_ADVICE)
  try {
    checkNames(options, ADD_OPTIONS, JOB_ADVICE)
  } catch (error) {
    refuse(`${(error as Error).message}; ${ORDER}`)
  }
  if (!isValidated && mayBeNameFirst(data, options))
    refuse(
      `queue.add would store a string as the job's data, and read its second argument as options. If that string is the job's name, ${ORDER}. If it is the data, give the queue a schema, or put the string in an object`,
    )
}

function mayBeNameFirst(data: string, options: Record<string, unknown>): boolean {
  for (const name in options) if (!LIKE_DATA.has(name)) return false
  return options['id'] !== data && LIKE_A_NAME.test(data) && !LIKE_A_VALUE.test(data)
}
