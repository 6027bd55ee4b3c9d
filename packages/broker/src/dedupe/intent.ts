// What a publish to a topic with `track_ids` asks for, in a form that other partitions can act on.
// See docs/dev/partitions.md#ids-across-keys.

import { headerEntries, HeaderFinder, HEADERS_LENGTH_BYTES, withHeaders } from '@tsq/protocol'

import { isWithinHeaderLimits } from '../base/repeats.ts'
import { ValueFinder } from '../json/value-finder.ts'
import { AFTER, CANCEL, directiveIn, EXPECTS, isSet, REPLACE } from './directives.ts'

const MOVED_FROM_NAME = '##moved_from'
/** The ids of the messages that one has superseded in other partitions, separated by commas. */
export const MOVED_FROM = new HeaderFinder(MOVED_FROM_NAME)

type Header = readonly [name: string, json: string]

/** The strings have one character for each byte. */
export interface Intent {
  /** In canonical form. */
  readonly id: string
  readonly action: 'add' | 'replace' | 'cancel'
  readonly token: string | undefined
  /** False for an update without `##after`, which applies only to a message that has not started. */
  readonly waitsForRun: boolean
  /** `##expects` */
  readonly expected: string | undefined
}

export class IntentReader {
  readonly #id: ValueFinder
  readonly #mayReadBody: boolean

  constructor(dedupeBy: string) {
    this.#id = new ValueFinder(dedupeBy, '##id')
    this.#mayReadBody = dedupeBy !== 'id'
  }

  /** Whether a message is a replacement or a cancellation. Hot: it allocates nothing. */
  supersedes(source: Buffer, headers: number, body: number): boolean {
    if (headers === body) return false
    return REPLACE.find(source, headers, body) || CANCEL.find(source, headers, body)
  }

  /** Undefined for a message without an id. Its headers end where its body begins. */
  read(source: Buffer, headers: number, body: number, end: number): Intent | undefined {
    if (!this.#id.find(source, headers, body, end)) return undefined
    const { value } = this.#id
    const textOf = (found: HeaderFinder): string =>
      source.toString('latin1', found.start, found.end)
    const directive = directiveIn(source, headers, body)
    const replaces = directive === REPLACE
    const otherAction = directive === CANCEL ? 'cancel' : 'add'
    const expected = replaces && EXPECTS.find(source, headers, body) ? textOf(EXPECTS) : undefined
    return {
      id: Buffer.from(value.bytes.subarray(value.start, value.end)).toString('latin1'),
      action: replaces ? 'replace' : otherAction,
      token: directive && textOf(directive),
      waitsForRun: replaces && (expected === undefined || isSet(AFTER, source, headers, body)),
      expected,
    }
  }

  /**
   * The cancellation that takes a publish id from its holder in another partition.
   *
   * @param successor the message that has the id now: length(uint16) JSON body.
   * @param holder a message id.
   * @param token that of the successor. A running holder keeps its id, and may be superseded again.
   */
  removalFor(successor: Buffer, holder: string, token = ''): Buffer {
    const { headers, body } = split(successor)
    const id = headers.filter(([name]) => name === '##id')
    const added: Header[] = [
      ['##cancel', `"${holder} ${Buffer.from(token, 'latin1').toString()}"`],
      ['##moved', '"true"'],
    ]
    return join([...id, ...added], this.#mayReadBody ? body : Buffer.from('-'))
  }
}

/**
 * Returns a copy of a message with {@link MOVED_FROM}. Like `##supersedes`, that is left out if it
 * would exceed the limits on headers.
 */
export function withMovedFrom(message: Buffer, holders: readonly string[]): Buffer {
  const { headers, body } = split(message)
  const kept = headers.filter(([name]) => name !== MOVED_FROM_NAME)
  const moved = join([...kept, [MOVED_FROM_NAME, `"${holders.join()}"`]], body)
  return isWithinHeaderLimits(moved) ? moved : join(kept, body)
}

function split(message: Buffer): { headers: Header[]; body: Buffer } {
  const body = HEADERS_LENGTH_BYTES + message.readUInt16BE(0)
  return {
    headers: headerEntries(message, HEADERS_LENGTH_BYTES, body),
    body: message.subarray(body),
  }
}

function join(headers: readonly Header[], body: Buffer): Buffer {
  const texts = headers.map(([name, value]) => `"${name}":${value}`)
  return withHeaders(Buffer.from(`{${texts.join()}}`), body)
}
