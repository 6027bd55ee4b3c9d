// The follow history from a source feed to a target feed. It determines which of the target's activities the source shows:
//
//   edge  => event { " " event }                        oldest first
//   event => stamp "+" from     followed; existing activities are copied from this id on
//          | stamp "-"          unfollowed
//          | stamp "~"          unfollowed with `keep_history`
//
// Events may arrive in any order. The same events always give the same text, unless there are more than `MAX_EVENTS`.

const STAMP_CHARS = 36
/** Events accumulate only through repeated follows and `keep_history`: a plain unfollow drops all earlier ones. */
const MAX_EVENTS = 16

/** Sorts after every id, so nothing is copied. */
export const NOTHING = '~'
/** Sorts before every id, so everything is copied. */
export const EVERYTHING = ''

/** @param from the oldest activity that is copied, {@link NOTHING} or {@link EVERYTHING} */
export function followed(edge: string, at: string, from: string): string {
  return withEvent(edge, `${at}+${from}`)
}

export function unfollowed(edge: string, at: string, keep: boolean): string {
  return withEvent(edge, `${at}${keep ? '~' : '-'}`)
}

/** Whether the event with this stamp is already recorded, or is superseded by a plain unfollow. */
export function hasEvent(edge: string, at: string): boolean {
  const events = eventsOf(edge)
  const isOld = events.length > 0 && at < events[0]! && isEnd(events[0]!)
  return isOld || events.some((event) => event.startsWith(at))
}

export function isFollowing(edge: string): boolean {
  const last = edge.lastIndexOf(' ') + 1
  return edge[last + STAMP_CHARS] === '+'
}

/** The stamp of the last follow or unfollow. */
export function followedAt(edge: string): string {
  return eventsOf(edge).at(-1)?.slice(0, STAMP_CHARS) ?? ''
}

/** Whether the edge is absent or a plain unfollow, so that the source shows nothing of the target. */
export function isUnfollowed(edge: string): boolean {
  return edge === '' || (edge.length === STAMP_CHARS + 1 && isEnd(edge))
}

/** Whether the source shows the target's activity that was added at `addedAt`. */
export function isVisible(edge: string, id: string, addedAt: string): boolean {
  // Most feeds were followed once, before the activity was added.
  if (!edge.includes(' ') && edge[STAMP_CHARS] === '+' && addedAt > edge) return true
  let isFollowed = false
  let isShown = false
  let wasAdded = false
  for (const event of eventsOf(edge)) {
    if (!wasAdded && addedAt < event) {
      wasAdded = true
      isShown = isFollowed
    }
    isFollowed = event[STAMP_CHARS] === '+'
    if (isEnd(event)) isShown = false
    else if (isFollowed && wasAdded && id >= event.slice(STAMP_CHARS + 1)) isShown = true
  }
  return wasAdded ? isShown : isFollowed
}

function eventsOf(edge: string): string[] {
  return edge === '' ? [] : edge.split(' ')
}

function isEnd(event: string): boolean {
  return event[STAMP_CHARS] === '-'
}

function withEvent(edge: string, event: string): string {
  if (hasEvent(edge, event.slice(0, STAMP_CHARS))) return edge
  const events = [...eventsOf(edge), event].toSorted()
  const lastEnd = events.findLastIndex(isEnd)
  const kept = events.slice(Math.max(lastEnd, 0))
  if (kept.length > MAX_EVENTS) {
    // Always keep the last event, because an earlier unfollow may still arrive.
    const repeated = kept.slice(0, -1).findIndex((one, at) => repeats(one, kept[at - 1] ?? ''))
    kept.splice(Math.max(repeated, 0), 1)
  }
  return kept.join(' ')
}

/** Whether an event is of the previous one's kind and copies no more. Applications may follow again at each login. */
function repeats(event: string, before: string): boolean {
  const [current, previous] = [event.slice(STAMP_CHARS), before.slice(STAMP_CHARS)]
  return current[0] === previous[0] && current >= previous
}
