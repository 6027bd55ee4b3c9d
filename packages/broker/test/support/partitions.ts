// Gives a broker's topics further logs, as the partitions of a shard that it leads.

import assert from 'node:assert/strict'
import path from 'node:path'

import { doAll } from '../../src/base/steps.ts'
import { ShardTopics } from '../../src/mounts/shard-topics.ts'
import { TopicFolders } from '../../src/storage/topic-folders.ts'
import { DATA_PATH } from './manual-broker.ts'
import { MemoryBroker } from './memory-broker.ts'
import { replicator } from './null-replicator.ts'

/** Creates a node that writes the further logs. The other brokers in the tests have node id 7. */
export function otherNode(nodeId = 8): MemoryBroker {
  return new MemoryBroker({ nodeId })
}

/** Copies the files of another node as they are now, as after a kill. Returns their data path. */
export function copyFiles(own: MemoryBroker, other: MemoryBroker): string {
  const dataPath = pathOf(other.nodeId)
  for (const file of other.files.allFiles()) {
    const copy = path.join(dataPath, path.relative(DATA_PATH, file))
    own.files.makeFolder(path.dirname(copy))
    own.files.replace(copy, other.files.readWhole(file)!, true)
  }
  return dataPath
}

/** Serves copies of another node's logs as partitions. */
export function addPartition(own: MemoryBroker, other: MemoryBroker): ShardTopics {
  copyFiles(own, other)
  return openShard(own, other.nodeId)
}

/** Opens the logs that were copied from this node. */
export function openShard(own: MemoryBroker, nodeId: number): ShardTopics {
  const dataPath = pathOf(nodeId)
  const folders = new TopicFolders(own.files, dataPath, false).open(assert.fail)
  const shard = new ShardTopics(own, {
    label: 'SHARD',
    dataPath,
    files: own.files,
    stored: folders.map(({ name }) => name),
    replicator: {
      ...replicator,
      // A partition releases its messages only once they are acknowledged.
      replicaOf: (name, epoch, events) => ({
        ...replicator.replicaOf(name, epoch, events),
        takeBatches: () => own.clock.soon(() => events.onAcked()),
      }),
    },
    leadership: {
      mayDeliver: true,
      takesDeadLetters: true,
      onStorageFailure: () => undefined,
      onDamage: () => undefined,
    },
    isPartitioned: () => false,
    catalogVersionOf: () => 0,
  })
  doAll(shard.open(folders))
  for (const part of shard.parts) {
    shard.join(part)
    part.gate.endOpening()
  }
  return shard
}

function pathOf(nodeId: number): string {
  return `${DATA_PATH}/shards/${nodeId}`
}
