import { checkCall, isOptions, kindOf, withPlainTimes } from '@tsq/protocol/calls'

import type { OutboxRelay, OutboxRelayOptions } from './types.ts'

const invalid = (text: string): Error => new TypeError(text)

/**
 * Runs the relay of `tsq outbox relay` in this process. Every instance of an application may start one.
 *
 * ```ts
 * const relay = await startOutboxRelay({ postgresUrl: 'postgres://app@db/shop', connection: '127.0.0.1:4151' })
 * ```
 *
 * @throws for an invalid option, or a wrong port, login, table or privilege. An unreachable database or nsqd is retried.
 */
export async function startOutboxRelay(options: OutboxRelayOptions): Promise<OutboxRelay> {
  if (!isOptions(options))
    throw new TypeError('write startOutboxRelay({ postgresUrl, connection })')
  const { logger, producer } = options
  if (logger !== undefined && typeof logger?.warn !== 'function')
    throw new TypeError('logger must have the methods debug, info, warn and error, as console does')
  if (producer !== undefined && !isOptions(producer))
    throw new TypeError(`the option producer must be an object, not ${kindOf(producer)}`)
  checkCall({ name: 'startOutboxRelay', parameters: ['options'] }, arguments, invalid)
  // Loaded here, so that programs that only publish load no driver.
  const { startInProcess } = await import('./in-process.ts')
  return startInProcess(withPlainTimes(options, invalid))
}
