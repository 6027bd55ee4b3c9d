// Helpers for serving a failed node's topics on another broker.

import path from 'node:path'

import { RestoredTopics } from '../../src/mounts/restored-topics.ts'
import { DATA_PATH } from './manual-broker.ts'
import { MemoryBroker } from './memory-broker.ts'

/** Creates a node to adopt from. The other brokers in the tests have node id 7. */
export function otherNode(nodeId = 8): MemoryBroker {
  return new MemoryBroker({ nodeId })
}

/** Copies the files of a node as they are now, as after a kill, and serves its topics. */
export function adopt(own: MemoryBroker, dead: MemoryBroker): RestoredTopics {
  for (const file of dead.files.allFiles()) {
    const copy = path.join(adoptedPath(dead.nodeId), path.relative(DATA_PATH, file))
    own.files.makeFolder(path.dirname(copy))
    own.files.replace(copy, dead.files.readWhole(file)!, true)
  }
  return adoptAgain(own, dead.nodeId)
}

/** Reopens the files of an earlier adoption. */
export function adoptAgain(own: MemoryBroker, nodeId = 8): RestoredTopics {
  return new RestoredTopics(own, { dataPath: adoptedPath(nodeId), nodeId })
}

function adoptedPath(nodeId: number): string {
  return `${DATA_PATH}/adopted/${nodeId}`
}
