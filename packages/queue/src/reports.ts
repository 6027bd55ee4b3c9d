// Turns a handler's result and progress into the JSON that nsqd stores.

import { ArgumentError, type Message, type Schema } from '@tsq/client'
import { asError, type HandlerResult, parseExactJson, sizeProblem } from '@tsq/protocol'
import { jsonText } from '@tsq/protocol/calls'

import { parseWith } from './arguments/schemas.ts'

/** @throws {ArgumentError} if JSON has no form for the value. */
export function reportText(kind: 'result' | 'progress', value: unknown): string {
  return jsonText(`the ${kind}`, value, (text) => new ArgumentError('ERR_BODY_TYPE', text))
}

/** A result that was stored, or a progress. */
export function reportIn(json: string): unknown {
  return json === '' ? undefined : parseExactJson(json)
}

/**
 * Makes the message's finish carry what its handler returns. Resolves to that value, in which the
 * consumer still looks for errors and for work that has not ended.
 */
export function withResult(
  message: Message,
  returned: unknown,
  topic: string,
  schema: Schema | undefined,
): Promise<unknown> {
  return Promise.resolve(returned).then((value) => {
    if (message.hasResponded) return value
    const result = (message.result = resultOf(value))
    if (schema === undefined || result.json === undefined) return value
    return parseWith(topic, schema, reportIn(result.json)).then(
      () => value,
      (error: unknown) => {
        message.result = {
          error: `the result does not match resultSchema: ${asError(error).message}`,
        }
        return value
      },
    )
  })
}

function resultOf(value: unknown): HandlerResult {
  try {
    const json = value === undefined ? '' : reportText('result', value)
    const error = sizeProblem('result', json)
    return error === undefined ? { json } : { error }
  } catch (error) {
    return { error: asError(error).message }
  }
}
