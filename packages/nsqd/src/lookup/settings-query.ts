// The decisions of one query for a topic's settings. They depend only on the answers so far.

import { compareCopies, type SettingsCopy, type SharedPauses } from '@tsq/broker'

/** How many nodes are asked about a topic. A change goes to all that are running, so a few are enough. */
export const MAX_ASKED = 8

export interface Peer {
  /** `host:port` of its HTTP API. */
  readonly address: string
  /** Whether it is listed for the topic. */
  readonly isListed: boolean
}

export type Outcome =
  | { readonly kind: 'pending' }
  | { readonly kind: 'failed'; readonly reason: string }
  /** `copy` is undefined if nothing was ever set on that node. */
  | { readonly kind: 'answered'; readonly copy?: SettingsCopy; readonly pauses?: SharedPauses }

export type Answer = Extract<Outcome, { kind: 'answered' }>

export interface Asked {
  readonly peer: Peer
  /** Whether the previous request to it has timed out. */
  readonly wasSilent: boolean
  outcome: Outcome
}

export interface FetchedSettings {
  readonly newest: SettingsCopy | undefined
  readonly pauses: SharedPauses
  /** Why the topic may have settings that were not found, if it may. */
  readonly doubt: string | undefined
}

/** At random, so that a repeated query reaches others. Listed nodes come first, but leave room for those that only keep a copy. */
export function choose(peers: readonly Peer[], random: () => number): Peer[] {
  const shuffled = peers
    .map((peer) => ({ peer, order: random() }))
    .toSorted((a, b) => a.order - b.order)
    .map(({ peer }) => peer)
  const listed = shuffled.filter(({ isListed }) => isListed).slice(0, MAX_ASKED / 2)
  return [...new Set([...listed, ...shuffled])].slice(0, MAX_ASKED)
}

/**
 * Whether the query is over. It does not wait for nodes that were silent before, once they have had
 * the time that a healthy node needs.
 */
export function hasEnded(asked: readonly Asked[], isOverdue: boolean): boolean {
  return pendingOf(asked).every(({ wasSilent }) => wasSilent && isOverdue)
}

/**
 * Whether the topic may deliver before the query is over, because all nodes have nothing for it but
 * an overdue one that is not listed. Such a node gets its copy together with other nodes, so it is
 * unlikely to have the only one.
 */
export function mayDeliverEarly(asked: readonly Asked[], isOverdue: boolean): boolean {
  const [last, ...more] = asked.filter(({ outcome }) => !hasNothing(outcome))
  if (!isOverdue || asked.length < 2 || last === undefined || more.length > 0) return false
  return last.outcome.kind === 'pending' && !last.peer.isListed
}

/** @param isComplete whether the nodes were chosen from all that exist. */
export function verdictOf(asked: readonly Asked[], isComplete: boolean): FetchedSettings {
  const copies: SettingsCopy[] = []
  const pauses: SharedPauses[] = []
  let doubt = isComplete
    ? undefined
    : "could not fetch this topic's settings: no nsqlookupd listed the other nodes"
  for (const { peer, outcome } of asked) {
    if (outcome.kind === 'answered') {
      if (outcome.copy !== undefined) copies.push(outcome.copy)
      // NSQ's tools cannot see an unlisted node, so its pause may have outlived the others.
      if (outcome.pauses !== undefined && peer.isListed) pauses.push(outcome.pauses)
    } else if (peer.isListed) {
      const reason = outcome.kind === 'failed' ? outcome.reason : 'no response'
      doubt = `could not fetch this topic's settings from ${peer.address} (${reason})`
    }
  }
  return {
    newest: copies.toSorted(compareCopies).at(-1),
    pauses: {
      topic: pauses.some(({ topic }) => topic),
      channels: [...new Set(pauses.flatMap(({ channels }) => channels))],
    },
    doubt,
  }
}

function pendingOf(asked: readonly Asked[]): Asked[] {
  return asked.filter(({ outcome }) => outcome.kind === 'pending')
}

function hasNothing(outcome: Outcome): boolean {
  return outcome.kind === 'answered' && outcome.copy === undefined && outcome.pauses === undefined
}
