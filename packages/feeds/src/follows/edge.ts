// What a feed had to do with another one, as text. From it follows which activities of the target the source shows:
//
//   edge  => event { " " event }                        oldest first
//   event => stamp "+" from     followed; activities that were there are copied from this id on
//          | stamp "-"          unfollowed
//          | stamp "~"          unfollowed, and what came stays
//
// Events may arrive in any order: the same ones always make the same text, unless there are more than are kept.

const STAMP_CHARS = 36
/** Events kept. Only an unfollow that keeps what came, and a second follow, leave the earlier ones in force. */
const MAX_EVENTS = 16

/** Behind every id: nothing is copied. */
export const NOTHING = '~'
/** Before every id: all is copied. */
export const EVERYTHING = ''

/** @param from the oldest activity that is copied, {@link NOTHING} or {@link EVERYTHING} */
export function followed(edge: string, at: string, from: string): string {
  return withEvent(edge, `${at}+${from}`)
}

export function unfollowed(edge: string, at: string, keep: boolean): string {
  return withEvent(edge, `${at}${keep ? '~' : '-'}`)
}

/** Whether this follow or unfollow is in it, or too old to matter. */
export function knows(edge: string, at: string): boolean {
  const events = eventsOf(edge)
  const isOld = events.length > 0 && at < events[0]! && isEnd(events[0]!)
  return isOld || events.some((event) => event.startsWith(at))
}

export function isFollowing(edge: string): boolean {
  const last = edge.lastIndexOf(' ') + 1
  return edge[last + STAMP_CHARS] === '+'
}

/** When the last follow or unfollow was. */
export function followedAt(edge: string): string {
  return eventsOf(edge).at(-1)?.slice(0, STAMP_CHARS) ?? ''
}

/** Whether the source shows nothing of the target, and never will by this edge. */
export function isOver(edge: string): boolean {
  return edge === '' || (edge.length === STAMP_CHARS + 1 && isEnd(edge))
}

/** Whether the source shows the target's activity that was added at `addedAt`. */
export function shows(edge: string, id: string, addedAt: string): boolean {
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
  if (knows(edge, event.slice(0, STAMP_CHARS))) return edge
  const events = [...eventsOf(edge), event].toSorted()
  const lastEnd = events.findLastIndex(isEnd)
  const kept = events.slice(Math.max(lastEnd, 0))
  if (kept.length > MAX_EVENTS) {
    // The last one stays in any case: an earlier unfollow may still come.
    const repeated = kept.slice(0, -1).findIndex((one, at) => repeats(one, kept[at - 1] ?? ''))
    kept.splice(Math.max(repeated, 0), 1)
  }
  return kept.join(' ')
}

/** Whether an event says what the one before it said, and copies no more. Applications may follow again at each login. */
function repeats(event: string, before: string): boolean {
  const [says, said] = [event.slice(STAMP_CHARS), before.slice(STAMP_CHARS)]
  return says[0] === said[0] && says >= said
}
