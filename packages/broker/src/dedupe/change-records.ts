// The format of the records by which a call changes a tracked job, other than a cancellation in all
// channels. See docs/dev/jobs.md#changes-are-records.
//
// Such a record is addressed like a cancellation record, so no channel delivers it, and no count,
// replay or backup takes it for a message. It has neither `##cancelled` nor an id, so it cannot be
// taken for a removal.
//
//   ##changed  the sequence number of the job's message; 0 if that is in another log
//   ##call     the key of the call's token, if it has one. A cancellation record may have it too.
//
// The body is one of the following. Words are separated by a space.
//
//   promoted <channel>/<epoch>/<due>...   see `EndedDelay`
//   cancelled except <channel>...         the channels for which the cancellation came too late
//   returned <message id> <letter id>     the record directly follows the returned message
//   dropped <message id> <letter id>
//   rerun                                 the record directly follows the new message
//   stopped                               the checkpoints have the change, and the record only its token
//   unchanged                             the call has found nothing to change, and the record has only its token

import { type ChannelName, HeaderFinder, withHeaders } from '@tsq/protocol'

import type { EndedDelay } from '../channel/operations/promotions.ts'
import { callHeaderOf, type CallKey } from './call-keys.ts'
import { CANCEL } from './directives.ts'

const CHANGED = new HeaderFinder('##changed')

export interface Promotion extends EndedDelay {
  readonly channel: ChannelName
}

export type Change =
  | { readonly kind: 'promoted'; readonly delays: readonly Promotion[] }
  | { readonly kind: 'cancelled'; readonly spared: readonly ChannelName[] }
  | { readonly kind: 'returned' | 'dropped'; readonly messageId: string; readonly letterId: string }
  | { readonly kind: 'rerun' | 'stopped' | 'unchanged' }

/** Builds a record in PUB_EXT format: length(uint16) JSON body. */
export function encodeChange(sequence: number, change: Change, call?: CallKey): Buffer {
  const headers = `{"##changed":"${sequence}"${callHeaderOf(call)}}`
  return withHeaders(Buffer.from(headers), Buffer.from([change.kind, ...wordsOf(change)].join(' ')))
}

function wordsOf(change: Change): readonly string[] {
  if (change.kind === 'promoted')
    return change.delays.map(({ channel, epoch, dueMs }) => `${channel}/${epoch}/${dueMs}`)
  if (change.kind === 'cancelled') return ['except', ...change.spared]
  return 'messageId' in change ? [change.messageId, change.letterId] : []
}

/**
 * Reads a record whose headers span `headers`…`body`. Returns undefined for a cancellation record,
 * and for a change of an unknown kind.
 */
export function readChange(
  source: Buffer,
  headers: number,
  body: number,
  end: number,
): { readonly sequence: number; readonly change: Change } | undefined {
  if (!isChangeRecord(source, headers, body)) return undefined
  const sequence = Number(source.toString('latin1', CHANGED.start, CHANGED.end))
  const [kind, ...words] = source.toString('latin1', body, end).split(' ')
  const change = changeOf(kind, words)
  return change && { sequence, change }
}

/** @param headers of a message that is addressed as a record. A published `##cancel` may have any other header. */
function isChangeRecord(source: Buffer, headers: number, body: number): boolean {
  return (
    headers < body && !CANCEL.find(source, headers, body) && CHANGED.find(source, headers, body)
  )
}

function changeOf(kind: string | undefined, words: readonly string[]): Change | undefined {
  if (kind === 'promoted') return { kind, delays: words.map(promotionOf) }
  if (kind === 'cancelled') return { kind, spared: words.slice(1) as ChannelName[] }
  if (kind === 'returned' || kind === 'dropped')
    return { kind, messageId: words[0] ?? '', letterId: words[1] ?? '' }
  return kind === 'rerun' || kind === 'stopped' || kind === 'unchanged' ? { kind } : undefined
}

function promotionOf(word: string): Promotion {
  const [channel, epoch, dueMs] = word.split('/')
  return { channel: channel as ChannelName, epoch: Number(epoch), dueMs: Number(dueMs) }
}
