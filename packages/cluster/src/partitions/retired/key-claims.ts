// Carries the claims on ordering keys between the leaders of a topic's partitions.
// See docs/dev/partitions.md#order-across-partitions.

import type { KeyAnswer, KeyClaim, OtherLogs } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { NotDelivered } from '../../replication/transport.ts'
import { allPartitions, type TopicEntry } from '../catalog/entry.ts'
import type { OperationsContext } from '../operations-context.ts'
import { takesRequests } from '../peers/peers.ts'

const REQUEST_MS = 5_000
/** JSON has no Infinity. */
const MAX_IDLE_MS = 24 * 3_600_000
/** How long a leader that cannot answer claims is left out before its release is checked again. */
const OLD_LEADER_MS = 1_000

interface ClaimsRequest {
  readonly topic: TopicName
  readonly channel: ChannelName
  /** Of the catalog entry. */
  readonly version: number
  /** The shard of the partition that asks. */
  readonly from: number
  readonly winsTies: boolean
  readonly claims: readonly KeyClaim[]
}

const CLAIMS_REQUEST = json.object<ClaimsRequest>({
  topic: ['topic', json.string as json.Codec<TopicName>],
  channel: ['channel', json.string as json.Codec<ChannelName>],
  version: ['version', json.number],
  from: ['from', json.number],
  winsTies: ['winsTies', json.boolean],
  claims: ['claims', json.array(json.array(json.number) as json.Codec<KeyClaim>)],
})

/** One digit for each flag. */
const FLAGS: json.Codec<readonly boolean[]> = {
  encode: (flags) => flags.map(Number).join(''),
  decode: (digits) => Array.from(json.string.decode(digits), (digit) => digit === '1'),
}

const ANSWER = json.object<KeyAnswer>({
  isFree: ['isFree', FLAGS],
  idleMs: ['idleMs', json.number],
})

type Context = Pick<OperationsContext, 'catalog' | 'peers' | 'requests' | 'shards'>

export class KeyClaims {
  readonly #context: Context

  constructor(context: Context) {
    this.#context = context
    context.requests.handle('claim_keys', async (shard, body) => {
      const { isFree, idleMs } = await this.#answer(shard, json.parse(CLAIMS_REQUEST, body))
      return json.toBytes(ANSWER, { isFree, idleMs: Math.min(idleMs, MAX_IDLE_MS) })
    })
  }

  /** Undefined unless the topic has a retired partition. Active ones share no keys with each other. */
  otherLogsOf(entry: TopicEntry, from: number): OtherLogs | undefined {
    const { name: topic, version, created = 0, layout } = entry
    if (layout?.retired === undefined || layout.retired.length === 0) return undefined
    const { generation, partitions, retired } = layout
    const own = retired.find(({ shard }) => shard === from)
    if (own === undefined && !partitions.some(({ shard }) => shard === from)) return undefined
    const order = [...retired, ...partitions].map(({ shard }) => shard)
    const others = own === undefined ? retired : allPartitions(layout).filter((one) => one !== own)
    return {
      version,
      seed: created >>> 0,
      retiredAtMs: own && Math.max(generation, own.movedAt ?? 0),
      isLater: own?.isLater,
      ids: others.map(({ shard }) => shard),
      ask: (shard, channel, claims) => {
        const winsTies = order.indexOf(from) < order.indexOf(shard)
        return this.#ask(shard, { topic, channel, version, from, winsTies, claims })
      },
    }
  }

  async #ask(shard: number, request: ClaimsRequest): Promise<KeyAnswer> {
    const { peers, requests } = this.#context
    const leader = peers.leaderOf(shard)
    if (leader === undefined || !takesRequests(leader)) throw new NotDelivered('it has no leader')
    const { id, features } = leader.node
    // Such a leader delivers without asking, so waiting for it would stop the topic and keep no order.
    if (!features.includes('homes')) return allFree(request, OLD_LEADER_MS)
    const body = json.toBytes(CLAIMS_REQUEST, request)
    const stillLeads = (): boolean => peers.leaderOf(shard)?.node.id === id
    const response = await requests.send(id, 'claim_keys', shard, body, REQUEST_MS, stillLeads)
    return json.parse(ANSWER, response)
  }

  /** @throws {NotDelivered} if this node cannot tell. */
  async #answer(shard: number, request: ClaimsRequest): Promise<KeyAnswer> {
    const { catalog, shards } = this.#context
    const { topic, version, from, claims, winsTies } = request
    const led = shards.led.get(shard)
    // This also releases the messages that were published before the claims.
    await led?.sync(topic, version)
    if (led?.mayDeliver !== true) throw new NotDelivered('its leader is changing')
    if (catalog.get(topic)!.version !== version) throw new NotDelivered('the topic has changed')
    const part = led.find(topic)
    const log = part?.channels.get(request.channel)
    if (log?.order === undefined) return allFree(request, Infinity)
    const answer = log.order.answer(from, claims, winsTies)
    if (answer === undefined) throw new NotDelivered('its keys are not known yet')
    if (log.isEphemeral || !answer.isFree.includes(true)) return answer
    // The next leader must not repeat a key's older messages while another partition delivers newer ones.
    const isSaved = await new Promise((done) => part!.saveResponses(log, done))
    if (isSaved !== true) throw new NotDelivered('its checkpoint is not stored')
    return answer
  }
}

function allFree({ claims }: ClaimsRequest, idleMs: number): KeyAnswer {
  return { isFree: claims.map(() => true), idleMs }
}
