// The rules for ending the streams that the nodes of 0.9.0 have left.

import type { Mutant } from './mutant.ts'

const FOLDER = 'cluster/dist/src/migrations/node-streams'
const STREAMS = `${FOLDER}/node-streams.js`

function mutantsCaughtBy(caughtBy: string) {
  return (name: string, file: string, text: string, replacement: string): Mutant => {
    return { name: `node streams: ${name}`, file, text, replacement, caughtBy }
  }
}

const moved = mutantsCaughtBy('packages/nsqd/test/migrations/node-streams.full.test.ts')
const own = mutantsCaughtBy('packages/cluster/test/replication/replication.full.test.ts')
const restored = mutantsCaughtBy('packages/broker/test/mounts/restored-topics.test.ts')

export const NODE_STREAM_MUTANTS: readonly Mutant[] = [
  moved(
    'claims a stream while a node of 0.9.0 runs',
    STREAMS,
    'isUpgraded && !broker.isDraining',
    '!broker.isDraining',
  ),
  moved('claims the stream of a stopped node at once', STREAMS, 'waitMs > 0', 'false'),
  moved('claims a stream that does not fit', STREAMS, 'view.bytes <= free', 'true'),
  moved(
    'deletes a stream without a trace',
    `${FOLDER}/restored-stream.js`,
    '[...this.#owner.settled, streamName]',
    '[]',
  ),
  moved(
    'deletes a stream that has lost records',
    `${FOLDER}/restored-stream.js`,
    'this.#term.isPreserved = true;',
    ';',
  ),
  moved('deletes the only copy of a lost stream', STREAMS, 'owner === undefined', 'true'),
  own('stops polling before its lost stream has ended', STREAMS, '!own.term', 'true'),
  own(
    'keeps its epochs after a failed attempt to open the topics',
    `${FOLDER}/own-stream.js`,
    'this.#mustRenew ||= renews',
    'this.#mustRenew = renews',
  ),
  own(
    'trusts the position in .home',
    `${FOLDER}/leaving.js`,
    'position?.stream === streamName',
    'false',
  ),
  restored(
    'settles a stream with a log that is not open',
    'broker/dist/src/mounts/restored-topics.js',
    'this.openParts.size < this.folders.size',
    'false',
  ),
]
