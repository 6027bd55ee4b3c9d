import { STATUS, type Status, STATUS_SUBJECT } from '../partitions/peers/status.ts'
import { isTooOld, LISTEN_MS, tooOldText } from '../partitions/peers/minimum.ts'
import { type Method, Requests } from '../partitions/peers/requests.ts'
import * as json from '../json-codec.ts'
import { pause } from '../replication/retry.ts'
import { type ClusterContext, NEVER_ABORTED, randomId } from './context.ts'
import { BackupError } from './envelope.ts'

/** A node counts as gone after this many missed announcements. */
const MISSED_LIMIT = 3

/** The cluster's running nodes as a backup or a restore sees them. It listens to their announcements, and makes none. */
export class RunningNodes {
  readonly #context: ClusterContext
  readonly #requests: Requests
  readonly #startMs: number
  readonly #announced = new Map<string, { readonly status: Status; readonly untilMs: number }>()

  constructor(context: ClusterContext) {
    const { clock, random, transport } = context
    this.#context = context
    this.#startMs = clock.now()
    const signal = NEVER_ABORTED
    this.#requests = new Requests(transport.bus, { clock, random, signal }, randomId(context))
    transport.bus.subscribe(STATUS_SUBJECT, (body) => {
      const status = json.tryParse(STATUS, body)
      if (status === undefined) return
      const untilMs = clock.now() + MISSED_LIMIT * status.intervalMs
      this.#announced.set(status.id, { status, untilMs })
    })
  }

  get all(): Status[] {
    const now = this.#context.clock.now()
    return [...this.#announced.values()].flatMap(({ status, untilMs }) =>
      untilMs > now ? status : [],
    )
  }

  #listen(): Promise<void> {
    const { clock } = this.#context
    return pause(clock, Math.max(this.#startMs + LISTEN_MS - clock.now(), 0), NEVER_ABORTED)
  }

  /** Waits until every node has announced itself. */
  async hasAny(): Promise<boolean> {
    await this.#listen()
    return this.all.length > 0
  }

  /** Waits until every node has announced itself. @throws {BackupError} if one is too old. */
  async checkVersions(): Promise<void> {
    await this.#listen()
    const old = this.all.filter(isTooOld).map(({ address }) => address)
    if (old.length > 0) throw new BackupError(tooOldText(old))
  }

  /** The addresses of the nodes that lack a feature. Call after {@link checkVersions}. */
  lacking(feature: string): string[] {
    return this.all.filter(({ features }) => !features.includes(feature)).map((one) => one.address)
  }

  /** The node that announces this term of a shard. */
  leaderOf(shard: number, term: number): Status | undefined {
    return this.all.find(({ shards }) =>
      shards.some((one) => one.shard === shard && one.term === term),
    )
  }

  /** Whether a node serves the shard in a later term than this one. */
  isServedAfter(shard: number, term: number): boolean {
    return this.all.some(({ shards }) =>
      shards.some((one) => one.shard === shard && one.term > term && one.isServing),
    )
  }

  /** Sends a request that only saves time or duplicates, so its failure is ignored. */
  async hint(node: Status, method: Method, shard: number, body: Buffer, ms: number): Promise<void> {
    await this.#requests.send(node.id, method, shard, body, ms).catch(() => undefined)
  }
}
