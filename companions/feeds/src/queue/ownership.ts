// Queued work belongs to the store that it was made for. Another store would finish it without effect, and the right one
// would never get it. So commands and jobs name their store, and a writer takes only those that its store accepts.
//
// A store that is rebuilt from the command topic must accept the work of the lost one. The first commands of a store are
// marked as such, and any store that is given them accepts what follows.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import { StartupError } from '@tsq/daemon'

import type { Command, Job, Owner } from '../commands/command.ts'
import { acceptedKey } from '../store/keys.ts'
import type { SharedStore } from '../store/shared-store.ts'
import type { Store, StoreReads } from '../store/store.ts'

/** A backup or migration copies it with the data. */
const ID_KEY = 'meta work'
/** In a rebuild, a job or a command from another nsqd can arrive this long before the first command. */
const FIRST_COMMAND_TIMEOUT_MS = 1_000

/** Gives the store an id for its work, unless it has one. */
export async function identify(store: Store | SharedStore): Promise<string> {
  const [stored] = await store.get([ID_KEY])
  if (stored !== undefined) return stored
  const id = randomBytes(8).toString('hex')
  if ('putIfAbsent' in store) return store.putIfAbsent(ID_KEY, id)
  await store.write([[ID_KEY, id]])
  return id
}

/** Visits only set the priority of fan-out, so any store may take them. */
export function withOwner<Work extends Command | Job>(work: Work, owner: Owner): Work {
  return work.op === 'visit' || work.op === 'visited' ? work : { ...work, ...owner }
}

export interface OwnershipOptions {
  readonly topicPrefix: string
  /** The ids of other stores whose work the operator wants applied here. */
  readonly adoptedStores: readonly string[]
}

export class Ownership {
  readonly id: string
  readonly #violated = Promise.withResolvers<StartupError>()
  /** Resolves when nsqd has delivered the work of another store. */
  readonly violated = this.#violated.promise
  readonly #store: StoreReads
  readonly #topicPrefix: string
  readonly #accepted: Set<string>
  readonly #checks = new Map<string, Promise<void>>()
  #hasAppliedFirst = false
  #violation: StartupError | undefined

  constructor(store: StoreReads, id: string, { topicPrefix, adoptedStores }: OwnershipOptions) {
    this.id = id
    this.#store = store
    this.#topicPrefix = topicPrefix
    this.#accepted = new Set([id, ...adoptedStores])
  }

  get violation(): StartupError | undefined {
    return this.#violation
  }

  /** Waits for the checks under way. @throws {StartupError} if one has found the work of another store. */
  async confirm(): Promise<void> {
    await Promise.allSettled(this.#checks.values())
    if (this.#violation !== undefined) throw this.#violation
  }

  /** The fields for a new command. @throws {StartupError} if this is the wrong store, which must take no writes. */
  async ofNewCommand(): Promise<Owner> {
    await this.confirm()
    this.#hasAppliedFirst ||= await this.#isRecorded(this.id)
    return this.#hasAppliedFirst ? { store: this.id } : { store: this.id, first: true }
  }

  /** Whether the store is known to accept a message. Any store accepts one that names no store. */
  accepts({ store, first = false }: Owner): boolean {
    if (store === undefined) return true
    if (first) this.#accepted.add(store)
    return this.#accepted.has(store)
  }

  /** @throws {StartupError} unless the store turns out to accept the work with this id. */
  check(store: string): Promise<void> {
    if (this.#violation !== undefined) return Promise.reject(this.#violation)
    return this.#checks.getOrInsertComputed(store, () =>
      this.#check(store).finally(() => this.#checks.delete(store)),
    )
  }

  async #check(other: string): Promise<void> {
    if (await this.#isRecorded(other)) this.#accepted.add(other)
    else await sleep(FIRST_COMMAND_TIMEOUT_MS)
    if (this.#accepted.has(other)) return
    this.#violation ??= new StartupError(
      `the topics ${this.#topicPrefix}.* hold writes for another store, which were left in nsqd. Check --data-path and --postgres-url; to move to PostgreSQL, run "tsq feeds migrate" first. If that store is lost, --adopt-store=${other} applies its writes to this one`,
    )
    this.#violated.resolve(this.#violation)
    throw this.#violation
  }

  async #isRecorded(id: string): Promise<boolean> {
    return (await this.#store.get([acceptedKey(id)]))[0] !== undefined
  }
}
