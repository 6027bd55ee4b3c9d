// An operator's HTTP requests to a node of the simulated cluster.

import { TimeSlicer } from '@tsq/broker'
import { HttpError } from '@tsq/daemon'

import { adminRoutes } from '../../src/http/admin/admin-routes.ts'
import { cancelRoute } from '../../src/http/jobs/change-routes.ts'
import { withTombstones } from '../../src/http/middleware/tombstones.ts'
import type { Registrations } from '../../src/lookup/lookupds.ts'
import { TOPIC } from './simulation/clients.ts'
import type { SimulatedNode } from './simulation/node.ts'

const NSQADMIN = { 'user-agent': 'Go-http-client/1.1', accept: 'application/vnd.nsq; version=1.0' }

export interface RequestOptions {
  /** Makes it a PUT. */
  readonly settings?: object
  /** What the node learns from its nsqlookupds. It has none by default. */
  readonly lookup?: Registrations
  /** Undefined for a node that does not gossip. */
  readonly isTombstonedByGossip?: boolean
  readonly isFromNsqadmin?: boolean
}

/** Resolves to `OK` or the error. The topic is implied. */
export async function send(node: SimulatedNode, target: string, options: RequestOptions = {}) {
  const { broker, replication, clock } = node
  const { settings, lookup = { registrations: [], doubts: [] }, isTombstonedByGossip } = options
  const host = {
    broker,
    replication,
    slicer: new TimeSlicer(clock),
    lookupds: { registrationsOf: async () => lookup },
    gossip:
      isTombstonedByGossip === undefined
        ? undefined
        : { tombstones: { take: () => isTombstonedByGossip } },
  }
  const [path, params = ''] = target.split('?')
  const method = settings === undefined ? 'POST' : 'PUT'
  const routes = [...adminRoutes(host), cancelRoute(host as never)]
  const found = routes.find((one) => one.path === path && one.method === method)!
  const route = withTombstones(found, host)
  try {
    await route.handle({
      query: new Map([['topic', TOPIC as string], ...new URLSearchParams(params)]),
      headers: options.isFromNsqadmin ? NSQADMIN : {},
      body: Buffer.from(JSON.stringify(settings ?? {})),
    } as never)
    return 'OK'
  } catch (error) {
    if (!(error instanceof HttpError)) throw error
    return `${error.status} ${error.message}`
  }
}
