// nsqd's whole HTTP API, for a simulated node.

import { Socket } from 'node:net'

import { TimeSlicer } from '@tsq/broker'
import {
  callRoute,
  type HttpResponse,
  type Logger,
  type Route,
  silentLogger,
  withDefaults,
} from '@tsq/daemon'

import { Drain } from '../../src/drain.ts'
import { withClusterScope } from '../../src/http/cluster/cluster-routes.ts'
import type { HttpHost } from '../../src/http/host.ts'
import { awaitSwitchover } from '../../src/http/middleware/await-switchover.ts'
import { nsqdRoutes } from '../../src/http/routes.ts'
import { Watchers } from '../../src/jobs/watching/watchers.ts'
import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import { HttpConsumers } from '../../src/receive/consumers.ts'
import { Lags } from '../../src/stats/lag.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'

/** Above the ids of the node's TCP sessions. */
const FIRST_SUBSCRIBER_ID = 1_000_000

type ServedNode = Pick<
  SimulatedNode,
  'broker' | 'flow' | 'name' | 'notes' | 'schedules' | 'queueSchedules' | 'stop'
> &
  Pick<HttpHost, 'replication'>

/** What a node has only if clients find it on a simulated network. */
type Networking = Partial<HttpHost> & { readonly sessions?: SimulatedNode['sessions'] }

export class SimulatedApi {
  readonly #node: ServedNode
  readonly #consumers: HttpConsumers
  readonly #watchers: Watchers
  readonly #routes: Route[]
  #stopping: Promise<void> | undefined

  /** The node stops at the end of a drain, as nsqd does. */
  constructor(node: ServedNode, { sessions, ...networking }: Networking = {}) {
    const { broker, replication, flow, name } = node
    const note = (text: string): void => void node.notes.push(text)
    const logger: Logger = { ...silentLogger(), info: note, warn: note, error: note }
    const options = withDefaults(nsqdOptions, { replicateTo: 'nats://simulated' }, nsqdRules)
    const schedules = {
      localNames: [],
      open: async () => node.schedules!.schedules,
      ofQueues: () => node.queueSchedules!,
      get failingQueues() {
        return node.queueSchedules?.failing ?? []
      },
      get current() {
        return node.schedules?.schedules
      },
    }
    const drain = new Drain({ broker, logger, replication, schedules })
    void drain.drained.then(() => this.stop())
    let subscriberId = FIRST_SUBSCRIBER_ID
    const httpConsumers = new HttpConsumers({
      broker,
      options,
      replication,
      address: () => name,
      nextSubscriberId: () => subscriberId++,
      maxWaiting: () => 100,
    })
    const shared = {
      broker,
      replication,
      flow,
      schedules,
      httpConsumers,
      lags: new Lags(broker.clock),
    }
    this.#watchers = new Watchers(broker.clock)
    const host = {
      ...shared,
      watchers: this.#watchers,
      options,
      logger,
      slicer: new TimeSlicer(broker.clock),
      lookupds: {
        registrationsOf: async () => ({ registrations: [], doubts: [] }),
        forget: async () => ({ found: false, failed: [] }),
        unregister: async () => ({ found: false, failed: [] }),
      },
      addresses: { http: name },
      startedAt: new Date(0),
      statsSource: () => ({
        ...shared,
        version: '',
        health: 'OK',
        startTime: 0,
        upMs: 0,
        disk: { fullInMs: () => undefined },
        topics: broker.list(),
        percentiles: [],
        sessions: sessions ?? [],
      }),
      drain: () => drain.begin(),
      get isDraining() {
        return broker.isDraining
      },
      get messagesLeft() {
        return drain.left
      },
      get leftBehind() {
        return drain.leftBehind
      },
      ...networking,
    }
    this.#node = node
    this.#consumers = httpConsumers
    const local = nsqdRoutes(host as never)
    const routes =
      replication === undefined ? local : awaitSwitchover(local, node.broker, replication)
    this.#routes = withClusterScope(routes, host as never)
  }

  request(method: string, target: string, body?: string, headers = {}): Promise<HttpResponse> {
    const routes = this.#routes.map((route) => withConnection(route, headers))
    return callRoute(routes, method, target, body)
  }

  stop(): Promise<void> {
    if (this.#stopping === undefined) this.#consumers.close()
    this.#watchers.close()
    return (this.#stopping ??= this.#node.stop())
  }
}

/** Gives each request its headers, and a socket for `/receive` to watch. */
function withConnection(route: Route, headers: Readonly<Record<string, string>>): Route {
  return {
    ...route,
    handle: (request) => {
      Object.assign(request.raw, {
        socket: new Socket(),
        headers,
        rawHeaders: Object.entries(headers).flat(),
      })
      return route.handle(request)
    },
  }
}
