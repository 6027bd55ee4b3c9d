import { PublishFailure } from '@tsq/broker'
import { type ErrorCode, HeaderError, ProtocolError } from '@tsq/protocol'

/** The commands that publish. */
export type PublishCommand = 'PUB' | 'MPUB' | 'DPUB' | 'PUB_EXT' | 'MPUB_EXT'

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
