// What `startOutboxRelay` puts around a relay.

import { connectionProblems } from '@tsq/admin/api'
import { type Logger, OptionError } from '@tsq/client'
import { postgresUrlProblem } from '@tsq/postgres'
import type { PlainTimes } from '@tsq/protocol/calls'

import { DEFAULT_TABLE, isTableName, TABLE_RULE } from '../names.ts'
import { Destination } from './destination.ts'
import { Relay, type RelaySettings } from './relay.ts'
import type { OutboxRelay, OutboxRelayOptions } from './types.ts'

const OPTIONS =
  'postgresUrl, table, connection, nsqd, lookupd, nsqdHttp, pollIntervalMs, maxMessageBytes, producer, logger'

const print = (text: string): void => void process.stderr.write(`tsq outbox: ${text}\n`)
const DEFAULT_LOGGER: Logger = { debug() {}, info() {}, warn: print, error: print }

export async function startInProcess(given: PlainTimes<OutboxRelayOptions>): Promise<OutboxRelay> {
  const options = settingsOf(given)
  checkServers(given)
  const { logger = DEFAULT_LOGGER } = given
  let relay: Relay | undefined
  const warn = (text: string): void => (relay ?? logger).warn(text)
  const destination = new Destination(given, options.maxMessageBytes, warn)
  try {
    await destination.open()
    relay = await Relay.start({
      options,
      logger,
      producer: destination,
      isConnected: () => destination.isConnected,
      get topicCheck() {
        return destination.topicCheck
      },
    })
  } catch (error) {
    await destination.close()
    throw error
  }
  return handleOf(relay, () => destination.close())
}

function checkServers({ connection, nsqd, lookupd, nsqdHttp }: OutboxRelayOptions): void {
  if (connection === undefined) {
    if ((nsqd ?? lookupd) !== undefined) return
    throw new OptionError([
      "either nsqd or lookupd is required, or connection as for Queue, such as '127.0.0.1:4161'",
    ])
  }
  if ((nsqd ?? lookupd ?? nsqdHttp) !== undefined)
    throw new TypeError('give either connection, or nsqd, lookupd and nsqdHttp')
  const problems = connectionProblems(connection)
  if (problems.length > 0) throw new TypeError(problems.join('; '))
}

function handleOf(relay: Relay, closeRest: () => Promise<void>): OutboxRelay {
  let closing: Promise<void> | undefined
  const close = (): Promise<void> => (closing ??= relay.close().then(closeRest))
  return {
    get isActive() {
      return closing === undefined && relay.isActive
    },
    get problem() {
      return closing === undefined ? relay.whyNotReady() : 'closed'
    },
    get lagSeconds() {
      return relay.backlog.lagSeconds
    },
    get failedRows() {
      return relay.backlog.failed
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

function settingsOf(given: PlainTimes<OutboxRelayOptions>): RelaySettings {
  const unknown = Object.keys(given).find((name) => !OPTIONS.split(', ').includes(name))
  if (unknown !== undefined)
    throw new TypeError(`unknown option "${unknown}"; the options are ${OPTIONS}`)
  const { postgresUrl, table = DEFAULT_TABLE, pollIntervalMs = 100 } = given
  const { maxMessageBytes = 2 ** 20 } = given
  const problem = postgresUrl ? postgresUrlProblem(postgresUrl) : 'is required'
  if (problem !== undefined) throw new TypeError(`postgresUrl ${problem}`)
  if (!isTableName(table)) throw new TypeError(`table must be ${TABLE_RULE}`)
  checkRange('pollIntervalMs', pollIntervalMs, 60_000)
  checkRange('maxMessageBytes', maxMessageBytes, 128 * 2 ** 20)
  return { postgresUrl, table, pollIntervalMs, maxMessageBytes }
}

function checkRange(name: string, value: number, max: number): void {
  if (!Number.isInteger(value) || value < 1 || value > max)
    throw new TypeError(`${name} must be an integer from 1 to ${max}`)
}
