// Passes a consumer's errors on, and keeps the consumer at the TCP port of the queue's only node.

import type { EventEmitter } from 'node:events'

import { ArgumentError, type Consumer, NsqError, ServerError } from '@tsq/client'

import { STILL_FAILING } from './client-symbols.ts'
import type { SharedConnection } from './shared-connection.ts'

export function watchConsumer(
  consumer: Consumer,
  connection: SharedConnection,
  onError: (error: Error) => void,
): void {
  const follow = ({ address }: NsqError): void => {
    connection.recheckAddress()
    const current = connection.movableAddress
    if (current !== undefined && address !== undefined && address !== current)
      move(consumer, address, current)
  }
  ;(consumer as EventEmitter).on(STILL_FAILING, follow)
  consumer.on('error', (error) => {
    onError(error)
    if (error instanceof NsqError && !(error instanceof ServerError)) follow(error)
  })
}

function move(consumer: Consumer, from: string, to: string): void {
  // The rejection can be ignored. Either the consumer has moved already, or it has failed to
  // connect, which it reports itself while it keeps trying.
  consumer.addNsqd(to).catch(() => {})
  try {
    consumer.removeNsqd(from)
  } catch (error) {
    // The address may have been removed already. A removed node is still dialled, and can still
    // fail, as long as a job has a lease from it.
    if (!(error instanceof ArgumentError)) throw error
  }
}
