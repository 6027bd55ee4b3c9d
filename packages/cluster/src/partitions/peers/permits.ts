// Carries the requests of `rate_scope=cluster` to the node that keeps the limits.
// See docs/dev/jobs.md#a-rate-for-the-whole-cluster.

import {
  type Broker,
  MAX_PERMIT_WAIT_MS,
  type PermitRequest,
  type Permits,
  type PermitSource,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { NotDelivered } from '../../replication/transport.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { channelIn, settingsOf } from '../catalog/entry.ts'
import type { Peers } from './peers.ts'
import type { Status } from './status.ts'
import type { Requests } from './requests.ts'

const TIMEOUT_MS = MAX_PERMIT_WAIT_MS + 1_000
/** Part of the protocol between nodes. */
const NO_SUCH_RATE = 'this node does not have the rate limit'

const USAGE = json.optional(json.array(json.pair(json.number, json.number)))

const REQUEST = json.object<PermitRequest>({
  topic: ['topic', json.string],
  channel: ['channel', json.string],
  count: ['count', json.number],
  waitedMs: ['waitedMs', json.number],
  usage: ['usage', USAGE],
})

const PERMITS = json.object<Permits>({
  count: ['count', json.number],
  usage: ['usage', USAGE],
})

export class PermitRequests implements PermitSource {
  readonly #broker: Broker
  readonly #catalog: Catalog
  readonly #peers: Peers
  readonly #requests: Requests

  constructor(broker: Broker, catalog: Catalog, peers: Peers, requests: Requests) {
    this.#catalog = catalog
    this.#broker = broker
    this.#peers = peers
    this.#requests = requests
    requests.handle('permits', async (_, body) =>
      json.toBytes(PERMITS, await this.#grant(json.parse(REQUEST, body))),
    )
  }

  covers(topic: string): boolean {
    return this.#broker.find(topic)?.isReplicated === true
  }

  async request(request: PermitRequest): Promise<Permits> {
    // A node that is cut off outlives the others' announcements and would take itself for the keeper,
    // while its partitions still deliver until their mandates end. Other topics must deliver without NATS.
    if (
      !this.#peers.hearsItself &&
      this.#broker.find(request.topic)?.settings.isPartitioned === true
    )
      throw new NotDelivered('this node cannot tell which one keeps the rate limit')
    const { id } = this.#keeper
    if (id === this.#peers.self.id) return { count: (await this.#grant(request)).count }
    const body = json.toBytes(REQUEST, request)
    try {
      return json.parse(PERMITS, await this.#requests.send(id, 'permits', 0, body, TIMEOUT_MS))
    } catch (error) {
      // A rate that the catalog lacks may be this node's alone, which then applies it itself.
      if ((error as Error).message !== NO_SUCH_RATE || this.#isInCatalog(request)) throw error
      return { count: (await this.#grant(request)).count }
    }
  }

  #isInCatalog({ topic, channel }: PermitRequest): boolean {
    const entry = this.#catalog.get(topic)
    const scopes = [entry, channelIn(entry, channel)]
    return scopes.some((scope) => scope !== undefined && Boolean(settingsOf(scope)['rate']))
  }

  /** The node that has run longest, so that the role moves only when its holder has gone. */
  get #keeper(): Status {
    return this.#peers.others.reduce(
      (oldest, one) => (isOlder(one, oldest) ? one : oldest),
      this.#peers.self,
    )
  }

  #grant(request: PermitRequest): Promise<Permits> {
    const channel = this.#broker.find(request.topic)?.channels.get(request.channel as ChannelName)
    const rate = channel?.throttle.clusterRate
    if (rate !== undefined) return rate.grant(request)
    return Promise.reject(new NotDelivered(NO_SUCH_RATE))
  }
}

function isOlder(a: Status, b: Status): boolean {
  return a.startedAt === b.startedAt ? a.id < b.id : a.startedAt < b.startedAt
}
