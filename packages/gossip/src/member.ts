import { randomBytes } from 'node:crypto'

import type { GossipView } from '@tsq/admin/stats'
import {
  backgroundTimers,
  backoffMs,
  hostPort,
  type Logger,
  StartupError,
  withTimeout,
} from '@tsq/daemon'
import { type Member, Memberlist, type MemberlistStats } from '@tsq/memberlist'

import { decodeMeta, encodeMeta, isSameNode, LAYOUT, type NodeMeta } from './node-meta.ts'
import { absentNodes } from './absent.ts'
import { advertisedAddress } from './advertised-address.ts'
import type { Change, Directory, Topics } from './directory.ts'
import { Gossip } from './gossip.ts'
import { followKeyFile } from './key-file.ts'
import { encodeDrained } from './messages.ts'
import { UnicastQueue } from './unicast-queue.ts'
import { bindOf, type GossipOptions, readKeys, targetsIn } from './options.ts'
import { Tombstones } from './tombstones.ts'

/** With up to this many peers, changes are also sent to each directly. Larger clusters rely on gossip alone. */
const MAX_DIRECT_PEERS = 64
const LEAVE_TIMEOUT_MS = 1_000
/** Minimum interval between warnings about invalid messages, so that a peer cannot flood the log. */
const WARNING_INTERVAL_MS = 10_000
const MIN_BACKOFF_MS = 250
const MAX_BACKOFF_MS = 16_000
/** Once the join backoff exceeds this, new topics stop waiting for the join. */
const MAX_BLOCKING_BACKOFF_MS = 2_000

/** This node's gossip membership: discovers the other nodes and maintains the shared directory. */
export class GossipMember {
  readonly tombstones: Tombstones
  readonly #options: GossipOptions
  readonly #logger: Logger
  readonly #keys: readonly Buffer[]
  readonly #gossip: Gossip
  #list: Memberlist | undefined
  #joined: Promise<void> = Promise.resolve()
  readonly #started = Promise.withResolvers<void>()
  #isClosing = false
  #retry: NodeJS.Timeout | undefined
  #stopFollowing: () => void = () => undefined
  #warnedAtMs = -WARNING_INTERVAL_MS

  /** @throws {StartupError} for an invalid key file. */
  constructor(options: GossipOptions, logger: Logger) {
    this.#options = options
    this.#logger = logger
    this.#keys = readKeys(options.gossipKeyFile)
    const unicastQueue = new UnicastQueue((node, bytes) => this.#send(node, bytes))
    this.#gossip = new Gossip({
      now: Date.now,
      // If possible, before a consumer learns that it is subscribed, because it may publish elsewhere at once.
      soon: (run) => queueMicrotask(run),
      packetBytes: () => this.#list!.maxBroadcastBytes,
      broadcast: (bytes) => this.#broadcast(bytes),
      send: (node, kind, write) => unicastQueue.add(node, kind, write),
    })
    this.tombstones = new Tombstones(this.directory, logger, () => this.#list?.self.name)
  }

  get directory(): Directory {
    return this.#gossip.directory
  }

  /** `ip:port` where other nodes can join this one; empty before the start. */
  get address(): string {
    return this.#list?.address ?? ''
  }

  /** Undefined before the start. */
  get stats(): MemberlistStats | undefined {
    return this.#list?.stats()
  }

  /** How this node sees the others, for `/stats`. */
  get view(): GossipView {
    const list = this.#list
    const all = list?.members({ gone: true }) ?? []
    const { members = 0 } = this.stats ?? {}
    return {
      incarnation: list?.self.incarnation ?? 0,
      member_count: members,
      absent: absentNodes(all, this.directory.nodes.values()),
    }
  }

  /** Resolves once the other nodes have sent their state, or have proved unreachable. */
  get joined(): Promise<void> {
    return this.#started.promise.then(() => this.#joined)
  }

  /**
   * Starts listening and begins to join the cluster.
   *
   * @param topics returns this node's topics. Called after binding, because clients may create some in the meantime.
   * @throws {StartupError}
   */
  async start(about: NodeMeta, topics: () => Topics): Promise<void> {
    const { gossipAddress, gossipLabel, gossipJoin, gossipKeyFile } = this.#options
    const bind = bindOf(gossipAddress)!
    const seeds = targetsIn(gossipJoin)
    const hostAndPort = hostPort(about.broadcastAddress, about.tcpPort || about.httpPort)
    try {
      const meta = encodeMeta(about)
      const address = await advertisedAddress(bind.address, about.broadcastAddress, seeds)
      const list = await Memberlist.create({
        // A restarted node gets a new member name, because the old one may still be taken.
        name: `${hostAndPort}-${randomBytes(4).toString('hex')}`,
        bind,
        ...(address !== undefined && { advertise: { address } }),
        meta: () => meta,
        keys: this.#keys,
        label: gossipLabel,
        rejoin: { seeds },
        isRestartOf: (known, found) => isSameNode(known.meta, found.meta),
        applicationVersion: { min: LAYOUT, max: LAYOUT, current: LAYOUT },
      })
      this.#list = list
      this.#stopFollowing = followKeyFile(gossipKeyFile, list.keyring, this.#logger)
      this.#listen(list)
      this.#gossip.start(list.self.name, about, list.address, topics())
    } catch (error) {
      const message = (error as Error).message.replace('"advertise"', '--broadcast-address')
      throw new StartupError(`cannot gossip on ${gossipAddress}: ${message}`, { cause: error })
    }
    const encryption = this.#keys.length > 0 ? 'encrypted' : 'not encrypted (no --gossip-key-file)'
    this.#logger.info(`GOSSIP: listening on ${this.address}, ${encryption}`)
    this.#joined = this.#join(seeds).then(() => this.#addMembers())
    this.#started.resolve()
  }

  /** Announces a local change; see `Gossip.change`. */
  change(kind: Change['kind'], topic: string, channel?: string): void {
    this.#gossip.change(kind, topic, channel)
  }

  /** Tells the members not to remember this node's departure. It may reach them before or after that. */
  async announceDrained(httpAddress: string): Promise<void> {
    const others = [...this.directory.nodes.values()].filter(
      ({ name, isAlive }) => isAlive && name !== this.#list?.self.name,
    )
    const sent = Promise.all(others.map(({ name }) => this.#send(name, encodeDrained(httpAddress))))
    await withTimeout(backgroundTimers, LEAVE_TIMEOUT_MS, sent, () => [])
  }

  /** Announces that this node is leaving, so that the others stop sending clients to it. */
  async leave(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    clearTimeout(this.#retry)
    this.#stopFollowing()
    this.#started.resolve()
    // Nodes that miss the announcement detect a failure instead.
    await this.#list?.leave({ timeoutMs: LEAVE_TIMEOUT_MS }).catch(() => undefined)
  }

  async close(): Promise<void> {
    await this.leave()
    await this.#list?.close()
  }

  async #join(seeds: readonly string[]): Promise<void> {
    if (seeds.length === 0) return
    try {
      const { failed } = await this.#list!.join(seeds)
      const [first] = failed
      if (first !== undefined) {
        const text = `${failed.length} of the --gossip-join addresses unreachable: ${first.error.message}`
        this.#logger.info(`GOSSIP: joined, but ${text}`)
      }
      if (this.#list!.members().length > 1) return
      const names = seeds.join()
      this.#logger.info(
        `GOSSIP: --gossip-join=${names} resolves only to this node; waiting for others to join`,
      )
    } catch (error) {
      if (this.#isClosing) return
      // Normal for the first node of a cluster.
      this.#logger.warn(`GOSSIP: ${(error as Error).message}; retrying until one responds`, {
        about: 'discovery',
      })
      await this.#joinLater(seeds, 0)
    }
  }

  /**
   * Retries with backoff, because nodes are often started together. After that, memberlist's periodic rejoin takes
   * over. Resolves once joined, or when the backoff exceeds `MAX_BLOCKING_BACKOFF_MS`.
   */
  #joinLater(seeds: readonly string[], retries: number): Promise<void> {
    const pauseMs = backoffMs({ firstMs: MIN_BACKOFF_MS }, retries)
    return new Promise((resolve) => {
      if (pauseMs > MAX_BLOCKING_BACKOFF_MS) resolve()
      if (pauseMs > MAX_BACKOFF_MS) return
      this.#retry = setTimeout(() => {
        if (this.#list!.members().length > 1) return resolve()
        this.#list!.join(seeds).then(
          () => resolve(),
          () => this.#isClosing || resolve(this.#joinLater(seeds, retries + 1)),
        )
      }, pauseMs).unref()
    })
  }

  /** The events of a join come in later turns, but those who wait for {@link joined} read the directory at once. */
  #addMembers(): void {
    if (this.#isClosing) return
    for (const { name, meta, address, port } of this.#list!.members()) {
      const about = decodeMeta(meta)
      if (about !== undefined && !this.directory.nodes.has(name))
        this.#gossip.nodeJoined(name, about, hostPort(address, port))
    }
  }

  #listen(list: Memberlist): void {
    const logger = this.#logger
    const onMember = (member: Member): void => {
      const about = decodeMeta(member.meta)
      if (about === undefined) logger.warn(`GOSSIP: ${member.name} is not a tsq node; ignored`)
      else this.#gossip.nodeJoined(member.name, about, hostPort(member.address, member.port))
    }
    list.on('join', (member) => {
      logger.info(`GOSSIP: ${member.name} joined`)
      onMember(member)
    })
    list.on('update', onMember)
    list.on('leave', ({ name }, reason) => {
      logger.info(`GOSSIP: ${name} removed (${reason})`)
      if (reason === 'left') this.#gossip.nodeLeft(name)
      else this.#gossip.nodeDied(name)
    })
    list.on('warn', (text, code) => {
      const hint = code === 'NO_ENCRYPTION' ? '; see --gossip-key-file' : ''
      logger.warn(`GOSSIP: ${text}${hint}`, { about: 'input' })
    })
    list.on('message', (bytes, from) => {
      this.#ifReadable(from?.name ?? 'somebody', () => this.#gossip.receive(bytes))
    })
    list.shareState({
      local: (join) => this.#gossip.state(join),
      merge: (bytes, join) => {
        this.#ifReadable('a member', () => this.#gossip.receiveState(bytes, join))
      },
    })
  }

  #ifReadable(who: string, read: () => void): void {
    try {
      read()
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      const nowMs = performance.now()
      if (nowMs - this.#warnedAtMs < WARNING_INTERVAL_MS) return
      this.#warnedAtMs = nowMs
      this.#logger.warn(`GOSSIP: ${who} sent an invalid message - ${error.message}`, {
        about: 'input',
      })
    }
  }

  #broadcast(bytes: Uint8Array): void {
    const list = this.#list
    if (list === undefined || this.#isClosing) return
    list.broadcast(bytes)
    // Gossip takes up to a second. A client that subscribes here and then publishes elsewhere must not miss the
    // message.
    const others = [...this.directory.nodes.keys()].filter((name) => name !== list.self.name)
    if (others.length > MAX_DIRECT_PEERS) return
    for (const name of others) {
      // Another cluster may have the address of a dead node.
      const state = list.member(name)?.state
      if (state === 'alive' || state === 'suspect') list.sendBestEffort(name, bytes)
    }
  }

  async #send(node: string, bytes: Uint8Array): Promise<void> {
    if (this.#list === undefined || this.#isClosing) return
    try {
      await this.#list.sendReliable(node, bytes)
    } catch (error) {
      // The receiver requests what it missed after a later sync.
      this.#logger.debug(`GOSSIP: failed to send to ${node} - ${(error as Error).message}`)
    }
  }
}
