// Reads the results and the progress that come with tokens.

import type { HandlerResult } from '@tsq/protocol'

import { checkedResult, progressProblem } from '../../session/reports.ts'
import { invalidArg } from '../spec/parameter.ts'
import { paramsOf } from '../params.ts'
import type { Arguments, Report, Tokens } from './arguments.ts'
import type { OwnAction } from './results.ts'

const finish = paramsOf('POST /finish')
const READERS: Readonly<Record<string, (request: Arguments) => string | undefined>> = {
  result_json: finish.result_json,
  result_error: finish.result_error,
  progress_json: paramsOf('POST /progress').progress_json,
}

export const RESULT_FIELDS = ['result_json', 'result_error']
export const PROGRESS_FIELDS = ['progress_json']

/** The action of a report that is given as a parameter, and so holds for all tokens. @throws {HttpError} 400 */
export function sharedActionOf(
  request: Arguments,
  fields: readonly string[],
): OwnAction | undefined {
  const [name, other] = fields.filter((one) => READERS[one]!(request) !== undefined)
  if (other !== undefined) throw invalidArg(other, `omitted with ${name}`)
  return name === undefined ? undefined : actionOf({ [name]: READERS[name]!(request)! })
}

/**
 * The actions of the tokens that have a report; undefined if none has.
 *
 * @param forAll for the tokens that are listed without a report of their own.
 * @throws {HttpError} 400
 */
export function ownActionsOf(
  request: Arguments,
  { texts }: Tokens,
  forAll?: OwnAction,
): Map<string, OwnAction> | undefined {
  if (forAll === undefined && request.reports === undefined) return undefined
  const actions = new Map<string, OwnAction>()
  for (const token of texts) {
    const report = request.reports?.get(token)
    const action = report === undefined ? forAll : actionOf(report)
    if (action !== undefined) actions.set(token, action)
  }
  return actions
}

function actionOf({
  progress_json: progress,
  result_json: json,
  result_error: error,
}: Report): OwnAction {
  if (progress !== undefined) {
    const problem = progressProblem(progress)
    if (problem !== undefined) throw invalidArg('progress_json', `small JSON text: ${problem}`)
    return { action: { progress } }
  }
  const given: HandlerResult = json === undefined ? { error: error! } : { json }
  const result = checkedResult(given)
  return {
    action: { finish: true, result },
    resultError: error === undefined ? result.error : undefined,
  }
}
