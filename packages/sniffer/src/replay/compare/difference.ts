import { detached } from '../../fields/recent-map.ts'

const MAX_VALUE_CHARS = 120
/** How much of a text is shown before its first difference. */
const CONTEXT_CHARS = 30

export const ABSENT = '(absent)'

export interface Difference {
  /** What similar differences have in common, such as `$.items[].price`. */
  readonly group: string
  /** Such as `$.items[2].price`. */
  readonly place: string
  readonly recorded: string
  readonly replayed: string
  /** Set if later requests decide whether it is a difference. Ask as late as possible. */
  readonly holds?: () => boolean
}

/** Long values are shown from shortly before where they differ. */
export function difference(
  place: string,
  recorded: string,
  replayed: string,
  group = place,
): Difference {
  let same = 0
  while (same < recorded.length && recorded[same] === replayed[same]) same += 1
  const from = same > MAX_VALUE_CHARS - CONTEXT_CHARS ? same - CONTEXT_CHARS : 0
  const shown = (text: string): string => cut(from === 0 ? text : `…${text.slice(from)}`)
  return {
    group: cut(group),
    place: cut(place),
    recorded: shown(recorded),
    replayed: shown(replayed),
  }
}

function cut(text: string): string {
  return detached(text.length <= MAX_VALUE_CHARS ? text : `${text.slice(0, MAX_VALUE_CHARS)}…`)
}
