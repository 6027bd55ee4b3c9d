// What `startOutboxRelay` puts around a relay.

import { type Logger, Producer, ProducerPool } from '@tsq/client'
import { postgresUrlProblem } from '@tsq/postgres'

import { DEFAULT_TABLE, isTableName, TABLE_RULE } from '../names.ts'
import { routerServersOf } from './job-router.ts'
import { POOL_DEFAULTS, PRODUCER_DEFAULTS, Relay, type RelaySettings } from './relay.ts'
import { TopicCheck } from './topic-check.ts'
import type { OutboxRelay, OutboxRelayOptions } from './types.ts'

const OPTIONS =
  'postgresUrl, table, nsqd, lookupd, nsqdHttp, pollIntervalMs, maxMessageBytes, producer, logger'

const print = (text: string): void => void process.stderr.write(`tsq outbox: ${text}\n`)
const DEFAULT_LOGGER: Logger = { debug() {}, info() {}, warn: print, error: print }

export async function startInProcess(given: OutboxRelayOptions): Promise<OutboxRelay> {
  const options = settingsOf(given)
  const { nsqd, lookupd, nsqdHttp, logger = DEFAULT_LOGGER } = given
  const common = {
    ...PRODUCER_DEFAULTS,
    ...given.producer,
    maxMessageBytes: options.maxMessageBytes,
  }
  const broker = typeof nsqd === 'object' && 'close' in nsqd ? nsqd : undefined
  if (broker !== undefined && (lookupd ?? nsqdHttp) !== undefined)
    throw new TypeError('an embedded broker takes neither lookupd nor nsqdHttp')
  const poolOptions = { ...POOL_DEFAULTS, ...common, nsqd: nsqd as string[] | undefined, lookupd }
  const producer =
    broker === undefined
      ? new ProducerPool(poolOptions)
      : new Producer({ ...common, nsqd: broker, keepConnected: true })
  const nodes = (): readonly { isConnected: boolean }[] =>
    producer instanceof Producer ? [producer] : producer.nodes
  let relay: Relay | undefined
  ;(producer as Producer).on('error', ({ message }) => (relay ?? logger).warn(message))

  let topicCheck: TopicCheck | undefined
  try {
    const direct = broker ?? nsqdHttp
    const servers = direct === undefined ? lookupd && { lookupd } : { nsqd: direct }
    if (!servers)
      logger.warn(
        'cannot check that topics deduplicate without the option nsqdHttp, nor find the node of a job to cancel or replace',
      )
    topicCheck = new TopicCheck(
      servers
        ? { ...servers, authSecret: given.producer?.authSecret, tls: given.producer?.lookupdTls }
        : undefined,
      () => nodes().length,
      (topic, text) => logger.warn(`${topic}: ${text}`),
    )
    const isConnected = (): boolean => nodes().some((node) => node.isConnected)
    relay = await Relay.start({
      options,
      producer,
      isConnected,
      topicCheck,
      logger,
      servers:
        producer instanceof Producer ? undefined : routerServersOf(producer, poolOptions, nsqdHttp),
    })
  } catch (error) {
    topicCheck?.close()
    await producer.close()
    throw error
  }
  return handleOf(relay, () => {
    topicCheck.close()
    return producer.close()
  })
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

function settingsOf(given: OutboxRelayOptions): RelaySettings {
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
