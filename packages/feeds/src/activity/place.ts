// Where an activity is: whether it is in a feed, and since when or until when.
//
//   place => "+" stamp [ SP origin ]      it is there; the origin is the feed that it was sent from
//          | "-" stamp [ SP "was" ]       it isn't; "was" says that it was added, before or after this command came
const STAMP_CHARS = 36
const WAS = ' was'

/** Of the feeds that one activity was added to, at most so many are read. */
export const MAX_POSTED = 1_000

/** Since when it is there; undefined where it isn't. */
export function addedAt(place: string | undefined): string | undefined {
  return place?.startsWith('+') === true ? place.slice(1, STAMP_CHARS + 1) : undefined
}

/** Since when it is gone; undefined where it is there, or never was. */
export function removedAt(place: string | undefined): string | undefined {
  return place?.startsWith('-') === true ? place.slice(1, STAMP_CHARS + 1) : undefined
}

/** The feed from which it was sent; empty where there is none. */
export function originOf(place: string): string {
  return place.slice(STAMP_CHARS + 2)
}

/** Whether it was added here and removed. */
export function wasThere(place: string): boolean {
  return place.endsWith(WAS)
}

/** What a place is after an activity was added to it, or sent to it from an origin. The later command counts. */
export function addedTo(place: string | undefined, at: string, origin: string): string {
  if (place === undefined || stampOf(place) < at)
    return origin === '' ? `+${at}` : `+${at} ${origin}`
  return place.startsWith('-') && origin === '' && !wasThere(place) ? place + WAS : place
}

/** What a place is after an activity was removed from it. */
export function removedFrom(place: string | undefined, at: string): string {
  if (place === undefined) return `-${at}`
  if (stampOf(place) >= at) return place
  const was = place.startsWith('+') ? originOf(place) === '' : wasThere(place)
  return `-${at}${was ? WAS : ''}`
}

/** When it came there, or was removed. */
export function stampOf(place: string): string {
  return place.slice(1, STAMP_CHARS + 1)
}
