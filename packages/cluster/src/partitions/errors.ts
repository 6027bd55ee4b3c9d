// Why the cluster refuses an operator's request.

/** The change conflicts with the topic's state, so repeating it will not help. */
export class ChangeRefused extends Error {
  override readonly name = 'ChangeRefused'
}

/** The entry has changed since the caller read it. Nothing was written. */
export class ChangeOutdated extends ChangeRefused {
  constructor() {
    super('the topic was changed at the same time')
  }
}

/** The change would discard messages, and the catalog has the setting `protected` for them. */
export class TopicProtected extends ChangeRefused {
  /** Whose setting it is: `topic`, or `topic/channel`. */
  readonly protector: string

  constructor(protector: string) {
    super(`${protector} is protected`)
    this.protector = protector
  }
}

/** The count is as before, and publishes are accepted. Another attempt may succeed. */
export class ResizeFailed extends Error {
  override readonly name = 'ResizeFailed'
}

/** The topic's messages are being copied into its partitions. The change takes effect when that ends. */
export class StillCopying extends Error {
  override readonly name = 'StillCopying'
}

/** A request may mean a deletion or a tombstone. The message completes "cannot tell, because". */
export class AmbiguousDeletion extends Error {
  override readonly name = 'AmbiguousDeletion'
}
