// How nsqd refuses a message whose id belongs to a message with other content.
// See docs/reference/protocol-extensions.md#taken-ids.
//
// refusal => "E_ID_TAKEN" SP command SP "[" range *("," range) "]" SP advice
// range   => index | index "-" index

export const ID_TAKEN = 'ID_TAKEN'
/** With the value `true`, a message whose id is taken is a duplicate, whatever its content. */
export const SKIP_HEADER = '##skip_if_taken'

const RANGES = /^E_ID_TAKEN \S+ \[([\d,-]+)\]/

/** Writes ascending indexes as ranges, such as `0,3-5`. */
export function formatIndexes(indexes: readonly number[]): string {
  const ranges: string[] = []
  for (let first = 0, last = 0; first < indexes.length; first = ++last) {
    while (indexes[last + 1] === indexes[last]! + 1) last += 1
    ranges.push(first === last ? `${indexes[first]}` : `${indexes[first]}-${indexes[last]}`)
  }
  return ranges.join(',')
}

/**
 * The text of the error frame for the messages of a command that have these indexes.
 *
 * @param isFatal whether the client has not asked for `E_ID_TAKEN`. It gets a code that it knows as final.
 */
export function takenIdsText(
  command: string,
  indexes: readonly number[],
  isFatal: boolean,
): string {
  const start = isFatal ? `E_BAD_MESSAGE ${command} ${ID_TAKEN}` : `E_${ID_TAKEN} ${command}`
  const others = command === 'MPUB_EXT' ? ', and the other messages were published' : ''
  const advice = `give the message another ##id, or add the header ${SKIP_HEADER} to skip it, ##replace to replace the pending message, or ##reuse if the id is free once its message has ended`
  return `${start} [${formatIndexes(indexes)}] the id is taken by a message with other content${others}; ${advice}`
}

/** The indexes that an `E_ID_TAKEN` names, for a command of `count` messages. Undefined if it names others. */
export function parseTakenIds(text: string, count: number): number[] | undefined {
  const indexes: number[] = []
  for (const range of RANGES.exec(text)?.[1]?.split(',') ?? ['']) {
    const [first = NaN, last = first] = range.split('-').map((one) => Number.parseInt(one, 10))
    if (!(first > (indexes.at(-1) ?? -1) && first <= last && last < count)) return undefined
    for (let index = first; index <= last; index++) indexes.push(index)
  }
  return indexes
}
