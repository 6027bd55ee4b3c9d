import { setMaxListeners } from 'node:events'

import {
  type ArgumentName,
  type Arguments,
  checkArguments,
  invalid,
  serversOf,
} from './arguments.ts'
import { type CallKind, namingDeparted } from './departed.ts'
import { AdminError } from './error.ts'
import type { OnOneNode, PublishId } from './job-types.ts'
import { incomplete, Operation } from './operation.ts'
import { throwIfDiscarding } from './operations/refusals.ts'
import { waitingForRestarts } from './restart-wait.ts'
import { type Reach, type Transport, TRANSPORT } from './transport.ts'
import type { AdminOptions, AdminResult } from './types.ts'

/** Runs the operations of one `Admin`: checks their arguments, connects, and chooses which nodes to ask. */
export class Runner {
  readonly isWholeCluster: boolean
  readonly #connect: () => Promise<Transport>
  readonly #allowPartial: boolean
  readonly #onWait: AdminOptions['onWait']
  readonly #closing = new AbortController()
  #transport: Promise<Transport> | undefined

  /** @throws {AdminError} `INVALID_ARGUMENT` */
  constructor(options: AdminOptions) {
    const servers = serversOf(options)
    const given = (options as { readonly [TRANSPORT]?: Transport })[TRANSPORT]
    this.#allowPartial = options.allowPartial ?? false
    this.isWholeCluster = options.wholeCluster ?? options.nsqd === undefined
    this.#onWait = options.onWait
    // Any number of calls may wait at once.
    setMaxListeners(0, this.#closing.signal)
    this.#connect = async () => given ?? (await import('./connect.ts')).connect(servers, options)
  }

  close(): void {
    this.#closing.abort()
    // A failure to connect has already been reported to the call that caused it.
    this.#transport?.then((transport) => transport.close()).catch(() => undefined)
  }

  /** Repeats an attempt for as long as it waits for a node that may be restarting. */
  waitingForRestarts<R>(attempt: (mayWait: boolean) => Promise<R>): Promise<R> {
    return waitingForRestarts(attempt, this.#closing.signal, this.#onWait)
  }

  perNode(topic: string | undefined, options?: OnOneNode): Reach | undefined {
    return this.isWholeCluster && options?.node === undefined
      ? { topic, isPerNode: true }
      : undefined
  }

  /** @param searchesPeers whether the operation covers a replicated cluster even without `wholeCluster`. */
  inTotal(topic: string, searchesPeers = false): Reach | undefined {
    return this.isWholeCluster || searchesPeers ? { topic, isPerNode: false } : undefined
  }

  /** A search by publish id includes a node's peers, whichever nodes were given. */
  forId(topic: string, id: string | PublishId): Reach | undefined {
    if (typeof id === 'string') return this.inTotal(topic)
    return { topic, isPerNode: false }
  }

  /** For an operation that coordinates the nodes itself, unless the topic is partitioned. */
  onEachNode(topic: string, needsEachNode: NonNullable<Reach['needsEachNode']>): Reach | undefined {
    return this.isWholeCluster ? { topic, isPerNode: true, needsEachNode } : undefined
  }

  /** Like `run`, for work that is incomplete while a node is stopped. */
  runOnAll<R extends AdminResult>(
    kind: CallKind,
    given: Arguments,
    allowedOptions: readonly ArgumentName[],
    work: (operation: Operation) => Promise<R>,
    reach?: Reach,
    isSettled?: (result: R) => boolean,
  ): Promise<R> {
    return this.run(
      given,
      allowedOptions,
      (op) =>
        namingDeparted(op, kind, given.topic as string | undefined, () => work(op), isSettled),
      reach,
    )
  }

  async run<R extends AdminResult>(
    given: Arguments,
    allowedOptions: readonly ArgumentName[],
    work: (operation: Operation) => Promise<R>,
    reach?: Reach,
  ): Promise<R> {
    if (this.#closing.signal.aborted) throw new AdminError('CLOSED', 'this Admin is closed')
    checkArguments(given, allowedOptions)
    this.#transport ??= this.#connect().catch((error: unknown) => {
      this.#transport = undefined
      throw error
    })
    const transport = await this.#transport
    const attempt = (chosen: Transport): Promise<R> =>
      work(new Operation(chosen, this.isWholeCluster))
    const result = await ((reach && transport.inCluster?.(reach, attempt)) ?? attempt(transport))
    if (result.ok || this.#allowPartial) return result
    const { nodes, failed } = result
    if (nodes.length === 0 && failed.every(({ code }) => code.startsWith('INVALID_'))) {
      invalid(failed[0]!.message)
    }
    if (nodes.length === 0 && failed.every(({ code }) => code === 'TOPIC_PROTECTED')) {
      throw new AdminError('TOPIC_PROTECTED', failed[0]!.message, result)
    }
    throwIfDiscarding(result)
    throw incomplete(result)
  }
}
