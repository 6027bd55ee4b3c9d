import { detached } from '../../fields/recent-map.ts'
import { type Change, changedWords } from './changes.ts'

const MAX_VALUE_CHARS = 120
/** How much of a text is shown before its first difference. */
const CONTEXT_CHARS = 30

export const ABSENT = '(absent)'

/** What is needed to tell whether a difference is noise. */
export interface Evidence {
  /** Names the same place in each response to one request. */
  readonly key: string
  /** Whole, but with secrets concealed. */
  readonly recorded: string
  readonly replayed: string
  /**
   * When it is noise.
   *
   * - `words`: if the baseline has changed the same words.
   * - `shape`: if the baseline has the same value, apart from numbers.
   * - `exact`: if the baseline has the same value.
   * - `none`: never.
   */
  readonly tolerance: 'words' | 'shape' | 'exact' | 'none'
  /** Whether each change in it is reported separately. */
  readonly isText?: boolean
  /** The list around it that has the recorded elements in another order. */
  readonly reordered?: Pick<Difference, 'group' | 'place'> | undefined
}

export interface Difference {
  /** What similar differences have in common, such as `$.items[].price`. */
  readonly group: string
  /** Such as `$.items[2].price`. */
  readonly place: string
  readonly recorded: string
  readonly replayed: string
  /** Set if later requests decide whether it is a difference. Ask as late as possible. */
  readonly holds?: () => boolean
  /** Whether the baseline has it too, although it cannot be noise. */
  readonly isShared?: boolean
  /** Removed by {@link reported}. */
  readonly evidence?: Evidence
}

export function difference(
  place: string,
  recorded: string,
  replayed: string,
  group = place,
  evidence?: Partial<Evidence>,
): Difference {
  const tolerance = recorded === ABSENT ? 'shape' : replayed === ABSENT ? 'none' : 'words'
  return {
    group: cut(group),
    place: cut(place),
    ...excerpts(recorded, replayed),
    evidence: { key: place, recorded, replayed, tolerance, ...evidence },
  }
}

/** Returns it as a report shows it: a long text once for each change. @param given the changes that count */
export function reported(
  { evidence, ...one }: Difference,
  given?: readonly Change[],
): Difference[] {
  const { recorded, replayed, isText } = evidence!
  const isLong = Math.max(recorded.length, replayed.length) > MAX_VALUE_CHARS
  const changes = isLong ? (given ?? (isText === true ? changedWords(recorded, replayed) : [])) : []
  if (changes.length === 0) return [one]
  return changes.map(({ from, otherFrom }, i) => ({
    ...one,
    group: i === 0 ? one.group : `${one.group}, change ${i + 1}`,
    ...excerpts(recorded, replayed, from, otherFrom),
  }))
}

/** Long values are shown from shortly before their first difference after these offsets. */
function excerpts(
  recorded: string,
  replayed: string,
  at = 0,
  otherAt = 0,
): Pick<Difference, 'recorded' | 'replayed'> {
  let same = 0
  while (at + same < recorded.length && recorded[at + same] === replayed[otherAt + same]) same += 1
  return { recorded: shown(recorded, at + same), replayed: shown(replayed, otherAt + same) }
}

function shown(text: string, from: number): string {
  if (from <= MAX_VALUE_CHARS - CONTEXT_CHARS) return cut(text)
  return cut(`…${text.slice(from - CONTEXT_CHARS, from + MAX_VALUE_CHARS)}`)
}

function cut(text: string): string {
  return detached(text.length <= MAX_VALUE_CHARS ? text : `${text.slice(0, MAX_VALUE_CHARS)}…`)
}
