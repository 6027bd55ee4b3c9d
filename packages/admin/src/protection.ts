// The words with which nsqd and Admin refuse a request because of the setting `protected`.

/** What a request would discard, which decides the alternative that is offered. */
export type Discarding = 'all' | 'seek' | 'filter' | 'dead letters'

const ALTERNATIVES: Readonly<Record<Discarding, string>> = {
  all: 'To lift that',
  seek: 'Keep the unfinished messages (--keep-unread, or keep_unread=true). To skip them instead',
  filter: 'The filter would skip waiting messages. To allow that',
  'dead letters': 'Drop dead letters by their ids. To drop them without',
}

/** @param protector whose setting it is: `topic`, or `topic/channel`. */
export function protectionText(protector: string, discarding: Discarding = 'all'): string {
  const kind = protector.includes('/') ? 'channel' : 'topic'
  const command = `tsq ${kind} set ${protector.replace('/', ' ')} protected=no`
  return `${kind} ${protector} is protected, so nothing was discarded. ${ALTERNATIVES[discarding]}, first run "${command}"`
}
