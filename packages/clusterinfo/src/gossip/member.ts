import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'

import { hostPort, type Logger, StartupError } from '@tsq/daemon'
import { type Member, Memberlist, type MemberlistStats } from '@tsq/memberlist'

import type { GossipView } from '../gossip-in.ts'
import { decodeAbout, encodeAbout, isSameNode, LAYOUT, type NodeAbout } from './about.ts'
import { absentNodes } from './absent.ts'
import type { Change, Directory, Topics } from './directory.ts'
import { Gossip } from './gossip.ts'
import { followKeyFile } from './key-file.ts'
import { Letters } from './letters.ts'
import { bindOf, type GossipOptions, readKeys, targetsIn } from './options.ts'
import { Tombstones } from './tombstones.ts'

/** Up to so many other nodes are sent changes directly; in larger clusters gossip alone has to do. */
const MAX_TOLD_DIRECTLY = 64
const LEAVE_TIMEOUT_MS = 1_000
/** After a warning of what can't be read there is none for so long, lest somebody fills the log. */
const QUIET_MS = 10_000
const FIRST_PAUSE_MS = 250
const LAST_PAUSE_MS = 16_000
/** Once the pauses are longer, new topics no longer wait for the others. */
const PATIENT_PAUSE_MS = 2_000

/** A node among those that gossip: finds the others, and keeps the directory that all of them share. */
export class GossipMember {
  readonly tombstones: Tombstones
  readonly #options: GossipOptions
  readonly #logger: Logger
  readonly #keys: readonly Buffer[]
  readonly #gossip: Gossip
  #list: Memberlist | undefined
  #joined: Promise<void> = Promise.resolve()
  #start: () => void = () => undefined
  readonly #started: Promise<void>
  #isClosing = false
  #retry: NodeJS.Timeout | undefined
  #stopFollowing: () => void = () => undefined
  #warnedAtMs = -QUIET_MS

  /** @throws {StartupError} when there are no keys where they should be */
  constructor(options: GossipOptions, logger: Logger) {
    this.#options = options
    this.#logger = logger
    this.#keys = readKeys(options.gossipKeyFile)
    this.#started = new Promise((resolve) => (this.#start = resolve))
    const letters = new Letters((node, bytes) => this.#tell(node, bytes))
    this.#gossip = new Gossip({
      now: Date.now,
      // Before a consumer learns that it is subscribed, if possible: it may publish elsewhere at once.
      soon: (run) => queueMicrotask(run),
      packetBytes: () => this.#list!.maxBroadcastBytes,
      tellAll: (bytes) => this.#tellAll(bytes),
      tell: (node, kind, write) => letters.add(node, kind, write),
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

  /** Resolves when others have told what they know, or can't be reached now. */
  get joined(): Promise<void> {
    return this.#started.then(() => this.#joined)
  }

  /**
   * Listens, and begins to join the others.
   *
   * @param topics gives those of this node; asked once it listens, since clients may make some meanwhile
   * @throws {StartupError}
   */
  async start(about: NodeAbout, topics: () => Topics): Promise<void> {
    const { gossipAddress, gossipLabel, gossipJoin, gossipKeyFile } = this.#options
    const bind = bindOf(gossipAddress)!
    const seeds = targetsIn(gossipJoin)
    const place = hostPort(about.broadcastAddress, about.tcpPort || about.httpPort)
    try {
      const meta = encodeAbout(about)
      const list = await Memberlist.create({
        // A node that starts again is another member: the old name may still be taken.
        name: `${place}-${randomBytes(4).toString('hex')}`,
        bind,
        ...advertised(bind.address, about.broadcastAddress),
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
    this.#joined = this.#join(seeds)
    this.#start()
  }

  /** Tells the other nodes of a change here; see `Gossip`. */
  change(kind: Change['kind'], topic: string, channel?: string): void {
    this.#gossip.change(kind, topic, channel)
  }

  /** Tells the others that this node goes, so that they send nobody here any more. */
  async leave(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    clearTimeout(this.#retry)
    this.#stopFollowing()
    this.#start()
    // Who can't be told will notice.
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
      this.#logger.warn(`GOSSIP: ${(error as Error).message}; retrying until one responds`)
      await this.#joinLater(seeds, FIRST_PAUSE_MS)
    }
  }

  /**
   * Nodes are often started together, so the others may be there in a moment. Later the member itself tries now and then. Resolves when
   * it has joined, or the others seem to be away for longer.
   */
  #joinLater(seeds: readonly string[], pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      if (pauseMs > PATIENT_PAUSE_MS) resolve()
      if (pauseMs > LAST_PAUSE_MS) return
      this.#retry = setTimeout(() => {
        if (this.#list!.members().length > 1) return resolve()
        this.#list!.join(seeds).then(
          () => resolve(),
          () => this.#isClosing || resolve(this.#joinLater(seeds, 2 * pauseMs)),
        )
      }, pauseMs).unref()
    })
  }

  #listen(list: Memberlist): void {
    const logger = this.#logger
    const came = (member: Member): void => {
      const about = decodeAbout(member.meta)
      if (about === undefined) logger.warn(`GOSSIP: ${member.name} is not a tsq node; ignored`)
      else this.#gossip.nodeCame(member.name, about, hostPort(member.address, member.port))
    }
    list.on('join', (member) => {
      logger.info(`GOSSIP: ${member.name} joined`)
      came(member)
    })
    list.on('update', came)
    list.on('leave', ({ name }, reason) => {
      logger.info(`GOSSIP: ${name} removed (${reason})`)
      if (reason === 'left') this.#gossip.nodeLeft(name)
      else this.#gossip.nodeDied(name)
    })
    list.on('warn', (text, code) => {
      const hint = code === 'NO_ENCRYPTION' ? '; see --gossip-key-file' : ''
      logger.warn(`GOSSIP: ${text}${hint}`)
    })
    list.on('message', (bytes, from) => {
      this.#ifReadable(from?.name ?? 'somebody', () => this.#gossip.hear(bytes))
    })
    list.shareState({
      local: (join) => this.#gossip.state(join),
      merge: (bytes, join) => {
        this.#ifReadable('a member', () => this.#gossip.hearState(bytes, join))
      },
    })
  }

  #ifReadable(who: string, read: () => void): void {
    try {
      read()
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      const nowMs = performance.now()
      if (nowMs - this.#warnedAtMs < QUIET_MS) return
      this.#warnedAtMs = nowMs
      this.#logger.warn(`GOSSIP: ${who} sent an invalid message - ${error.message}`)
    }
  }

  #tellAll(bytes: Uint8Array): void {
    const list = this.#list
    if (list === undefined || this.#isClosing) return
    list.broadcast(bytes)
    // Gossip takes up to a second. Who subscribes here and publishes elsewhere right after must not miss the message.
    const others = [...this.directory.nodes.keys()].filter((name) => name !== list.self.name)
    if (others.length > MAX_TOLD_DIRECTLY) return
    for (const name of others) {
      // Another cluster may have the address of a dead node.
      const state = list.member(name)?.state
      if (state === 'alive' || state === 'suspect') list.sendBestEffort(name, bytes)
    }
  }

  async #tell(node: string, bytes: Uint8Array): Promise<void> {
    if (this.#list === undefined || this.#isClosing) return
    try {
      await this.#list.sendReliable(node, bytes)
    } catch (error) {
      // What is missed is asked for later.
      this.#logger.debug(`GOSSIP: failed to send to ${node} - ${(error as Error).message}`)
    }
  }
}

/** The address that others are told: the broadcast address, where this node listens on all and that is one. */
function advertised(bound: string, broadcast: string): { advertise?: { address: string } } {
  const isEvery = bound === '0.0.0.0' || bound === '::'
  return isEvery && isIP(broadcast) !== 0 ? { advertise: { address: broadcast } } : {}
}
