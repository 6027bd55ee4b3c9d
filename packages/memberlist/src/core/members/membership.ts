// SWIM's membership state machine. It handles every `alive`, `suspect` and `dead`, from gossip,
// push/pull or a local probe.

import type { Application } from '../application.ts'
import { formatAddress, formatEndpoint } from '../address.ts'
import type { Counters } from '../counters.ts'
import type { Clock } from '../environment.ts'
import type { Settings } from '../settings.ts'
import type { BroadcastQueue } from '../spreading/broadcast-queue.ts'
import {
  MAX_INCARNATION,
  MAX_META_BYTES,
  MAX_NAME_BYTES,
  MAX_PROTOCOL,
  MIN_PROTOCOL,
  PROTOCOL,
} from '../../wire/constants.ts'
import {
  type Accusation,
  type Alive,
  aliveBody,
  deadBody,
  type PushPullRecord,
  suspectBody,
} from '../../wire/messages/bodies.ts'
import type { Awareness } from './awareness.ts'
import { asMember, MemberRecord, STATES } from './member.ts'
import type { Members } from './members.ts'
import { Suspicion, suspicionTimes } from './suspicion.ts'

export interface MembershipContext {
  readonly settings: Settings
  readonly clock: Clock
  readonly members: Members
  readonly awareness: Awareness
  readonly queue: BroadcastQueue
  readonly application: Application
  readonly counters: Counters
}

export class Membership {
  readonly #context: MembershipContext
  readonly #self: MemberRecord
  #isLeaving = false

  /** @param meta at most 512 bytes */
  constructor(context: MembershipContext, meta: Uint8Array) {
    this.#context = context
    const { settings, clock, members } = context
    const self: Alive = {
      addr: settings.addr,
      incarnation: settings.firstIncarnation,
      meta,
      node: settings.name,
      port: settings.port,
      vsn: Buffer.of(MIN_PROTOCOL, MAX_PROTOCOL, PROTOCOL, ...settings.applicationVersion),
    }
    this.#self = new MemberRecord(self, formatAddress(settings.addr)!, clock.now())
    this.#self.incarnation = settings.firstIncarnation
    this.#self.state = 'alive'
    members.addSelf(this.#self)
    this.#broadcastAlive(this.#self)
  }

  get self(): MemberRecord {
    return this.#self
  }

  get hasLeft(): boolean {
    return this.#isLeaving
  }

  /** Broadcasts new metadata for this node. */
  update(meta: Uint8Array, onDone: () => void): void {
    this.#self.meta = Buffer.from(meta)
    this.#self.incarnation++
    this.#broadcastAlive(this.#self, onDone)
  }

  leave(onDone: () => void): void {
    this.#isLeaving = true
    const { name, incarnation } = this.#self
    this.#self.enter('left', this.#context.clock.now())
    const message = deadBody.encode({ from: name, incarnation, node: name })
    this.#context.queue.add(message, name, onDone)
  }

  alive(alive: Alive): void {
    const { members, clock } = this.#context
    if (alive.node === this.#self.name) return this.#handleOwnAlive(alive)
    const record = members.get(alive.node)
    // Fast path: most gossip is already known.
    if (record !== undefined && isOld(alive, record)) return
    const address = formatAddress(alive.addr)
    if (address === undefined || !this.#isPlausible(alive)) return
    // Members of protocol version 1 send port 0, because all of them use the same port.
    const port = alive.port === 0 ? this.#self.port : alive.port
    const hasMoved = record !== undefined && (record.address !== address || record.port !== port)
    if (record !== undefined && hasMoved && !this.#mayMove(record)) {
      this.#context.application.onConflict(record.toMember(), asMember({ ...alive, port }, 'alive'))
      return
    }
    if (!hasMoved && alive.incarnation <= (record?.incarnation ?? 0)) return
    if ((record === undefined || hasMoved) && !this.#isAllowed(alive, address)) return
    if (!this.#context.application.accepts(asMember({ ...alive, port }, 'alive'))) return
    if (record === undefined) {
      const added = new MemberRecord({ ...alive, port }, address, clock.now())
      members.add(added)
      this.#accept(added, alive)
    } else {
      if (hasMoved) members.move(record, Buffer.from(alive.addr), address, port)
      this.#accept(record, alive)
    }
  }

  #accept(record: MemberRecord, alive: Alive): void {
    const { clock, application } = this.#context
    record.suspicion?.cancel()
    record.suspicion = undefined
    const wasGone = record.isGone
    const isChanged = !record.meta.equals(alive.meta)
    record.incarnation = alive.incarnation
    if (isChanged) record.meta = Buffer.from(alive.meta)
    if (!record.versions.equals(alive.vsn)) record.versions = Buffer.from(alive.vsn)
    if (record.state !== 'alive') record.enter('alive', clock.now())
    this.#broadcastAlive(record)
    if (wasGone) application.onJoin(record.toMember())
    else if (isChanged) application.onUpdate(record.toMember())
  }

  /** Handles an `alive` with this node's name, which may describe it before a restart. */
  #handleOwnAlive({ incarnation, meta, vsn, addr, port }: Alive): void {
    const self = this.#self
    if (this.#isLeaving) return
    if (formatAddress(addr) !== self.address || (port !== self.port && port !== 0)) {
      const other = asMember({ addr, incarnation, meta, node: self.name, port, vsn }, 'alive')
      this.#context.application.onConflict(self.toMember(), other)
      return
    }
    if (incarnation < self.incarnation) return
    const isSame = self.meta.equals(meta) && self.versions.equals(vsn)
    if (incarnation > self.incarnation || !isSame) this.#refute(incarnation)
  }

  suspect(accusation: Accusation): void {
    const { members, clock, settings, queue, counters } = this.#context
    const { node, incarnation, from } = accusation
    const record = members.get(node)
    if (record === undefined || incarnation < record.incarnation) return
    if (incarnation > MAX_INCARNATION) return
    if (record.suspicion?.confirm(from) === true) {
      queue.add(suspectBody.encode(accusation), node)
    }
    if (record.state !== 'alive') return
    if (record === this.#self) return this.#refute(incarnation)
    queue.add(suspectBody.encode(accusation), node)
    counters.suspicions++
    record.incarnation = incarnation
    record.enter('suspect', clock.now())
    const times = suspicionTimes(settings, members.size)
    record.suspicion = new Suspicion(clock, times, from, settings.probeIntervalMs, () =>
      this.dead({ from: this.#self.name, incarnation: record.incarnation, node }),
    )
  }

  dead(accusation: Accusation): void {
    const { members, clock, queue, application } = this.#context
    const { node, incarnation, from } = accusation
    const record = members.get(node)
    if (record === undefined || incarnation < record.incarnation || record.isGone) return
    if (incarnation > MAX_INCARNATION) return
    if (record === this.#self) return this.#refute(incarnation)
    record.suspicion?.cancel()
    record.suspicion = undefined
    queue.add(deadBody.encode(accusation), node)
    record.incarnation = incarnation
    // Go memberlist 0.1.5 leaves with an empty `from`.
    const reason = from === node || from === '' ? 'left' : 'dead'
    record.enter(reason, clock.now())
    application.onLeave(record.toMember(), reason)
  }

  /**
   * Merges another member's table. Its dead members are only suspected, so that they can refute.
   */
  merge(records: readonly PushPullRecord[]): void {
    for (const { name: node, state, ...record } of records) {
      const { incarnation } = record
      if (STATES[state] === 'alive') this.alive({ node, ...record })
      else if (STATES[state] === 'left') this.dead({ from: node, incarnation, node })
      else this.suspect({ from: this.#self.name, incarnation, node })
    }
  }

  #refute(accused: number): void {
    const { awareness, counters } = this.#context
    const next = Math.max(this.#self.incarnation, accused) + 1
    this.#self.incarnation = Math.min(next, MAX_INCARNATION)
    counters.refutations++
    awareness.change(1)
    this.#broadcastAlive(this.#self)
  }

  #broadcastAlive(record: MemberRecord, onDone?: () => void): void {
    this.#context.queue.add(aliveBody.encode(record.toAlive()), record.name, onDone)
  }

  #isPlausible({ node, meta, vsn, incarnation }: Alive): boolean {
    if (node === '' || node.length > MAX_NAME_BYTES || meta.length > MAX_META_BYTES) return false
    if (incarnation > MAX_INCARNATION) return false
    const [min = 0, max = 0] = vsn
    return vsn.length < 3 || (min > 0 && max >= min)
  }

  #mayMove(record: MemberRecord): boolean {
    if (record.state === 'left') return true
    const { deadNodeReclaimMs } = this.#context.settings
    const goneMs = this.#context.clock.now() - record.changedAtMs
    return record.state === 'dead' && deadNodeReclaimMs > 0 && goneMs > deadNodeReclaimMs
  }

  #isAllowed({ node, port }: Alive, address: string): boolean {
    const { settings, members, application } = this.#context
    const { allowed, maxMembers } = settings
    const endpoint = formatEndpoint(address, port)
    if (allowed.length > 0 && !allowed.some((range) => range.includes(address))) {
      application.onWarning('REFUSED', `${node} at ${endpoint} is outside the ranges in "allow"`)
      return false
    }
    if (members.size < maxMembers || members.get(node) !== undefined) return true
    application.onWarning(
      'OVERLOAD',
      `${node} is ignored: the limit of ${maxMembers} members is reached`,
    )
    return false
  }
}

function isOld({ incarnation, port, addr }: Alive, record: MemberRecord): boolean {
  return incarnation <= record.incarnation && port === record.port && record.addr.equals(addr)
}
