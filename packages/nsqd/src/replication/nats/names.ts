/** The names of one cluster's streams and subjects. Clusters with different names do not see each other's streams. */
export class Names {
  readonly #streamPrefix: string
  readonly #subjectPrefix: string

  /** @param cluster `--cluster-name`; empty for the default cluster. */
  constructor(cluster: string) {
    this.#streamPrefix = cluster === '' ? 'TSQ_' : `TSQ-${cluster}_`
    this.#subjectPrefix = cluster === '' ? 'tsq' : `tsq.cluster.${cluster}`
  }

  stream(home: string): string {
    return this.#streamPrefix + home
  }

  /** Undefined for a stream that is not a replica stream of this cluster. */
  homeOf(stream: string): string | undefined {
    return stream.startsWith(this.#streamPrefix)
      ? stream.slice(this.#streamPrefix.length)
      : undefined
  }

  recordSubject(home: string): string {
    return `${this.#subjectPrefix}.home.${home}`
  }

  ownerSubject(home: string): string {
    return `${this.#subjectPrefix}.owner.${home}`
  }
}
