import {
  ConnectionMemory,
  HttpClient,
  HttpError,
  type HttpRequest,
  HttpServer,
  type HttpStream,
  type Logger,
  type Route,
  silentLogger,
  withDefaults,
} from '@tsq/daemon'

import type { FeedResponse, StatusResponse, ShownPost } from './api.ts'
import { FeedsClient } from './feeds-client.ts'
import { Simulation, BURST_POSTS } from './simulation.ts'
import { LiveStreams } from './live.ts'
import { type DemoOptions, demoOptions } from './options.ts'
import { pageRoutes } from './page.ts'
import { makePeople, type Person, WATCHED } from './people.ts'
import { FanOutSampler } from './fan-out-sampler.ts'

/** How many of a timeline's newest posts the page ranks. */
const SHOWN_POSTS = 1_000
const CONNECTION_BYTES = 64 * 1_024 * 1_024
const JOB_TOPICS = 'feeds.fanout.'

interface TopicStats {
  readonly topic_name: string
  readonly channels: readonly { readonly depth: number }[]
}

/** Simulates users through the public feeds API, and serves a page that shows their timelines. */
export class Demo implements AsyncDisposable {
  readonly #options: DemoOptions
  readonly #feeds: FeedsClient
  readonly #sampler: FanOutSampler
  readonly #people: readonly Person[]
  readonly #simulation: Simulation
  readonly #live = new LiveStreams()
  readonly #nsqd = new HttpClient({
    connectTimeoutMs: 1_000,
    requestTimeoutMs: 2_000,
    keepAliveMs: 5_000,
  })
  #http: HttpServer | undefined
  #closing: Promise<void> | undefined

  static async start(
    given: Partial<DemoOptions> = {},
    logger: Logger = silentLogger(),
  ): Promise<Demo> {
    const demo = new Demo(withDefaults(demoOptions, given), logger)
    await demo.#listen(logger)
    return demo
  }

  private constructor(options: DemoOptions, logger: Logger) {
    this.#people = makePeople(options.people)
    this.#options = options
    this.#feeds = new FeedsClient(options.feedsHttpAddress)
    this.#sampler = new FanOutSampler(this.#feeds)
    this.#simulation = new Simulation({
      feeds: this.#feeds,
      people: this.#people,
      postsPerSecond: options.postsPerSecond,
      waiting: async () => (await this.#waiting().catch(() => undefined)) ?? 0,
      logger,
    })
  }

  async #listen(logger: Logger): Promise<void> {
    this.#http = await HttpServer.start({
      address: this.#options.httpAddress,
      routes: [...pageRoutes(), ...this.#routes()],
      logger,
      memory: new ConnectionMemory(CONNECTION_BYTES),
    })
    logger.info(`HTTP: listening on ${this.httpAddress}`)
    void this.#simulation.start()
  }

  /** `host:port`, as bound. */
  get httpAddress(): string {
    return this.#http?.address ?? ''
  }

  #routes(): Route[] {
    const burst = (): Promise<void> => this.#simulation.burst()
    return [
      { method: 'GET', path: '/ping', quiet: true, plain: true, handle: () => 'OK' },
      { method: 'GET', path: '/api/pulse', quiet: true, handle: () => this.#statusResponse() },
      {
        method: 'GET',
        path: '/api/feed/:person',
        quiet: true,
        handle: (request) => this.#feedResponse(request),
      },
      {
        method: 'GET',
        path: '/api/live/:person',
        quiet: true,
        handle: (request) => this.#liveStream(request),
      },
      { method: 'POST', path: '/api/rush', quiet: true, handle: burst },
    ]
  }

  #personIn({ params }: HttpRequest): Person {
    const person = this.#people.find(({ name }) => name === params['person'])
    if (person === undefined) throw new HttpError(404, 'USER_NOT_FOUND')
    return person
  }

  async #liveStream(request: HttpRequest): Promise<HttpStream> {
    const { name } = this.#personIn(request)
    const url = await this.#feeds.realtimeUrl()
    if (url === undefined) throw new HttpError(404, 'REALTIME_OFF')
    return this.#live.open(url, name)
  }

  async #feedResponse(request: HttpRequest): Promise<FeedResponse> {
    const { name, topic, follows } = this.#personIn(request)
    const posts = await this.#feeds.read(`timeline/${name}`, SHOWN_POSTS, true)
    return {
      person: name,
      topic,
      following: follows.length,
      posts: posts as unknown as ShownPost[],
    }
  }

  async #statusResponse(): Promise<StatusResponse> {
    const { nsqadminHttpAddress: nsqadmin } = this.#options
    const waiting = await this.#waiting().catch(() => undefined)
    return {
      ...this.#sampler.history,
      people: this.#people.length,
      watched: this.#people.slice(0, WATCHED).map(({ name }) => name),
      progress: this.#simulation.progress,
      rushPosts: BURST_POSTS,
      ...(waiting === undefined ? {} : { waiting }),
      ...(nsqadmin === '' ? {} : { nsqadmin: `http://${nsqadmin}/topics` }),
    }
  }

  async #waiting(): Promise<number | undefined> {
    const { nsqdHttpAddress: nsqd } = this.#options
    if (nsqd === '') return undefined
    const url = new URL(`http://${nsqd}/stats?format=json&include_clients=false`)
    const { text } = await this.#nsqd.request(url, { method: 'GET' })
    const { topics } = JSON.parse(text) as { readonly topics: readonly TopicStats[] }
    return topics
      .filter(({ topic_name: name }) => name.startsWith(JOB_TOPICS))
      .flatMap(({ channels }) => channels)
      .reduce((sum, { depth }) => sum + depth, 0)
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #shutDown(): Promise<void> {
    this.#simulation.stop()
    this.#sampler.close()
    this.#live.close()
    await this.#http?.close()
    this.#feeds.close()
    this.#nsqd.close()
  }
}
