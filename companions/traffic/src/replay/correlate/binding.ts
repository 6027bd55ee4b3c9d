import { RecentMap } from '../../fields/recent-map.ts'
import type { Key } from './keys.ts'

/** For credentials and values that requests have carried, and as much again for all others. */
const TABLE_BYTES = 16 << 20
/** How many earlier bindings of a renewed value are kept. */
const MAX_HISTORY = 4

/** A session that began before the recording, by the credential that shows it. */
export interface EarlierSession {
  readonly label: string
  readonly isMasked: boolean
}

/** What one recorded value is on the target. */
export class Binding {
  /** Where it was first seen, such as `cookie sid`. */
  readonly label: string
  /** When its recorded response ended. */
  readonly issuedUs: number
  /** A `request` had it before any response, so it is the same on the target. */
  readonly source: 'request' | 'read' | 'write'
  /** Undefined until the target has given it. */
  value: string | undefined
  /** Whether a later request carries it. */
  isUsed = false
  /** Whether a request has ended it, by logging out or exchanging it for a new one. */
  isRevoked = false
  /** Shared by the values of one write's response, such as an access token and its refresh token. */
  grant: { isEnded: boolean } | undefined
  /** Set if it was given to a session from before the recording, which the target has refused. */
  earlier: EarlierSession | undefined
  /** Whether it is the renewal of a cookie from before the recording, with no login since. */
  isInherited = false
  /** What the same recorded value meant before. It holds if the target does not renew it. */
  previous: Binding | undefined
  /** The numbers of the unanswered requests whose recorded response has it, in ascending order. */
  #issuers: Set<number> | undefined
  #waiters: (() => void)[] | undefined

  constructor(label: string, issuedUs: number, source: Binding['source'], previous?: Binding) {
    this.label = label
    this.issuedUs = issuedUs
    this.source = source
    this.previous = previous
    let last = previous
    for (let i = 1; i < MAX_HISTORY; i++) last = last?.previous
    if (last !== undefined) last.previous = undefined
  }

  get isPending(): boolean {
    return this.#issuers !== undefined
  }

  /** The number of the first unanswered request whose recorded response has it; infinite if there is none. */
  get firstIssuer(): number {
    const [first = Infinity] = this.#issuers ?? []
    return first
  }

  get current(): string | undefined {
    return this.value ?? this.previous?.current
  }

  /** The binding that a client could know of at this time. */
  at(timeUs: number): Binding {
    return this.issuedUs > timeUs ? (this.previous?.at(timeUs) ?? this) : this
  }

  addIssuer(request: number): void {
    ;(this.#issuers ??= new Set()).add(request)
  }

  removeIssuer(request: number): void {
    this.#issuers?.delete(request)
    if (this.#issuers?.size === 0) this.#issuers = undefined
    // Later, so that a long chain of requests that end unsent does not nest calls.
    for (const wake of this.#waiters ?? []) queueMicrotask(wake)
    this.#waiters = undefined
  }

  /** Whether a request must wait for it, in which case `wake` is called. None waits for a later one, so none deadlocks. */
  delays(request: number, wake: () => void): boolean {
    if (this.value !== undefined) return false
    const first = this.firstIssuer
    if (first >= request) return this.previous?.delays(request, wake) ?? false
    ;(this.#waiters ??= []).push(wake)
    return true
  }
}

/** The target's value is taken to be as long as its key. */
const bytesOf = (key: string): number => 150 + key.length

/** Two tables, so that the ids in long lists do not push out the sessions. */
export class Bindings {
  readonly #valuable = new RecentMap<Binding>(TABLE_BYTES, bytesOf)
  readonly #others = new RecentMap<Binding>(TABLE_BYTES, bytesOf)

  get hasForgotten(): boolean {
    return this.#valuable.drops + this.#others.drops > 0
  }

  get(text: string): Binding | undefined {
    return this.#valuable.get(text) ?? this.#others.get(text)
  }

  set({ text, kind }: Key, binding: Binding): void {
    const isValuable = kind === 'renewed' || binding.source === 'write' || this.#valuable.get(text)
    ;(isValuable ? this.#valuable : this.#others).set(text, binding)
  }

  /** Notes that a request carries the value. */
  use(text: string): Binding | undefined {
    const binding = this.get(text)
    if (binding !== undefined && binding.source !== 'request') this.#valuable.set(text, binding)
    return binding
  }
}
