export const CATALOGS = ['catalog', 'schedules'] as const
export type CatalogName = (typeof CATALOGS)[number]

/** The names of one cluster's streams and subjects. Clusters with different names do not see each other's streams. */
export class Names {
  readonly #streamPrefix: string
  readonly #subjectPrefix: string
  readonly #suffix: string
  readonly #cluster: string
  readonly #base: string

  /**
   * @param cluster `--cluster-name`; empty for the default cluster.
   * @param kind of the replica streams. Every stream that starts with `TSQ_` counts as a node's.
   */
  constructor(cluster: string, kind: 'node' | 'shard' = 'node') {
    const suffix = cluster === '' ? '' : `-${cluster}`
    this.#cluster = cluster
    this.#base = cluster === '' ? 'tsq' : `tsq.cluster.${cluster}`
    this.#streamPrefix = `${kind === 'node' ? 'TSQ' : 'TSQSHARD'}${suffix}_`
    this.#subjectPrefix = kind === 'node' ? this.#base : `${this.#base}.shard`
    this.#suffix = suffix
  }

  get ofShards(): Names {
    return new Names(this.#cluster, 'shard')
  }

  /** Together these match the streams of the nodes, of the shards and of the catalogs. */
  get streamSubjects(): string[] {
    return [
      this.recordSubject('*'),
      this.ofShards.recordSubject('*'),
      ...CATALOGS.map((catalog) => this.catalogSubject(catalog, '*')),
    ]
  }

  catalogStream(catalog: CatalogName): string {
    return `TSQ${catalog.toUpperCase()}${this.#suffix}`
  }

  catalogSubject(catalog: CatalogName, key: string): string {
    return `${this.#base}.${catalog}.${key}`
  }

  /** Names the storage that a node reserves. */
  padding(nodeId: number): string {
    return `node${nodeId}${this.#suffix}`
  }

  busSubject(subject: string): string {
    return `${this.#base}.bus.${subject}`
  }

  stream(streamName: string): string {
    return this.#streamPrefix + streamName
  }

  /** Undefined for a stream that is not a replica stream of this cluster. */
  streamNameOf(stream: string): string | undefined {
    return stream.startsWith(this.#streamPrefix)
      ? stream.slice(this.#streamPrefix.length)
      : undefined
  }

  recordSubject(streamName: string): string {
    return `${this.#subjectPrefix}.home.${streamName}`
  }

  ownerSubject(streamName: string): string {
    return `${this.#subjectPrefix}.owner.${streamName}`
  }
}
