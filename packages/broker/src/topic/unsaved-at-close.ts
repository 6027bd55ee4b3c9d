// Reports what a shutdown could not write.

import type { Logger } from '../base/logger.ts'
import type { TopicPart } from './part.ts'

/** @param failure the disk's. It counts against every topic, also if its cause is one topic's folder. */
export function logUnsaved(
  unsaved: readonly TopicPart[],
  failure: Error | undefined,
  logger: Logger,
): void {
  if (failure !== undefined && unsaved.length > 0) {
    logger.error(
      `DISK: failing at shutdown, so the latest changes of some topics may be lost - ${failure.message}`,
    )
  }
  for (const part of unsaved) {
    if (failure !== undefined && part.saver.unsaved.size === 0) continue
    const [cause = part.log.failure] = part.saver.unsaved.values()
    const reason = cause === undefined ? '' : ` - ${cause.message}`
    part.logger.error(`not saved at shutdown, so its latest changes may be lost${reason}`)
  }
}

/**
 * Names the new channels and settings of a closed part that the next start will not find. An old
 * checkpoint is not among them, since it only repeats messages.
 */
export function lostChangesOf({ name, channels, saver }: TopicPart): string[] {
  const lost = [...channels.keys()].filter((channel) => saver.creationError(channel) !== undefined)
  return [
    ...lost.map((channel) => `the channel ${name}/${channel}`),
    ...(saver.settingsError === undefined ? [] : [`the latest settings of ${name}`]),
  ]
}
