// Hot for topics with `track_ids`. The headers by which a message acts on an earlier one with its id.

import { type ChannelName, HeaderFinder, SKIP_HEADER, withHeaders } from '@tsq/protocol'

import { singleChannelMarkerOf } from '../log/single-channel.ts'
import { callHeaderOf, type CallKey } from './call-keys.ts'

export const ONCE = new HeaderFinder('##once')
export const REPLACE = new HeaderFinder('##replace', { isRare: true })
export const CANCEL = new HeaderFinder('##cancel', { isRare: true })
/** A message with several of these has the first. */
const DIRECTIVES = [CANCEL, REPLACE, ONCE]
const CANCELLED = new HeaderFinder('##cancelled')
/** The message is a duplicate only of a pending one, whatever `dedupe_for` says. */
export const REUSE = new HeaderFinder('##reuse')
/** The message is a duplicate of the one with its id, even if their contents differ. */
export const SKIP = new HeaderFinder(SKIP_HEADER)
/** An update, or a replacement that its key would hold, is deferred until a run ends as all others are. */
export const AFTER = new HeaderFinder('##after')
/** The id of the only message that a replacement may supersede. It needs `Intake.replace`. */
export const EXPECTS = new HeaderFinder('##expects')
/** A cancellation that stands for a job that was never published, so that it gets a record. */
export const UNSENT = new HeaderFinder('##unsent')
/** A cancellation of a message whose replacement has another key. */
export const MOVED = new HeaderFinder('##moved')
const TRUE = Buffer.from('true')
/**
 * Begins the body of a record that spares channels, whose names follow with a space between them.
 */
const SPARING = 'cancelled except '
export const NO_CHANNELS: readonly ChannelName[] = []

/**
 * A cancellation, and the record of any other change, is stored as a message for a channel that cannot
 * exist, so that every channel skips it. The channel's name is part of the format on disk.
 */
export const CANCELLATION_MARKER = singleChannelMarkerOf('#tombstone/1')

/** The header that a message has. It holds the position of its token until the next call. */
export function directiveIn(
  source: Buffer,
  headers: number,
  body: number,
): HeaderFinder | undefined {
  return headers === body ? undefined : HeaderFinder.firstOf(DIRECTIVES, source, headers, body)
}

/** Whether a message has this header with the value `true`, as a string or a boolean. */
export function isSet(flag: HeaderFinder, source: Buffer, headers: number, body: number): boolean {
  if (headers === body || !flag.find(source, headers, body)) return false
  return TRUE.compare(source, flag.start, flag.end) === 0
}

/**
 * What a record says of the message that it names. With `freed`, only its id is given up, and a replay
 * includes it. The kind is stored as the record's body.
 */
export type RecordKind = 'cancelled' | 'freed'

/**
 * For a cancellation by message id, which does not know the publisher's id.
 *
 * @param isMoved whether the message has a replacement under another key.
 * @param spared the channels that keep the message, because it was running there.
 */
export function encodeCancellation(
  sequence: number,
  kind: RecordKind,
  isMoved = false,
  spared = NO_CHANNELS,
  call?: CallKey,
): Buffer {
  const moved = isMoved ? ',"##moved":"true"' : ''
  const body = spared.length === 0 ? kind : SPARING + spared.join(' ')
  const headers = `{"##cancelled":"${sequence}"${moved}${callHeaderOf(call)}}`
  return withHeaders(Buffer.from(headers), Buffer.from(body))
}

/** The channels that a record leaves its message in. */
export function sparedBy(source: Buffer, body: number, end: number): readonly ChannelName[] {
  const text = source.toString('latin1', body, end)
  if (!text.startsWith(SPARING)) return NO_CHANNELS
  return text.slice(SPARING.length).split(' ') as ChannelName[]
}

/** Undefined for a record that spares channels, and for one whose body names no kind, which may be of either. */
export function recordKindOf(source: Buffer, body: number, end: number): RecordKind | undefined {
  const kind = source.toString('latin1', body, end)
  return kind === 'cancelled' || kind === 'freed' ? kind : undefined
}

/** The sequence number that a cancellation names, or 0 if it names a publisher's id instead. */
export function cancelledBy(source: Buffer, headers: number, body: number): number {
  if (headers === body || CANCEL.find(source, headers, body)) return 0
  if (!CANCELLED.find(source, headers, body)) return 0
  return Number(source.toString('latin1', CANCELLED.start, CANCELLED.end))
}
