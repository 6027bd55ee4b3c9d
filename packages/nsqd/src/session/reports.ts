// Checks the results and the progress that workers report, over TCP and over HTTP.

import { type HandlerResult, sizeProblem, truncateReqError } from '@tsq/protocol'

/** Turns a result that cannot be stored into the reason. Its job has done its work, and is finished anyway. */
export function checkedResult(given: HandlerResult): HandlerResult {
  if (given.error !== undefined)
    return { error: truncateReqError(given.error) || 'the worker has given no reason' }
  const error = given.json === '' ? undefined : problemOf('result', given.json)
  return error === undefined ? given : { error }
}

/** Returns why a progress is refused, if it is. */
export function progressProblem(json: string): string | undefined {
  return problemOf('progress', json)
}

function problemOf(kind: 'result' | 'progress', json: string): string | undefined {
  const tooLarge = sizeProblem(kind, json)
  if (tooLarge !== undefined) return tooLarge
  try {
    JSON.parse(json)
    return undefined
  } catch {
    return `the ${kind} is not valid JSON`
  }
}
