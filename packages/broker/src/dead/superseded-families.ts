// A dead parent or child is superseded once its job was cancelled, or a later job has taken the parent's
// id. It could then overwrite that job's work. See docs/dev/children.md#returning-dead-jobs.

import {
  CHILD_HEADER,
  CHILDREN_HEADER,
  HeaderFinder,
  messageIdAfter,
  PARENT_HEADER,
  parseFamilyLink,
} from '@tsq/protocol'

import { doAll, type Steps } from '../base/steps.ts'
import { type FoundFrame, headerTextOf } from '../log/reading/found-frame.ts'
import { findOne } from '../log/reading/log-reader.ts'
import { deadIdOf, idFormsOf } from '../peek/filter.ts'
import { findKept, hasLostChildren, type KeptPlace } from '../peek/kept.ts'
import type { Topic } from '../topic/topic.ts'

const CHILD = new HeaderFinder(CHILD_HEADER, { isRare: true })
const CHILDREN = new HeaderFinder(CHILDREN_HEADER, { isRare: true })
const ID = new HeaderFinder('##id')
const PARENT = new HeaderFinder(PARENT_HEADER, { isRare: true })

/** Judges the dead letters of one return. Where nsqd knows no later job, a letter is not superseded. */
export class SupersededFamilies {
  /** By the first message id of a child's parent. */
  readonly #known = new Map<string, boolean>()
  readonly #topic: Topic
  readonly #dead: Topic
  readonly #records: Topic | undefined

  /** @param records undefined if no job has ended yet. */
  constructor(topic: Topic, dead: Topic, records: Topic | undefined) {
    this.#topic = topic
    this.#dead = dead
    this.#records = records
  }

  /** Builds the indexes, so that {@link has} needs no pause. @throws if a read fails. */
  *prepare(): Steps<void> {
    const { dedupeBy } = this.#topic.settings.forTopic()
    for (const { kept } of [...this.#dead.parts, ...(this.#records?.parts ?? [])])
      if (kept !== undefined) yield* kept.index(dedupeBy)
  }

  /** @throws if a read fails. */
  has({ part, sequence }: KeptPlace, frame: FoundFrame): boolean {
    if (headerTextOf(frame, CHILDREN) !== undefined) return part.kept?.isOutdated(sequence) === true
    const parent = parentOf(frame)
    if (parent === undefined) return false
    const publishId = unescaped(headerTextOf(frame, PARENT) ?? parent)
    return this.#known.getOrInsertComputed(parent, () => this.#isSuperseded(parent, publishId))
  }

  #isSuperseded(parent: string, publishId: string): boolean {
    const latest =
      this.#findPending(publishId) ?? doAll(findKept(this.#topic, this.#dead, { publishId }))?.frame
    if (latest !== undefined) return firstIdOf(latest) !== parent
    if (this.#records === undefined) return false
    const record =
      doAll(findKept(this.#topic, this.#records, { publishId })) ??
      doAll(findKept(this.#topic, this.#records, { messageId: parent }))
    return record !== undefined && (firstIdOf(record.frame) !== parent || hasLostChildren(record))
  }

  #findPending(publishId: string): FoundFrame | undefined {
    for (const { intake, log } of this.#topic.parts) {
      for (const form of idFormsOf(publishId)) {
        const sequence = intake.tracked?.pending.find(form, 0, form.length) ?? 0
        const found = sequence > 0 ? findOne(log, sequence) : undefined
        if (found?.kind === 'frame') return found
      }
    }
    return undefined
  }
}

/**
 * The first message id of a dead child's parent. Undefined for any other dead letter, including a copy
 * of a child, which did not lie where its header says.
 */
function parentOf(frame: FoundFrame): string | undefined {
  const link = parseFamilyLink(headerTextOf(frame, CHILD))
  if (link === undefined) return undefined
  // A retry has the child's first message id as its publish id.
  const own = headerTextOf(frame, ID) ?? deadIdOf(frame.bytes, frame.start, frame.hasHeaders) ?? ''
  // Ids have a fixed length, so their texts sort as their sequence numbers do.
  return own >= messageIdAfter(link.id, -link.count) && own < link.id ? link.id : undefined
}

/** The id of a parent's first message, which its children name. Undefined for any other job. */
function firstIdOf(frame: FoundFrame): string | undefined {
  const link = parseFamilyLink(headerTextOf(frame, CHILDREN))
  return link && messageIdAfter(link.id, link.count)
}

/** Any publisher may have set the header, so it need not be a string. */
function unescaped(text: string): string {
  try {
    return JSON.parse(`"${text}"`) as string
  } catch {
    return text
  }
}
