// Reads the failures of single messages from what a batch handler has returned.

import { asError } from '@tsq/protocol'
import { workLeftIn } from '@tsq/protocol/calls'

import { isThenable } from '../../thenable.ts'
import type { Message } from '../message.ts'
import type { BatchHandler } from './handlers.ts'

/**
 * If the handler returns an array with an item for each message, an `Error` or a rejection from
 * `Promise.allSettled` fails that message. In an array of another length, it fails the whole batch.
 */
export function withMessageOutcomes(
  handler: BatchHandler,
  onHandlerError: (error: Error, message: Message) => void,
): BatchHandler {
  const read = (batch: readonly Message[], result: unknown): unknown => {
    if (!Array.isArray(result)) return result
    if (result.some(isThenable)) return settled(result).then((items) => read(batch, items))
    for (const [i, item] of result.entries()) {
      const error = failureIn(item)
      if (error === undefined) continue
      if (result.length !== batch.length) throw error
      const message = batch[i]!
      if (message.hasResponded) continue
      onHandlerError(error, message)
      message.sendAutoResponse(error)
    }
    return result
  }
  return (batch) => {
    const result = handler(batch)
    if (!isThenable(result)) return read(batch, result)
    return Promise.resolve(result).then((value) => read(batch, value))
  }
}

/** Waits for all of the work. A rejection fails the whole batch, as it does for any handler. */
async function settled(items: readonly unknown[]): Promise<unknown[]> {
  await workLeftIn(items)
  return Promise.all(items)
}

function failureIn(item: unknown): Error | undefined {
  if (typeof item !== 'object' || item === null) return undefined
  if (item instanceof Error || Error.isError(item)) return item
  const isRejection = 'status' in item && item.status === 'rejected' && 'reason' in item
  // A row of the application may have these fields among others.
  return isRejection && Object.keys(item).length === 2 ? asError(item.reason) : undefined
}
