import type { Logger } from '@tsq/daemon'

import type { NsqdOptions } from '../../options/options.ts'
import type { OwnedDataPath } from '../owned-data-path.ts'
import { importLocked, needsImport } from './import-data-path.ts'
import { describeReplaced, describeUnimported } from './leftovers.ts'
import { LOSS_SUFFIX } from './nsq/missing-files.ts'
import { listSome } from './nsq/queue-files.ts'
import { importState, MARKER_FILE } from './records.ts'

const LOG_INTERVAL_MS = 5_000
const RECHECK_INTERVAL_MS = 2_000

/** Imports the files that NSQ's nsqd left on the data path, before topics are opened. */
export async function importAtStart(
  lock: OwnedDataPath,
  options: NsqdOptions,
  logger: Logger,
): Promise<void> {
  try {
    if (needsImport(lock.path)) await importAndLog(lock, options, logger)
  } finally {
    for (const text of describeReplaced(lock.path)) {
      const lasts = untilResolved(() => describeReplaced(lock.path).includes(text))
      logger.warn(`IMPORT: ${text}`, { lasts })
    }
  }
  const problems = describeUnimported(lock.path)
  // A partial repair changes the texts, so they all last until nothing is left.
  const lasts = untilResolved(() => describeUnimported(lock.path).length > 0)
  for (const text of problems) logger.error(`IMPORT: ${text}`, { lasts })
  if (problems.length === 0 && importState(lock.path) === 'changed') {
    logger.warn(
      "IMPORT: NSQ's files have changed since they were imported, but hold no new messages; the changes are ignored",
    )
  }
}

/** Tells status whether a problem remains, without reading files for every request. */
function untilResolved(check: () => boolean): () => boolean {
  let remains = true
  let checkedAtMs = performance.now()
  return () => {
    if (!remains || performance.now() - checkedAtMs < RECHECK_INTERVAL_MS) return remains
    try {
      remains = check()
    } catch {
      // A failed check does not show that the problem is gone.
    }
    checkedAtMs = performance.now()
    return remains
  }
}

async function importAndLog(
  lock: OwnedDataPath,
  { nodeId, maxBytesPerFile }: NsqdOptions,
  logger: Logger,
): Promise<void> {
  logger.info('IMPORT: importing topics and queues from NSQ; its files are not modified')
  let loggedAtMs = performance.now()
  const report = await importLocked(lock, { nodeId, maxBytesPerFile }, (progress) => {
    if (performance.now() - loggedAtMs < LOG_INTERVAL_MS) return
    loggedAtMs = performance.now()
    const { topic, doneBytes, totalBytes } = progress
    logger.info(`IMPORT: ${Math.floor((doneBytes / totalBytes) * 100)} %, at topic ${topic}`)
  })
  for (const { name, messages, channels, unread } of report.topics) {
    const depths = channels.map((channel) => `${channel.name} ${channel.pending}`).join(', ')
    logger.info(`IMPORT: TOPIC(${name}): ${messages} messages; channels: ${depths || 'none'}`)
    for (const { file, fromByte, toByte } of unread) {
      logger.error(`IMPORT: bytes ${fromByte}-${toByte} of ${file} hold no readable message`)
    }
  }
  for (const text of [...report.replaced, ...report.leftOut]) {
    if (text.endsWith(LOSS_SUFFIX)) logger.error(`IMPORT: ${text}`)
    else logger.warn(`IMPORT: ${text}`)
  }
  if (report.leftAlone.length > 0) {
    logger.warn(
      `IMPORT: left alone, since NSQ would not deliver them either: ${listSome(report.leftAlone)}; see --recover in "tsq import --help"`,
    )
  }
  logger.info(`IMPORT: done; recorded in ${MARKER_FILE}`)
}
