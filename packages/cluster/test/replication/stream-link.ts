import type { LogFiles } from '@tsq/broker'
import type { Logger } from '@tsq/daemon'

import type {
  Replicas,
  ReplicaStreams,
  Presence,
  RecordStream,
} from '../../src/replication/stream/replica-streams.ts'
import { Replication } from '../../src/replication.ts'

const LINKS = new WeakMap<ReplicaStreams, StreamLink[]>()

/** One node's connection to the streams, which can be cut. */
export class StreamLink implements ReplicaStreams {
  isCut = false
  /** Whether the append after record `last` gets no response. */
  refuses: (streamName: string, last: number) => boolean = () => false
  reconnects = 0
  presence: Presence
  readonly #replicaStreams: ReplicaStreams

  constructor(replicaStreams: ReplicaStreams) {
    this.#replicaStreams = replicaStreams
    const links = LINKS.get(replicaStreams) ?? []
    LINKS.set(replicaStreams, links)
    this.presence = {
      id: String(links.push(this) - 1),
      mayBeConnected: async (id) => id !== this.presence.id && links[Number(id)]?.isCut === false,
    }
  }

  get #open(): ReplicaStreams {
    if (this.isCut) throw new Error('no link to NATS')
    return this.#replicaStreams
  }

  replicasOf = (streamName: string): Replicas | undefined =>
    this.#replicaStreams.replicasOf?.(streamName)
  list = async (): ReturnType<ReplicaStreams['list']> => this.#open.list()
  describe = async (streamName: string): ReturnType<ReplicaStreams['describe']> =>
    this.#open.describe(streamName)
  create = async (...args: Parameters<ReplicaStreams['create']>): Promise<void> =>
    this.#open.create(...args)
  delete = async (streamName: string): Promise<void> => this.#open.delete(streamName)
  purge = async (streamName: string, number: number): Promise<void> =>
    this.#open.purge(streamName, number)
  lastOwner = async (streamName: string): ReturnType<ReplicaStreams['lastOwner']> =>
    this.#open.lastOwner(streamName)
  peek = async (streamName: string): ReturnType<ReplicaStreams['peek']> =>
    this.#open.peek(streamName)
  read = async (streamName: string, from: number): ReturnType<ReplicaStreams['read']> =>
    this.#open.read(streamName, from)
  recover = async (streamName: string, number: number): ReturnType<ReplicaStreams['recover']> =>
    this.#open.recover(streamName, number)

  stream(streamName: string): RecordStream {
    const stream = this.#replicaStreams.stream(streamName)
    return {
      append: async (record, last) => {
        void this.#open
        if (this.refuses(streamName, last)) throw new Error('no answer')
        return stream.append(record, last)
      },
      firstFrom: async (number) => {
        void this.#open
        return stream.firstFrom(number)
      },
      reconnect: () => {
        this.reconnects += 1
      },
    }
  }
}

/** The replication of a node without a network. */
export function replicationOver(
  link: StreamLink,
  node: {
    nodeId: number
    dataPath: string
    files: LogFiles
    logger: Logger
    maxRecordBytes: number
    replicatedTopics?: string
  },
): Replication {
  const { nodeId, dataPath, files, logger, maxRecordBytes } = node
  const { replicatedTopics = '*' } = node
  const address = `b${nodeId}:4150`
  const identity = { node: address, tcp: address, http: `b${nodeId}:4151`, version: 'test' }
  const settings = {
    replicateTo: 'nats://x',
    replicateCredentials: '',
    replicateMonitor: '',
    replicatedTopics,
    quorumTimeoutMs: 15_000,
    syncTimeoutMs: 2_000,
  }
  return new Replication(settings, {
    node: { nodeId, dataPath, identity: () => identity },
    files,
    logger,
    freeBytes: () => undefined,
    connect: async () => ({
      replicaStreams: link,
      maxRecordBytes,
      isSynced: true,
      error: '',
      close: async () => undefined,
    }),
  })
}
