import type { Mutant } from './mutant.ts'

const DISK = 'broker/dist/src/log/disk'
const OFFLINE = 'nsqd/dist/src/offline'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `synced publishes: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const padding = caughtBy('broker/test/log/disk/padding.full')
const blocking = caughtBy('broker/test/log/disk/blocking-syncs.full')
const deleted = caughtBy('broker/test/log/disk/deleted-during-sync')
const offline = caughtBy('nsqd/test/offline/padded-segments')

/** One for each rule of padding and of blocking syncs. */
export const PADDING_MUTANTS: readonly Mutant[] = [
  padding(
    'appends after the padding',
    `${DISK}/segments.js`,
    'isPadded ? segment.bytes : AT_END',
    'AT_END',
  ),
  padding(
    'writes every part of a long write to one place',
    `${DISK}/write-batches.js`,
    'at += bytes;',
    ';',
  ),
  padding('pads for concurrent writes', `${DISK}/padder.js`, 'isAlone && ', ''),
  padding('pads for occasional writes', `${DISK}/padder.js`, 'isQuick && ', ''),
  padding('pads for large writes', `${DISK}/padder.js`, 'bytes <= MAX_WRITE_BYTES', 'true'),
  padding('leaves padding in an idle log', `${DISK}/padder.js`, 'this.#segments.trim();', ';'),
  padding('removes padding in a short pause', `${DISK}/padder.js`, '>= IDLE_MS', '> MAX_PAUSE_MS'),
  padding(
    'pads beyond the size of a segment',
    `${DISK}/segments.js`,
    'Math.min(bytes, this.#maxBytes - from)',
    'bytes',
  ),
  padding(
    'truncates a file during its sync',
    `${DISK}/segments.js`,
    'this.#trimAfterSync = untrimmed;',
    ';',
  ),
  padding(
    'keeps padding on a full disk',
    `${DISK}/segments.js`,
    'this.#trim(segment);\n            return false;',
    'return false;',
  ),
  padding(
    'takes any torn tail for padding',
    `${DISK}/recovery.js`,
    'files.size(descriptor)) <= offset',
    'files.size(descriptor)) >= 0',
  ),
  padding(
    'takes lost batches of a sealed segment for padding',
    `${DISK}/recovery.js`,
    'isPadded ? segment.bytes : fileBytes',
    'fileBytes',
  ),
  deleted('goes on syncing a deleted topic', `${DISK}/log-writer.js`, 'this.syncs.close();', ';'),
  deleted(
    'writes a new segment through an open file of an earlier one',
    'broker/dist/src/log/topic-files.js',
    'shared.openFiles.through(this)',
    'shared.openFiles',
  ),
  offline(
    'a check reports padding',
    `${OFFLINE}/check/segment-check.js`,
    'fromByte < paddingStart',
    'true',
  ),
  offline(
    'a backup copies what is written into the padding later',
    `${OFFLINE}/backup/snapshot.js`,
    'Math.min(found, bytes)',
    'bytes',
  ),
  blocking(
    'blocks before the name of a segment is synced',
    'broker/dist/src/log/sync/sync-cycle.js',
    ' && segments.isActiveEnough(from)',
    '',
  ),
  blocking(
    'ignores the failure of a blocking sync',
    `${DISK}/segments.js`,
    'return error;',
    'return null;',
  ),
  blocking('blocks on a slow disk', `${DISK}/blocking-syncs.js`, 'this.#meanMs < FAST_MS', 'true'),
  blocking(
    'blocks again soon after a stall',
    `${DISK}/blocking-syncs.js`,
    'ms > STALL_MS',
    'false',
  ),
  blocking(
    'blocks while other clients are active',
    `${DISK}/blocking-syncs.js`,
    ' && this.#turn.isAlone',
    '',
  ),
  blocking(
    'blocks while another sync is in progress',
    `${DISK}/blocking-syncs.js`,
    ' && this.#running === 1',
    '',
  ),
]
