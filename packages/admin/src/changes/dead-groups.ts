// Groups dead letters by their error. See docs/dev/changes.md#groups-of-dead-letters.

import type { Admin } from '../api/admin.ts'
import { failingDeparted } from '../api/departed.ts'
import type { ListedMessage } from '../api/job-types.ts'
import type { AdminResult } from '../api/types.ts'

/** A scan reads the oldest dead letters, up to this many. */
export const MAX_SCANNED = 100_000
const MAX_SCAN_MS = 20_000
export const MAX_GROUPS = 100
const PAGE_SIZE = 1_000
const MAX_PATTERN_LENGTH = 300

const WORD = /[\p{L}\p{N}_](?:[\p{L}\p{N}_@.+-]*[\p{L}\p{N}_])?/gu
/** Has a digit, is a mail address, or is long and hexadecimal. */
const VARIABLE = /[\p{N}@]|^[a-f-]{8,}$/iu

export interface DeadGroup {
  /** The error, with `*` for each id and number. */
  readonly error: string
  readonly count: number
  /** The whole error of the oldest. */
  readonly example: string
  /** When the oldest and the newest were dead-lettered, in Unix milliseconds. */
  readonly first: number
  readonly last: number
}

export interface DeadGroups {
  /** The largest first. */
  readonly groups: readonly DeadGroup[]
  /** How many dead letters were read, including those in groups that are left out. */
  readonly count: number
  /** False if a node was not read, or the scan has reached its limit. */
  readonly complete: boolean
}

export interface LettersOnNode {
  readonly node: string
  readonly ids: readonly string[]
}

interface MembersOnNode extends LettersOnNode {
  /** Why each has died, by its id. */
  readonly reasons: ReadonlyMap<string, ListedMessage['why']>
}

/** Errors that differ only in their ids and numbers have the same pattern. */
export function errorPatternOf({ error, why }: Pick<ListedMessage, 'error' | 'why'>): string {
  const pattern = (error ?? '')
    .replaceAll(WORD, (word) => (VARIABLE.test(word) ? '*' : word))
    .replaceAll(/[\s\p{C}]+/gu, ' ')
  // Cut by characters, since half of one could not be sent back.
  const cut = Array.from(pattern).slice(0, MAX_PATTERN_LENGTH).join('').trim()
  return cut || `(${why ?? 'no error'})`
}

export async function groupDeadLetters(
  admin: Admin,
  topic: string,
  channel: string,
  where?: string,
): Promise<AdminResult & DeadGroups> {
  const byError = new Map<string, DeadGroup>()
  const result = await scan(admin, topic, channel, where, (letter) => {
    const error = errorPatternOf(letter)
    const at = Math.floor(Number(letter.timestampNs) / 1e6)
    const { count = 0, example = letter.error ?? '', first = at } = byError.get(error) ?? {}
    byError.set(error, { error, count: count + 1, example, first, last: at })
  })
  const all = [...byError.values()].toSorted((a, b) => b.count - a.count)
  const more = all.length - MAX_GROUPS
  const warnings = [...result.warnings, ...(more > 0 ? [`${more} rarer errors are left out`] : [])]
  return { ...result, warnings, groups: all.slice(0, MAX_GROUPS) }
}

/** The dead letters of one group. Unlike a list, it fails for a node that has left. */
export async function findGroup(
  admin: Admin,
  topic: string,
  channel: string,
  error: string,
  where: string | undefined,
): Promise<
  AdminResult & { readonly letters: readonly MembersOnNode[]; readonly complete: boolean }
> {
  const byNode = new Map<
    string,
    { members: Map<string, ListedMessage['why']>; others: Set<string> }
  >()
  const result = await scan(admin, topic, channel, where, (letter) => {
    const own = byNode.get(letter.node) ?? { members: new Map(), others: new Set() }
    byNode.set(letter.node, own)
    if (errorPatternOf(letter) === error) own.members.set(letter.id, letter.why)
    else own.others.add(letter.id)
  })
  const warnings = [...result.warnings]
  const letters = Array.from(byNode, ([node, { members, others }]) => {
    // After a replay, a message may have died twice. Its id would select both dead letters.
    const ids = [...members.keys()].filter((id) => !others.has(id))
    const kept = members.size - ids.length
    if (kept > 0)
      warnings.push(`${node}: ${kept} stay, because they have also died of another error`)
    return { node, ids, reasons: members }
  })
  return { ...failingDeparted({ ...result, warnings }), letters, complete: result.complete }
}

async function scan(
  admin: Admin,
  topic: string,
  channel: string,
  where: string | undefined,
  take: (letter: ListedMessage) => void,
): Promise<AdminResult & Omit<DeadGroups, 'groups'>> {
  const deadline = performance.now() + MAX_SCAN_MS
  const options = { state: 'dead', where, limit: PAGE_SIZE, maxBytes: 1 } as const
  let count = 0
  let after: string | undefined
  /** The first page that lacks a node, whose result then stands for the scan. */
  let lacking: AdminResult | undefined
  for (;;) {
    const { messages, next, complete, ...page } = await admin.listMessages(topic, channel, {
      ...options,
      after,
    })
    messages.forEach(take)
    count += messages.length
    // A page that has only run out of time is continued by the next.
    if (!complete && (!page.ok || next === undefined || messages.length === PAGE_SIZE))
      lacking ??= page
    const result = lacking ?? page
    if (next === undefined) return { ...result, count, complete: lacking === undefined }
    if (count >= MAX_SCANNED || performance.now() > deadline) {
      const warnings = [...result.warnings, `only the oldest ${count} dead letters were read`]
      return { ...result, warnings, count, complete: false }
    }
    after = next
  }
}
