/** A leaf is split at this size, so that no change moves more than this many entries. */
const MAX_LEAF = 512

/** What is in memory of one schedule. Its definition is only in the log. */
export interface Entry {
  readonly id: string
  /** The sequence number of its latest record. */
  record: number
  /** When it is looked at next, in Unix ms. Only {@link ScheduleIndex.setDue} changes it. */
  dueMs: number
  /** Its position in the heap. */
  slot: number
}

/**
 * The schedules of one log, by id and by due time. A `Map` would stop the process each time that it
 * doubles, and could not list a page of ids.
 */
export class ScheduleIndex {
  /** In the order of their ids. No leaf is empty. */
  readonly #leaves: Entry[][] = []
  /** A binary heap by due time. Among equals the oldest record is first, so that runs read the log in order. */
  readonly #heap: Entry[] = []

  get count(): number {
    return this.#heap.length
  }

  get earliest(): Entry | undefined {
    return this.#heap[0]
  }

  find(id: string): Entry | undefined {
    const leaf = this.#leaves[this.#leafOf(id)]
    const entry = leaf?.[countBelow(leaf, id)]
    return entry?.id === id ? entry : undefined
  }

  /** The entries from an id on, in order. The index must not change meanwhile. */
  *from(id: string): Iterable<Entry> {
    const leaves = this.#leaves
    for (let at = this.#leafOf(id); at < leaves.length; at++) {
      const leaf = leaves[at]!
      for (let i = countBelow(leaf, id); i < leaf.length; i++) yield leaf[i]!
    }
  }

  /** How many ids begin with a prefix. It adds up the sizes of leaves, and reads few entries. */
  countWith(prefix: string): number {
    const end = endOf(prefix)
    return (end === undefined ? this.count : this.#rankOf(end)) - this.#rankOf(prefix)
  }

  /** How many ids precede this one. */
  #rankOf(id: string): number {
    const last = this.#leafOf(id)
    let rank = countBelow(this.#leaves[last] ?? [], id)
    for (let at = 0; at < last; at++) rank += this.#leaves[at]!.length
    return rank
  }

  /** @param entry its id must be new. */
  add(entry: Entry): void {
    const at = this.#leafOf(entry.id)
    const leaf = (this.#leaves[at] ??= [])
    leaf.splice(countBelow(leaf, entry.id), 0, entry)
    if (leaf.length > MAX_LEAF)
      this.#leaves.splice(at, 1, leaf.slice(0, MAX_LEAF / 2), leaf.slice(MAX_LEAF / 2))
    entry.slot = this.#heap.push(entry) - 1
    this.#sift(entry)
  }

  delete(entry: Entry): void {
    const at = this.#leafOf(entry.id)
    const leaf = this.#leaves[at]!
    leaf.splice(countBelow(leaf, entry.id), 1)
    if (leaf.length === 0) this.#leaves.splice(at, 1)
    const last = this.#heap.pop()!
    if (last === entry) return
    last.slot = entry.slot
    this.#sift(last)
  }

  /** Must also be called after the entry's record has changed. */
  setDue(entry: Entry, dueMs: number): void {
    entry.dueMs = dueMs
    this.#sift(entry)
  }

  /** The last leaf that begins at or before an id, or else the first. */
  #leafOf(id: string): number {
    let low = 0
    let high = this.#leaves.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#leaves[middle]![0]!.id <= id) low = middle
      else high = middle - 1
    }
    return low
  }

  /** Moves an entry from its slot to where it belongs. */
  #sift(entry: Entry): void {
    const heap = this.#heap
    let at = entry.slot
    while (at > 0 && precedes(entry, heap[(at - 1) >> 1]!)) at = this.#move((at - 1) >> 1, at)
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && precedes(heap[child + 1]!, heap[child]!)) child += 1
      if (!precedes(heap[child]!, entry)) break
      at = this.#move(child, at)
    }
    heap[at] = entry
    entry.slot = at
  }

  /** Returns the slot that has become free. */
  #move(from: number, to: number): number {
    const entry = this.#heap[from]!
    this.#heap[to] = entry
    entry.slot = to
    return from
  }
}

/** The first string after all that begin with a prefix. Undefined if there is none. */
function endOf(prefix: string): string | undefined {
  let last = prefix.length - 1
  while (prefix[last] === '\uFFFF') last -= 1
  if (last < 0) return undefined
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1)
}

function precedes(a: Entry, b: Entry): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.record < b.record)
}

function countBelow(leaf: readonly Entry[], id: string): number {
  let low = 0
  let high = leaf.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (leaf[middle]!.id < id) low = middle + 1
    else high = middle
  }
  return low
}
