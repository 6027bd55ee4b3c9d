import assert from 'node:assert/strict'

import type { SavedChannel } from '../../src/checkpoint/format/contents.ts'
import { Frame } from '../../src/checkpoint/format/frame.ts'
import { plainLength, readPlain } from '../../src/checkpoint/format/plain.ts'
import { readCheckpoint } from '../../src/checkpoint/format/reading.ts'

/**
 * Lists the sections and fields of a checkpoint file, each with whether it has any content. The names come from what the
 * readers return, so one that a format gains is listed too.
 */
export function checkpointSections(content: Buffer): [name: string, isUsed: boolean][] {
  const plainBytes = plainLength(content)
  const sections: [string, boolean][] = []
  const add = (prefix: string, fields: object): void => {
    for (const [name, value] of Object.entries(fields)) {
      sections.push([`${prefix}: ${name}`, Boolean(value?.count ?? value)])
    }
  }
  if (plainBytes > 0) add('format 1', fieldsOf(readPlain(content.subarray(0, plainBytes))))
  for (let rest = content.subarray(plainBytes); rest.length > 0;) {
    const frame = Frame.at(rest)
    assert.ok(frame, 'a frame is damaged')
    const { changed, ...others } = frame.sectionBytes
    if (frame.previous === undefined) add('whole frame', { ...frame.position, ...others })
    else add('frame of changes', { ...frame.position, ...others, changed })
    rest = rest.subarray(frame.bytes.length)
  }
  if (plainBytes < content.length) {
    const { hasDamagedChanges, ...saved } = readCheckpoint(content)!
    assert.ok(!hasDamagedChanges)
    add('format 2', fieldsOf(saved))
  }
  return sections
}

function fieldsOf({ forEach, ...fields }: SavedChannel): object {
  const messages = { deliveredOnce: false, retried: false, deferred: false, undelivered: false }
  forEach((_, dueMs, attempts, wasDelivered) => {
    messages.deliveredOnce ||= dueMs === 0 && attempts === 1 && wasDelivered
    messages.retried ||= attempts > 1
    messages.deferred ||= dueMs > 0
    messages.undelivered ||= !wasDelivered
  })
  return { ...fields, ...messages }
}
