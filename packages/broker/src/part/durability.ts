// A change is confirmed by the log that it was made to, as a publish is. A publish needs only its
// own acknowledgement, and so does a change that relies on its record in the log: see
// `recorded-changes.ts`. Any other change is first saved in the log's folder, which passes the
// change on to the replica. The change is durable once the replica has stored every update so far.

import type { TopicReplica } from '../log/replicator.ts'

interface DurablePart {
  readonly name: string
  readonly isExiting: boolean
  readonly conversion: object | undefined
  readonly replica: TopicReplica | undefined
  readonly saver: { readonly isClosed: boolean; readonly unsaved: ReadonlyMap<string, Error> }
}

/** A log has refused a change, or can no longer make it durable. */
export class NotDurable extends Error {
  override readonly name = 'NotDurable'
  /** Whether the log is replicated, so that another node may continue it. */
  readonly isReplicated: boolean

  constructor({ replica }: Pick<DurablePart, 'replica'>, message: string, options?: ErrorOptions) {
    super(message, options)
    this.isReplicated = replica !== undefined
  }
}

/** One log's promise that a change is as durable as a publish. */
export class Durability {
  readonly #part: DurablePart

  constructor(part: DurablePart) {
    this.#part = part
  }

  /**
   * Checks that the log can still keep a change, and must be called in the same tick as the change.
   * A closed log cannot, because it has written its last checkpoint. A frozen log cannot, because
   * it has already been copied into a shard. A deleted log refuses nothing, since none of its
   * messages can return.
   *
   * @param hasToken whether the change must keep a call's token. A log that is closing can still
   * save the change in its last checkpoint, but takes no record any more.
   * @throws {NotDurable}
   */
  check(hasToken = false): void {
    const { name, saver, conversion, isExiting } = this.#part
    const isClosed = saver.isClosed || (hasToken && isExiting)
    if (!isClosed && conversion === undefined) return
    const state = isClosed ? 'has been closed on this node' : 'is moving into its partitions'
    throw new NotDurable(this.#part, `the log of topic ${name} ${state}; repeat the request`)
  }

  /**
   * Resolves once the changes so far are durable. The promise stays pending for as long as the disk
   * or the replica may still store the changes, so the caller must limit its own wait.
   *
   * @param saved resolves once the change is in the log's folder, or the log has been closed.
   * @throws {NotDurable}
   */
  async confirm(saved?: Promise<unknown>): Promise<void> {
    const part = this.#part
    await saved
    try {
      const [error] = part.saver.isClosed ? part.saver.unsaved.values() : []
      if (error !== undefined) throw error
      await part.replica?.written()
    } catch (cause) {
      const text = `the change may be lost; repeat it - ${(cause as Error).message}`
      throw new NotDurable(part, text, { cause })
    }
  }
}
