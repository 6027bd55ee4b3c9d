// Leaders broadcast the backlog of their partitions, so that the other nodes can report it once a partition has no leader.
//
// report => JSON { node, backlogs: [ Backlog ] }

import type { Clock, TopicPart } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import type { Catalog } from '../catalog/catalog.ts'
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

/** The last known backlog of each partition. */
export class Backlogs {
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #peers: Peers
  readonly #catalog: Catalog
  /** By topic and shard. */
  readonly #known = new Map<string, Map<number, KnownBacklog>>()

  constructor(bus: Bus, clock: Clock, peers: Peers, catalog: Catalog) {
    this.#bus = bus
    this.#clock = clock
    this.#peers = peers
    this.#catalog = catalog
  }

  start(): void {
    this.#bus.subscribe(SUBJECT, (body) => {
      const report = parseReport(body)
      if (report === undefined) return
      // A deposed leader may not know it yet.
      const led = report.backlogs.filter(
        ({ shard }) => this.#peers.leaderOf(shard)?.node.id === report.node,
      )
      this.#record(report.node, led)
    })
  }

  get(topic: string, shard: number): KnownBacklog | undefined {
    return this.#known.get(topic)?.get(shard)
  }

  /** In milliseconds. */
  ageOf({ atMs }: KnownBacklog): number {
    return Math.round(this.#clock.now() - atMs)
  }

  forget(topic: string): void {
    this.#known.delete(topic)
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
      return known !== undefined && (known.depth > 0 || known.channels.length > 0)
    }
    this.report(shard, parts.filter(hadBacklog))
  }

  /** Call once a second for each shard that this node leads. */
  report(shard: number, parts: readonly TopicPart[]): void {
    const node = this.#peers.self.id
    const backlogs = parts.map((part) => backlogOf(shard, part))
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

  #record(node: string, backlogs: readonly Backlog[]): void {
    const atMs = this.#clock.now()
    for (const { topic, shard, depth, channels } of backlogs) {
      if (this.#catalog.get(topic)?.layout === undefined) continue
      const byShard = this.#known.get(topic) ?? new Map<number, KnownBacklog>()
      const term = this.#peers.leaderOf(shard)?.term
      // A spread would give each of these objects a hidden class of its own.
      this.#known.set(
        topic,
        byShard.set(shard, { topic, shard, depth, channels, node, term, atMs }),
      )
    }
  }
}

function backlogOf(shard: number, part: TopicPart): Backlog {
  const channels = [...part.channels.values()]
    .filter(({ isEphemeral }) => !isEphemeral)
    .map((channel) => [channel.name, channel.depth.stats().depth + channel.inFlightCount] as const)
    .filter(([, depth]) => depth > 0)
  return { topic: part.name, shard, depth: part.stats().depth, channels }
}

function parseReport(body: Buffer): BacklogReport | undefined {
  const report = json.tryParse(BACKLOG_REPORT, body)
  const isValid = report?.backlogs.every(
    ({ depth, channels }) => depth >= 0 && channels.every(([, count]) => count >= 0),
  )
  return isValid === true ? report : undefined
}
