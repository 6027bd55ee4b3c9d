// A dead job is an earlier version once a later job has used its id. Returning it would put old data
// after new, or undo a cancellation. See docs/dev/jobs.md#returning-many-dead-jobs.

import { extensionBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { isSet, REPLACE, REUSE } from '../dedupe/directives.ts'
import type { KeptIndex } from '../kept/kept-index.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import type { KeptPlace } from '../peek/kept.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'

/** Judges the dead letters of one return. */
export class EarlierVersions {
  readonly #indexes = new Map<TopicPart, KeptIndex | undefined>();

  /** Completes the indexes, and with them the marks of reused ids. @throws if a read fails. */
  static *of(topic: Topic, dead: Topic): Steps<EarlierVersions> {
    const versions = new EarlierVersions()
    const { dedupeBy } = topic.settings.forTopic()
    for (const part of dead.parts) versions.#indexes.set(part, yield* part.kept!.index(dedupeBy))
    return versions
  }

  has({ part, sequence }: KeptPlace, frame: FoundFrame): boolean {
    const index = this.#indexes.get(part)
    if (index === undefined || isSeparateWork(frame)) return false
    if (part.kept!.isOutdated(sequence)) return true
    // A crash may have lost the mark.
    if (!index.publishId.findInFrame(frame.bytes, frame.start, frame.hasHeaders)) return false
    const { bytes, start, end } = index.publishId.value
    return index.byPublishId.find(bytes, start, end) > sequence
  }
}

/** Whether the job's id only kept it from overlapping with others, as that of a schedule's run does. */
function isSeparateWork({ bytes, start, hasHeaders }: FoundFrame): boolean {
  if (!hasHeaders) return false
  const at = start + MESSAGE_BODY_OFFSET
  const body = at + extensionBytesAt(bytes, at)
  return isSet(REUSE, bytes, at + HEADERS_AT, body) && !REPLACE.findInFrame(bytes, start)
}
