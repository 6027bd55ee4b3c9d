import { PublishFailure, Switchover, UseAnotherNode } from '@tsq/broker'
import {
  type ErrorCode,
  HeaderError,
  ProtocolError,
  type TopicName,
  USE_ANOTHER_NODE,
} from '@tsq/protocol'

import type { Refusals } from '../../flow/refusals.ts'

const PUBLISH_COMMANDS = ['PUB', 'MPUB', 'DPUB', 'PUB_EXT', 'MPUB_EXT'] as const

/** The commands that publish. */
export type PublishCommand = (typeof PUBLISH_COMMANDS)[number]

/**
 * The commands with which a client sets up its connection. An error in one of them is recorded as a
 * client that was turned away.
 */
const OPENING_COMMANDS = ['IDENTIFY', 'AUTH', 'SUB', 'RDY']

/** Records the error of a command, if it refuses a publish or turns a client away. */
export function recordRefusal(
  refusals: Refusals,
  input: { readonly params: number; text(token: number): string },
  error: unknown,
  client: { readonly host: string; readonly lacksTls: boolean },
): void {
  const command = input.text(0)
  const isPublish = input.params > 0 && PUBLISH_COMMANDS.includes(command as PublishCommand)
  if (!(error instanceof ProtocolError)) {
    if (isPublish) refusals.rejected(input.text(1), 'other', 'internal error')
    return
  }
  // Record only the code, because an error's text may quote the client's bytes. The errors of
  // IDENTIFY do not.
  const code = client.lacksTls ? 'TLS_REQUIRED' : error.code
  if (command === 'IDENTIFY') refusals.denied(error.code, error.message, client.host)
  else if (OPENING_COMMANDS.includes(command))
    refusals.denied(code, `${code} for ${command}`, client.host)
  // `E_UNDECLARED` does not count as a refused publish: the client keeps the publish, and sends it
  // again once the topic is declared.
  if (!isPublish || code === 'E_UNDECLARED') return
  const topic = input.text(1)
  const isDenied = client.lacksTls || code.includes('AUTH')
  if (error.cause instanceof PublishFailure) refusals.failed(topic as TopicName, error.cause)
  else refusals.rejected(topic, isDenied ? 'unauthorized' : 'invalid', code)
}

/** Turns a topic's PublishFailure into the command's error. Other errors are returned unchanged. */
export function publishError(error: unknown, command: PublishCommand): unknown {
  // The session waits for a switchover, and then runs the command again.
  if (!(error instanceof PublishFailure) || error instanceof Switchover) return error
  return failedPublish(command, error)
}

/** Turns a HeaderError into the command's error. Other errors are returned unchanged. */
export function headerError(error: unknown, command: PublishCommand): unknown {
  if (!(error instanceof HeaderError)) return error
  return new ProtocolError('E_BAD_MESSAGE', `${command} ${error.message}`, { cause: error })
}

/** The error for a publish that the topic refused or failed to store. */
export function failedPublish(command: PublishCommand, cause: PublishFailure): ProtocolError {
  const code = `E_${command.replace('_EXT', '')}_FAILED` as ErrorCode
  const hint = cause instanceof UseAnotherNode ? ` ${USE_ANOTHER_NODE}` : ''
  return new ProtocolError(code, `${command} failed ${cause.message}${hint}`, { cause })
}
