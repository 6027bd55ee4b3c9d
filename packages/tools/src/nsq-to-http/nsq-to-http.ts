// Sends messages as HTTP requests. A message is finished once one endpoint, or all of them, has responded with success.
// Otherwise it is requeued.

import type { Consumer, Message } from '@tsq/client'
import { readTextFile } from '@tsq/daemon'

import { makeConsumer, startConsumer } from '../common/clients.ts'
import { FatalError } from '../common/fatal-error.ts'
import { libraryLogger, logLine } from '../common/go-log.ts'
import { versionText } from '../common/identity.ts'
import type { ToolContext } from '../common/run-tool.ts'
import { failWithoutReplay } from '../common/since.ts'
import { NotDelivered, type Delivery } from '../delivery/delivery.ts'
import { LatencyReports } from '../delivery/latency-report.ts'
import { Destinations, type Destination } from '../delivery/destinations.ts'
import { poolOf } from '../delivery/pools.ts'
import { ToAll } from '../delivery/to-all.ts'
import { ToOne } from '../delivery/to-one.ts'
import { TrafficLine } from '../delivery/traffic-line.ts'
import { GetEndpoint, PostEndpoint } from './endpoint.ts'
import { HeaderTemplate, parseHeader, type Header } from './headers.ts'
import { EndpointClient, type EndpointClientSettings } from './endpoint-client.ts'
import type { NsqToHttpOptions } from './options.ts'
import { isSampled } from './sample.ts'

const PROGRAM = 'nsq_to_http'

export class NsqToHttp {
  readonly #consumer: Consumer
  readonly #clients: readonly EndpointClient[]
  readonly #delivery: Delivery<Message>
  readonly #line: TrafficLine
  readonly #stop = new AbortController()

  /** @throws {FatalError} */
  static async start(
    values: NsqToHttpOptions,
    { fail }: Pick<ToolContext, 'fail'>,
  ): Promise<NsqToHttp> {
    const tool = new NsqToHttp(values)
    failWithoutReplay(tool.#consumer, fail)
    const isWanted = ({ id }: Message): boolean => isSampled(id, values.sample)
    await startConsumer(
      tool.#consumer,
      (message) => (isWanted(message) ? tool.#send(message) : undefined),
      values.nsqdTcpAddresses,
    )
    return tool
  }

  private constructor(values: NsqToHttpOptions) {
    const { topic, channel, concurrency } = values
    const endpoints = endpointsOf(values)
    this.#clients = endpoints.map(({ client }) => client)
    this.#consumer = makeConsumer(
      { program: PROGRAM, topic, channel },
      values,
      // A message that no endpoint accepts is retried indefinitely.
      { maxAttempts: 0 },
      // Trying several endpoints may take longer than the message timeout.
      { concurrency, autoTouch: true },
    )
    this.#line = new TrafficLine('sent', () => this.#consumer.stats.messagesInFlight)
    this.#delivery = this.#makeDelivery(
      values,
      endpoints.map(({ destination }) => destination),
    )
  }

  /** Waits for requests in progress and requeues the other messages. */
  async close(): Promise<void> {
    this.#stop.abort()
    await this.#consumer.close()
    for (const client of this.#clients) client.close()
    this.#line.stop()
  }

  #makeDelivery(
    { mode, statusEvery, concurrency, retries }: NsqToHttpOptions,
    endpoints: readonly Destination<Message>[],
  ): Delivery<Message> {
    const names = endpoints.map(({ name }) => name)
    const reports = new LatencyReports(names, statusEvery, logLine)
    const logger = libraryLogger()
    const destinations = new Destinations(endpoints, concurrency, {
      onSent: (index, tookMs) => reports.add(index, tookMs),
      onFailed: (index, error) => logger.warn(`(${names[index]}) ${error.message}`),
    })
    const pool = poolOf(mode, { size: endpoints.length })
    return pool === undefined
      ? new ToAll({ destinations, retries })
      : new ToOne({ destinations, pool, retries })
  }

  async #send(message: Message): Promise<void> {
    try {
      await this.#delivery.deliver(message, `${message.address}/${message.id}`, this.#stop.signal)
      this.#line.done()
    } catch (error) {
      this.#line.failed()
      if (!(error instanceof NotDelivered) || !error.isPartial) throw error
      // No back-off, so that failing endpoints do not slow down the healthy ones.
      message.requeue(-1, { backoff: false })
    }
  }
}

interface Endpoint {
  readonly destination: Destination<Message>
  readonly client: EndpointClient
}

function endpointsOf(values: NsqToHttpOptions): readonly Endpoint[] {
  const { post, get, contentType } = values
  const isPost = post.length > 0
  const own = [
    { name: 'User-Agent', value: versionText(PROGRAM) },
    { name: 'Accept-Encoding', value: 'gzip' },
    ...(isPost ? [{ name: 'Content-Type', value: contentType }] : []),
  ]
  const given = values.headers.map(parseHeader).filter((header): header is Header => !!header)
  const headers = new HeaderTemplate(values, own, given)
  const settings: EndpointClientSettings = {
    maxSockets: values.concurrency,
    connectTimeoutMs: values.connectTimeoutMs,
    requestTimeoutMs: values.requestTimeoutMs,
    tls: tlsOf(values),
  }
  // Each endpoint has its own connection pool, so that none blocks another.
  return (isPost ? post : get).map((url) => {
    const client = new EndpointClient(settings)
    const destination = isPost
      ? new PostEndpoint(url, headers, client)
      : new GetEndpoint(url, headers, client)
    return { destination, client }
  })
}

function tlsOf(values: NsqToHttpOptions): EndpointClientSettings['tls'] {
  const { tlsRootCaFile, tlsCert, tlsKey } = values
  return {
    rejectUnauthorized: !values.tlsInsecureSkipVerify,
    ...(tlsRootCaFile !== '' && { ca: readPem('tls-root-ca-file', tlsRootCaFile) }),
    ...(tlsCert !== '' && { cert: readPem('tls-cert', tlsCert), key: readPem('tls-key', tlsKey) }),
  }
}

/** @throws {FatalError} */
function readPem(flag: string, file: string): Buffer {
  try {
    return Buffer.from(readTextFile(file))
  } catch (error) {
    throw new FatalError(`--${flag}: ${(error as Error).message}`, { cause: error })
  }
}
