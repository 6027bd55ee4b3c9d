import { StartupError } from '@tsq/daemon'

import { lackOfServers, StreamExists, StreamRefused } from '../stream/replica-streams.ts'
import { codeOf, ERROR, reasonOf } from './api.ts'

/** What to throw when NATS has not created a stream. */
export function creationError(error: unknown): unknown {
  const code = codeOf(error)
  const options = { cause: error }
  if (code === ERROR.maxBytesRequired || code === ERROR.maxBytesTooLarge) {
    const remedy = code === ERROR.maxBytesRequired ? 'set' : 'lower'
    return new StartupError(`NATS: ${reasonOf(error)}: ${remedy} --replicate-max-bytes`, options)
  }
  const { message } = error as Error
  if (code === ERROR.nameInUse) return new StreamExists(message, options)
  if (code === ERROR.tooFewServers || code === ERROR.notClustered)
    return lackOfServers(message, options)
  const isAtLimit = code === ERROR.tooManyStreams || message.includes('insufficient storage')
  return isAtLimit ? new StreamRefused(message, options) : error
}
