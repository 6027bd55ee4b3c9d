// What the queues and event buses of a process share if they have the same `connection`: the HTTP
// clients and the producers. See docs/dev/job-clients.md#shared-connections.

import { Admin, AdminError, type AdminOptions } from '@tsq/admin/api'
import { JobCaller } from '@tsq/admin/calls'
import {
  type ConsumerOptions,
  NsqError,
  Producer,
  type ProducerOptions,
  ProducerPool,
} from '@tsq/client'

import { warnOfUnclosed } from '../arguments/likely-mistakes.ts'
import type { EmbeddedBroker } from '../embedded-broker.ts'
import type { QueueConnection } from '../types.ts'
import { WAITS_FOR_PARTITIONS } from './client-symbols.ts'
import { DeclarationLimit } from './declaration-limit.ts'
import { identityOf } from './identity.ts'
import type { Servers } from './servers.ts'
import {
  type AnyProducer,
  type Borrower,
  ProducerLoan,
  SharedProducers,
} from './shared-producers.ts'

/** The limits of one request for a job call. Within them it has the queue's `timeoutMs`. */
const MIN_REQUEST_MS = 3_000
const MAX_REQUEST_MS = 10_000
/** So many open instances of one queue suggest that they are created and never closed. */
const SUSPICIOUS_INSTANCES = 100

const ADMIN_OPTIONS = {
  allowPartial: true,
  /** A queue does not wait for a schedule's node. It declares its settings, and repeats the rest. */
  onWait(reason: string): never {
    throw new AdminError('UNREACHABLE', reason)
  },
}

export type PublishingOptions = Omit<ProducerOptions, 'nsqd'>
type ClientOptions = Omit<ConsumerOptions, 'topic' | 'channel' | 'schema'>

/** By the identity of their addresses, secret and TLS options. */
const connections = new Map<string, Promise<SharedConnection>>()

export class SharedConnection {
  /** Replaced if a single node joins a cluster. */
  admin: Admin
  /** Replaced if a single node changes its TCP port. */
  clientOptions: ClientOptions
  readonly declarations = new DeclarationLimit()
  /** Undefined with an embedded broker. */
  readonly #servers: Servers | undefined
  readonly #adminOptions: AdminOptions
  readonly #firstAdmin: Admin
  readonly #onClosed: (() => void) | undefined
  /** How many users each queue has. */
  readonly #users = new Map<string, number>()
  /** By the timeout of their requests. */
  readonly #callers = new Map<number, JobCaller>()
  /** By the identity of their options. */
  readonly #producers = new Map<string, SharedProducers>()
  #checking: Promise<void> | undefined
  #hasPassedCheck = false
  #isClosed = false

  /**
   * Adds a user, who must call {@link leave} with the same name. An embedded broker has no sockets,
   * and is not shared.
   */
  static async join(
    connection: QueueConnection,
    name: string,
    isForEvents: boolean,
  ): Promise<SharedConnection> {
    if (isEmbedded(connection)) return new SharedConnection(connection).#add(name)
    const { fieldsOf, serversOf } = await import('./servers.ts')
    // A connection file is read first, because its secret may have changed.
    const fields = fieldsOf(connection)
    // For a queue, `tcpAddress` names one node of a fleet. Events are on all of them.
    const needsAllNodes = isForEvents && fields.tcpAddress !== undefined
    const identity = identityOf({ ...fields, needsAllNodes })
    const forget = (): void => void connections.delete(identity)
    for (;;) {
      let opening = connections.get(identity)
      if (opening === undefined) {
        opening = serversOf(fields, needsAllNodes).then(
          (servers) => new SharedConnection(servers, forget),
        )
        opening.catch(forget)
        connections.set(identity, opening)
      }
      const shared = await opening
      if (!shared.#isClosed) return shared.#add(name)
    }
  }

  private constructor(target: Servers | EmbeddedBroker, onClosed?: () => void) {
    this.#servers = 'checkRelease' in target ? target : undefined
    this.#adminOptions = 'checkRelease' in target ? target.admin : { nsqd: target }
    this.clientOptions = 'checkRelease' in target ? target.client : { nsqd: target }
    this.admin = this.#firstAdmin = new Admin({ ...this.#adminOptions, ...ADMIN_OPTIONS })
    this.#onClosed = onClosed
  }

  get warnings(): readonly string[] {
    return this.#servers?.warnings ?? []
  }

  /** The TCP address of the only node, if that may change. */
  get movableAddress(): string | undefined {
    return this.#servers?.recheck && (this.clientOptions.nsqd as string)
  }

  #add(name: string): this {
    const users = (this.#users.get(name) ?? 0) + 1
    this.#users.set(name, users)
    if (users === SUSPICIOUS_INSTANCES) warnOfUnclosed(name, users)
    return this
  }

  /** The last user closes the HTTP clients. Each user closes its own {@link ProducerLoan}. */
  leave(name: string): void {
    const users = this.#users.get(name)! - 1
    if (users > 0) this.#users.set(name, users)
    else this.#users.delete(name)
    for (const [identity, producers] of this.#producers)
      if (producers.isUnused) this.#producers.delete(identity)
    if (this.#users.size > 0) return
    this.#isClosed = true
    this.#onClosed?.()
    this.admin.close()
    this.#firstAdmin.close()
    for (const caller of this.#callers.values()) caller.close()
  }

  /** Calls share a request only if they would wait equally long for a silent node. */
  callerFor(timeoutMs: number): JobCaller {
    const seconds = Math.ceil(Math.min(Math.max(timeoutMs, MIN_REQUEST_MS), MAX_REQUEST_MS) / 1_000)
    let caller = this.#callers.get(seconds)
    if (caller === undefined) {
      caller = new JobCaller({ ...this.#adminOptions, requestTimeoutMs: seconds * 1_000 })
      this.#callers.set(seconds, caller)
    }
    return caller
  }

  loanFor(borrower: Borrower, options: PublishingOptions): ProducerLoan {
    const identity = identityOf(options)
    let producers = this.#producers.get(identity)
    if (producers === undefined) {
      producers = new SharedProducers({
        open: () => this.#openProducer(options),
        onFailure: (error) => error instanceof NsqError && this.recheckAddress(),
      })
      this.#producers.set(identity, producers)
    }
    return new ProducerLoan(producers, borrower)
  }

  #openProducer(options: PublishingOptions): AnyProducer {
    const { nsqd } = this.clientOptions
    if (this.#servers === undefined)
      return new Producer({ ...options, nsqd: nsqd as EmbeddedBroker })
    const moved = nsqd !== undefined && { nsqd: nsqd as string }
    const waiting = { [WAITS_FOR_PARTITIONS]: true }
    return new ProducerPool({ ...this.#servers.client, ...moved, ...options, ...waiting })
  }

  /**
   * Rejects if an nsqd is too old for this library.
   *
   * @param isRepeat whether the caller has had a check before. Nodes may have changed since.
   */
  async checkRelease(isRepeat: boolean): Promise<void> {
    if (this.#servers === undefined || (this.#hasPassedCheck && !isRepeat)) return
    this.#hasPassedCheck = false
    await (this.#checking ??= this.#servers
      .checkRelease()
      .finally(() => (this.#checking = undefined)))
    this.#hasPassedCheck = true
  }

  /** Call it when a client fails to connect. The only node may have restarted on another TCP port. */
  recheckAddress(): void {
    this.#servers?.recheck?.((nsqd) => {
      this.clientOptions = { ...this.clientOptions, nsqd }
      for (const { producers } of this.#producers.values())
        for (const producer of producers) (producer as ProducerPool).moveTo(nsqd)
    })
  }

  /**
   * Switches to an `Admin` for the whole cluster once the single node replicates, since a queue's
   * settings must then reach every node. Calls in progress keep the former `Admin`.
   */
  followIntoCluster(): void {
    if (this.#adminOptions.wholeCluster !== false || this.admin !== this.#firstAdmin) return
    this.admin = new Admin({ ...this.#adminOptions, wholeCluster: true, ...ADMIN_OPTIONS })
  }
}

export function isEmbedded(connection: QueueConnection | undefined): connection is EmbeddedBroker {
  return typeof connection === 'object' && 'request' in connection
}
