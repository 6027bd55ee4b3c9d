// The commands by which the holder of a lease reports a job's result and its progress.

import { decodeText, type TextError } from '@tsq/daemon'
import {
  type HandlerResult,
  MAX_PROGRESS_BYTES,
  MAX_RESULT_BYTES,
  ProtocolError,
  readUint32,
  RESULT_FAILED,
} from '@tsq/protocol'

import { checkedResult, progressProblem } from '../reports.ts'
import type { CommandContext } from '../command-context.ts'
import { type Input, NEED_MORE, SIZE_BYTES } from '../input.ts'
import { checkMessageCommand } from './message-command.ts'

/** FIN_EXT lease [failed] LF size(int32) text: finishes the message, with its handler's result. */
export function finExt(session: CommandContext, input: Input): number {
  checkLease(session, input, 'FIN_EXT')
  const hasFailed = input.params > 1
  if (hasFailed && input.text(2) !== RESULT_FAILED)
    throw new ProtocolError('E_INVALID', `FIN_EXT takes only ${RESULT_FAILED} after the lease`)
  const isEmpty = input.has(input.next, SIZE_BYTES) && readUint32(input.bytes, input.next) === 0
  const end = isEmpty ? input.bodyStart : input.readBody('FIN_EXT', MAX_RESULT_BYTES)
  if (end === NEED_MORE) return NEED_MORE
  // The reason of a failure is only shown to people, and is worth more with a wrong letter than not at all.
  const result = checkedResult(
    hasFailed
      ? { error: input.bytes.toString('utf8', input.bodyStart, end) }
      : jsonIn(input, end, 'the result'),
  )
  session.subscriber.finish(input.bytes, input.from(1), result)
  return end
}

/** PROGRESS lease LF size(int32) json: replaces the progress of the lease's run. It has no response. */
export function progress(session: CommandContext, input: Input): number {
  checkLease(session, input, 'PROGRESS')
  const end = input.readBody('PROGRESS', MAX_PROGRESS_BYTES)
  if (end === NEED_MORE) return NEED_MORE
  const { json = '', error } = jsonIn(input, end, 'the progress')
  const problem = error ?? progressProblem(json)
  if (problem !== undefined) throw new ProtocolError('E_BAD_BODY', `PROGRESS ${problem}`)
  session.subscriber.reportProgress(input.bytes, input.from(1), json)
  return end
}

function jsonIn({ bytes, bodyStart }: Input, end: number, subject: string): HandlerResult {
  try {
    return { json: decodeText(bytes.subarray(bodyStart, end), subject) }
  } catch (error) {
    return { error: (error as TextError).message }
  }
}

function checkLease(session: CommandContext, input: Input, command: 'FIN_EXT' | 'PROGRESS'): void {
  if (session.identity.holder === undefined) {
    const text = `invalid command ${command} without lease_holder in IDENTIFY`
    throw new ProtocolError('E_INVALID', text)
  }
  checkMessageCommand(session, input, command, 1)
}
