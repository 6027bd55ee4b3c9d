import { PublishFailure } from '@tsq/broker'
import { type ErrorCode, HeaderError, ProtocolError, type TopicName } from '@tsq/protocol'

import type { Refusals } from '../../flow/refusals.ts'

const PUBLISH_COMMANDS = ['PUB', 'MPUB', 'DPUB', 'PUB_EXT', 'MPUB_EXT'] as const

/** The commands that publish. */
export type PublishCommand = (typeof PUBLISH_COMMANDS)[number]

/** Records the error of a command, if it refuses a publish or denies access. @param host the client's. */
export function recordRefusal(
  refusals: Refusals,
  input: { readonly params: number; text(token: number): string },
  error: unknown,
  host: string,
): void {
  const command = input.text(0)
  const isDenied = error instanceof ProtocolError && error.code.includes('AUTH')
  if (isDenied && (command === 'AUTH' || command === 'SUB'))
    refusals.denied(`${error.code} for ${command}`, host)
  if (input.params === 0 || !PUBLISH_COMMANDS.includes(command as PublishCommand)) return
  const topic = input.text(1)
  if (!(error instanceof ProtocolError)) refusals.rejected(topic, 'other', 'internal error')
  else if (error.cause instanceof PublishFailure) refusals.failed(topic as TopicName, error.cause)
  // The text of these may quote the client's bytes.
  else refusals.rejected(topic, isDenied ? 'unauthorized' : 'invalid', error.code)
}

/** Turns a topic's PublishFailure into the command's error. Other errors are returned unchanged. */
export function publishError(error: unknown, command: PublishCommand): unknown {
  if (!(error instanceof PublishFailure)) return error
  return failedPublish(command, error.message, error)
}

/** Turns a HeaderError into the command's error. Other errors are returned unchanged. */
export function headerError(error: unknown, command: PublishCommand): unknown {
  if (!(error instanceof HeaderError)) return error
  return new ProtocolError('E_BAD_MESSAGE', `${command} ${error.message}`, { cause: error })
}

/** The error for a publish that the topic refused or failed to store. */
export function failedPublish(
  command: PublishCommand,
  reason: string,
  cause?: unknown,
): ProtocolError {
  const code = `E_${command.replace('_EXT', '')}_FAILED` as ErrorCode
  return new ProtocolError(code, `${command} failed ${reason}`, { cause })
}
