// `tsq outbox relay`: the process around a relay.

import { ProducerPool } from '@tsq/client'
import { readNsqdSecret } from '@tsq/admin'
import {
  HttpServer,
  type Logger,
  probeRoutes,
  runDaemon,
  type Running,
  StartupError,
  versionText,
} from '@tsq/daemon'
import type { Service } from '@tsq/daemon/command'
import { POOL_DEFAULTS, PRODUCER_DEFAULTS, Relay, TopicCheck } from '@tsq/outbox/relay'
import { VERSION } from '@tsq/protocol'
import { connectionOptionsOf, httpTlsOf } from '@tsq/tools'

import { relayMetrics } from './metrics.ts'
import { clusterOf, relayOptions, type RelayOptions, relayRules } from './options.ts'

export const relay: Service = {
  options: relayOptions,
  hasConfig: true,
  hasVersion: true,
  examples: [
    '--postgres-url=postgres://app@db/shop --lookupd-http-address=lookupd:4161 --http-address=0.0.0.0:4182',
  ],
  notes: [
    'Run any number of relays: one is active and the others stand by. See [the outbox guide](../../guides/build/outbox.md).',
    'The database, the table, the secret file and the addresses of nsqd and nsqlookupd default to `TSQ_CLI_<FLAG>`, as for the other verbs.',
    'SIGINT and SIGTERM wait for the publishes in flight and delete their rows.',
  ],
  main: (argv) =>
    runDaemon({
      program: 'outbox relay',
      table: relayOptions,
      shared: [
        ['postgresUrl'],
        ['table'],
        ['nsqdSecretFile'],
        ['nsqdTcpAddresses', 'nsqdHttpAddresses', 'lookupdHttpAddresses'],
      ],
      rules: relayRules,
      versionText: versionText('outbox'),
      argv,
      start: (options, logger) =>
        start(options, logger).catch((cause: Error) => {
          throw new StartupError(cause.message, { cause })
        }),
    }),
}

async function start(options: RelayOptions, logger: Logger): Promise<Running> {
  const cluster = clusterOf(options)
  const authSecret = readNsqdSecret(cluster.secretFile)
  const { lookupdTls } = options.producerOpt.consumer
  const poolOptions = {
    ...PRODUCER_DEFAULTS,
    ...POOL_DEFAULTS,
    ...(authSecret !== '' && { authSecret, lookupdAuthorization: false }),
    ...connectionOptionsOf(options.producerOpt, authSecret !== ''),
    nsqd: cluster.nsqd,
    lookupd: cluster.lookupd,
    lookupdTls,
    maxMessageBytes: options.maxMessageBytes,
    userAgent: `tsq-outbox/${VERSION}`,
  }
  const producer = new ProducerPool(poolOptions)
  let running: Relay | undefined
  producer.on('error', ({ message }) => (running ?? logger).warn(message))
  const { lookupd, nsqdHttp } = cluster
  const canCheck = lookupd.length + nsqdHttp.length > 0
  if (!canCheck) logger.warn('cannot check that topics deduplicate without --nsqd-http-address')
  const servers = nsqdHttp.length > 0 ? { nsqd: nsqdHttp } : { lookupd }
  const topicCheck = new TopicCheck(
    canCheck
      ? {
          ...servers,
          authSecret: poolOptions.authSecret ?? '',
          tls: httpTlsOf(options.producerOpt),
        }
      : undefined,
    () => producer.nodes.length,
    (topic, text) => logger.child({ topic }).warn(text),
  )
  const isConnected = (): boolean => producer.nodes.some((node) => node.isConnected)
  const context = { options, producer, isConnected, topicCheck, logger }
  const started = (running = await Relay.start(context))
  const routes = [...probeRoutes(() => started.whyNotReady()), relayMetrics(started).route()]
  const address = options.httpAddress
  const http = address === '' ? undefined : await HttpServer.start({ address, routes, logger })
  if (http !== undefined) logger.info(`HTTP: listening on ${http.address}`)
  logger.info(`started; waiting to relay ${options.table}`)
  return {
    async close() {
      await started.close()
      topicCheck.close()
      await Promise.all([producer.close(), http?.close()])
    },
  }
}
