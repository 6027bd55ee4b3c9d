// Leaders broadcast the backlog of their partitions, so that the other nodes can report it once a partition has no leader.
//
// report => JSON { node, completeFor?, backlogs: [ Backlog ] }
//
// Most topics have no backlog, so a report that covers a whole shard leaves those out.

import type { Clock, TopicPart } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import type { Bus } from '../../replication/transport.ts'
import { BACKLOG, BACKLOG_REPORT, type Backlog, type BacklogReport } from './messages.ts'
import type { Peers } from './peers.ts'

const SUBJECT = 'backlog'
const ENVELOPE_BYTES = 100

export interface KnownBacklog extends Backlog {
  /** The id of the leader that reported it. */
  readonly node: string
  /** That leader's term. */
  readonly term: number | undefined
  readonly atMs: number
}

/** The last complete report of a shard. */
interface Complete extends Pick<KnownBacklog, 'node' | 'term' | 'atMs'> {
  /** The topics that the shard had then. */
  readonly topics: ReadonlySet<string>
}

/** The last known backlog of each partition. */
export class Backlogs {
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #peers: Peers
  readonly #catalog: Catalog
  /** By shard and topic. */
  readonly #known = new Map<number, Map<string, KnownBacklog>>()
  readonly #complete = new Map<number, Complete>()

  constructor(bus: Bus, clock: Clock, peers: Peers, catalog: Catalog) {
    this.#bus = bus
    this.#clock = clock
    this.#peers = peers
    this.#catalog = catalog
  }

  start(): void {
    this.#bus.subscribe(SUBJECT, (body) => {
      const report = parseReport(body)
      if (report === undefined || report.node === this.#peers.self.id) return
      const { node, backlogs, completeFor } = report
      // A deposed leader may not know it yet.
      const leads = (shard: number): boolean => this.#peers.leaderOf(shard)?.node.id === node
      if (completeFor !== undefined && leads(completeFor)) this.#beginComplete(node, completeFor)
      this.#record(
        node,
        backlogs.filter(({ shard }) => leads(shard)),
      )
    })
  }

  get(topic: string, shard: number): KnownBacklog | undefined {
    const known = this.#known.get(shard)?.get(topic)
    const complete = this.#complete.get(shard)
    if (known !== undefined || complete?.topics.has(topic) !== true) return known
    const { node, term, atMs } = complete
    return { topic, shard, depth: 0, channels: [], node, term, atMs }
  }

  /** In milliseconds. */
  ageOf({ atMs }: KnownBacklog): number {
    return Math.round(this.#clock.now() - atMs)
  }

  forget(topic: string): void {
    for (const byTopic of this.#known.values()) byTopic.delete(topic)
  }

  /** Whether a leader counts the partition's backlog itself, so that no node must add the last known one. */
  isCounted(topic: string, shard: number): boolean {
    const leader = this.#peers.leaderOf(shard)
    if (leader === undefined) return false
    return (
      leader.isServing ||
      (leader.isOpening === true && this.get(topic, shard)?.term === leader.term)
    )
  }

  /** Tells the other nodes at once that this one counts these logs, although it does not serve their whole shard yet. */
  reportOpened(shard: number, parts: readonly TopicPart[]): void {
    const hadBacklog = ({ name }: TopicPart): boolean => {
      const known = this.get(name, shard)
      return known !== undefined && !isEmpty(known)
    }
    const backlogs = parts.filter(hadBacklog).map((part) => backlogOf(shard, part))
    this.#send(backlogs)
  }

  /** Call once a second for each shard that this node leads. */
  report(led: { readonly shard: number; find(topic: string): TopicPart | undefined }): void {
    const { shard } = led
    const topics = this.#topicsIn(shard)
    const backlogs: Backlog[] = []
    for (const topic of topics) {
      const part = led.find(topic)
      if (part !== undefined) backlogs.push(backlogOf(shard, part))
    }
    const isWhole = backlogs.length === topics.size && this.#peers.lacking('homes').length === 0
    if (!isWhole || !this.#sendComplete(shard, backlogs)) this.#send(backlogs)
  }

  #topicsIn(shard: number): ReadonlySet<string> {
    return ShardUse.of(this.#catalog.entries).topics.get(shard) ?? new Set()
  }

  /** Returns false, and sends nothing, if the report exceeds the payload limit. */
  #sendComplete(shard: number, all: readonly Backlog[]): boolean {
    const node = this.#peers.self.id
    const backlogs = all.filter((one) => !isEmpty(one))
    const body = json.toBytes(BACKLOG_REPORT, { node, backlogs, completeFor: shard })
    if (body.length > this.#bus.maxBodyBytes) return false
    this.#beginComplete(node, shard)
    this.#record(node, backlogs)
    this.#bus.publish(SUBJECT, body)
    return true
  }

  #send(backlogs: readonly Backlog[]): void {
    const node = this.#peers.self.id
    this.#record(node, backlogs)
    // Names are ASCII. A topic whose channels alone exceed the payload limit is left out.
    const room = this.#bus.maxBodyBytes - ENVELOPE_BYTES
    const bodies: string[] = []
    for (const text of backlogs.map((one) => json.stringify(BACKLOG, one))) {
      if (text.length > room) continue
      const fits = bodies.length > 0 && bodies.at(-1)!.length + text.length < room
      bodies.push(fits ? `${bodies.pop()!},${text}` : text)
    }
    for (const body of bodies) {
      this.#bus.publish(SUBJECT, Buffer.from(`{"node":"${node}","backlogs":[${body}]}`))
    }
  }

  #beginComplete(node: string, shard: number): void {
    const term = this.#peers.leaderOf(shard)?.term
    const atMs = this.#clock.now()
    this.#complete.set(shard, { node, term, atMs, topics: this.#topicsIn(shard) })
    this.#known.delete(shard)
  }

  #record(node: string, backlogs: readonly Backlog[]): void {
    const atMs = this.#clock.now()
    for (const { topic, shard, depth, channels } of backlogs) {
      if (this.#catalog.get(topic)?.layout === undefined) continue
      const byTopic = this.#known.getOrInsertComputed(shard, () => new Map())
      const term = this.#peers.leaderOf(shard)?.term
      // A spread would give each of these objects a hidden class of its own.
      byTopic.set(topic, { topic, shard, depth, channels, node, term, atMs })
    }
  }
}

function isEmpty({ depth, channels }: Backlog): boolean {
  return depth === 0 && channels.length === 0
}

function backlogOf(shard: number, part: TopicPart): Backlog {
  const channels: [name: string, depth: number][] = []
  for (const channel of part.channels.values()) {
    const depth = channel.isEphemeral ? 0 : channel.depth.stats().depth + channel.inFlightCount
    if (depth > 0) channels.push([channel.name, depth])
  }
  return { topic: part.name, shard, depth: part.stats().depth, channels }
}

function parseReport(body: Buffer): BacklogReport | undefined {
  const report = json.tryParse(BACKLOG_REPORT, body)
  const isValid = report?.backlogs.every(
    ({ depth, channels }) => depth >= 0 && channels.every(([, count]) => count >= 0),
  )
  return isValid === true ? report : undefined
}
