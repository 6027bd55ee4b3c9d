// A request for each route that changes something, built from the route's declaration. A new route joins by
// itself. If it needs a value that is not here, or changes nothing that `World.observe` shows, the test says so.

import { ENDPOINTS } from '../../../../src/http/spec/endpoints.ts'
import { QUEUE, type World } from './world.ts'

interface Sample {
  readonly params?: Record<string, string>
  readonly body?: object
  /** Requests that give the route something to change. */
  readonly before?: readonly string[]
}

const PAUSE_TOPIC = 'POST /topic/pause?topic=q&cluster=true'
const SAMPLES: Record<string, Sample> = {
  'POST /pub': { params: { id: 'added' }, body: {} },
  'POST /pub/batch': { body: { messages: [{ body: 'x', id: 'added' }] } },
  'POST /message/replace': { params: { token: 'once' }, body: { body: 'new' } },
  'POST /requeue': { params: { delay: '50m' } },
  'POST /postpone': { params: { delay: '50m' } },
  'POST /topic/create': { params: { topic: 'other' } },
  'POST /topic/empty': { before: [PAUSE_TOPIC, 'POST /pub?topic=q&id=added'] },
  'POST /topic/unpause': { before: [PAUSE_TOPIC] },
  'PUT /topic/settings': { params: { discard: 'true' }, body: { ttl: '99h' } },
  'POST /channel/create': { params: { channel: 'other' } },
  'PUT /channel/declare': { params: { channel: 'other' }, body: {} },
  'POST /channel/unpause': { before: [`POST /channel/pause?${QUEUE}&cluster=true`] },
  'POST /dead/return': { params: { publish_id: 'dead' } },
  'POST /dead/drop': { params: { publish_id: 'dead' } },
}

const LEFT_OUT: Record<string, RegExp> = {
  'changes no log': /^\/(?:drain|config|debug|departed|topic\/tombstone)|\/unregister$/,
  'is refused for a replicated topic': /^\/topic\/settings\/copy$/,
  'is one of the situations': /^\/topic\/grow$/,
  'takes no ids, and is otherwise /pub': /^\/mpub$/,
  'starts or renews a lease, which a failover may end': /^\/(?:receive|extend)$/,
  'stores nothing': /^\/(?:progress|watch)$/,
  'has a simulation of its own': /^\/(?:schedule|stranded|calls)/,
}

export class ChangeRequest {
  readonly route: string
  /** Whether it has `cluster=true`, if the route takes that. */
  readonly isForCluster: boolean
  readonly body: object | undefined
  readonly before: readonly string[]

  constructor(route: string, isForCluster: boolean) {
    this.route = route
    this.isForCluster = isForCluster
    this.body = SAMPLES[route]?.body
    this.before = SAMPLES[route]?.before ?? []
  }

  get name(): string {
    return this.isForCluster ? this.route : `${this.route} to one node`
  }

  get namesJob(): boolean {
    return namesJob(this.route)
  }

  lineIn(world: World, isForCluster = this.isForCluster): string {
    const { required = {}, optional = {} } = ENDPOINTS.get(this.route)!
    const ifRequired = { topic: 'q', channel: 'c', id: world.finishedId, to: 'end' }
    const ifTaken = {
      publish_id: 'deferred',
      token: world.token,
      ...(isForCluster && { cluster: 'true' }),
    }
    const params = {
      ...Object.fromEntries(Object.entries(ifRequired).filter(([name]) => name in required)),
      ...Object.fromEntries(
        Object.entries(ifTaken).filter(([name]) => name in required || name in optional),
      ),
      ...SAMPLES[this.route]?.params,
    }
    return `${this.route}?${new URLSearchParams(params).toString()}`
  }
}

function namesJob(route: string): boolean {
  const { required, optional } = ENDPOINTS.get(route)!
  return 'publish_id' in { ...required, ...optional }
}

/**
 * `Admin` sends the requests for one job, and those that empty, to each node itself. So those are also tested
 * without `cluster=true`.
 */
export const REQUESTS = [...ENDPOINTS.keys()]
  .filter((route) => !route.startsWith('GET '))
  .filter((route) => !Object.values(LEFT_OUT).some((paths) => paths.test(route.split(' ')[1]!)))
  .flatMap((route) =>
    (namesJob(route) || route.endsWith('/empty') ? [true, false] : [true]).map(
      (isForCluster) => new ChangeRequest(route, isForCluster),
    ),
  )
