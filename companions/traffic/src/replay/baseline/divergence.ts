// Finds what the recorded responses had and the baseline's lack. The baseline has then taken another
// path than the recording, as when every poll of an export sees it running. The target may agree
// with the baseline there, but what the recording exercised has not been compared.
//
// Reads are judged by route, after the last request: a poll that comes too early lacks nothing if
// a later one has the result. A write is judged by itself, since each has its own effect.

import { pathText } from '../../fields/paths.ts'
import { detached } from '../../fields/recent-map.ts'
import { type Exchange, pathAndQueryOf } from '../../http/exchange.ts'
import type { Comparer } from '../compare/comparer.ts'
import type { Plan } from '../http/planner.ts'
import type { Reply } from '../send/reply.ts'
import { type Part, type Parts, partsOf } from './parts.ts'

/** The places and words that are remembered. Beyond this, reads of further ones are not judged. */
const MAX_REMEMBERED = 200_000
/** The responses with a gap that wait for the end. Further ones are counted for their route at once. */
const MAX_WAITING = 50_000
const MAX_NAMED = 3

/** Something that a recorded response had. */
interface Gap {
  readonly name: string
  readonly part: Part
  /** Ask as late as possible. */
  readonly isOpen: () => boolean
}

interface Lacking {
  readonly route: string
  readonly gaps: readonly Gap[]
  readonly advice: readonly string[]
}

export class Divergence {
  /** The responses in which something was not compared. */
  count = 0
  readonly #comparer: Comparer
  readonly #advise: (advice: readonly string[]) => void
  /** What the baseline's responses have had: parts by route, and words by URL. */
  readonly #seen = new Set<string>()
  /** The fields of a URL in which the baseline has had the recording's word. */
  readonly #agreed = new Set<string>()
  #waiting: Lacking[] = []

  constructor(comparer: Comparer, advise: (advice: readonly string[]) => void) {
    this.#comparer = comparer
    this.#advise = advise
  }

  /** Call it for each request on which the baseline has not failed. @param adviceFor what may help if something is lacking */
  add(plan: Plan, reply: Reply, adviceFor: () => readonly string[]): void {
    const { route, exchange, isWriting } = plan
    const { response } = exchange
    const { bodies } = this.#comparer
    if (response === undefined || response.status >= 300 || response.flaw !== undefined) return
    if (bodies === 'none' || !reply.isWhole) return
    const [recorded, own] = [response, reply].map((one) => partsOf(one, bodies === 'all'))
    if (recorded === undefined || own === undefined) return
    for (const name of own.byName.keys()) this.#remember(this.#seen, `${route} ${name}`)
    const gaps = [
      ...this.#missingParts(plan, recorded, own),
      ...(isWriting ? [] : this.#missingWords(exchange, recorded, own)),
      ...failuresInside(recorded, own),
    ].filter(({ isOpen }) => isOpen())
    if (gaps.length === 0) return
    this.#waiting.push({ route, gaps, advice: adviceFor() })
    if (this.#waiting.length >= MAX_WAITING) this.settle()
  }

  /** Reports the gaps that no response has closed. */
  settle(): void {
    for (const { route, gaps, advice } of this.#waiting) {
      const open = gaps.filter(({ isOpen }) => isOpen())
      const names = new Set(open.map(({ name }) => name))
      const outermost = open
        .filter(({ part }) => !names.has(part.within ?? ''))
        .filter((gap) => !this.#isIgnored(route, gap))
        .map(({ name }) => name)
      if (outermost.length === 0) continue
      const listed = [...new Set(outermost)]
      const more = listed.length > MAX_NAMED ? ' and others' : ''
      this.#comparer.omissions.add(
        `not compared, because the baseline lacks what the recording had: ${route} ${listed.slice(0, MAX_NAMED).join(', ')}${more}`,
      )
      this.#advise(advice)
      this.count += 1
    }
    this.#waiting = []
  }

  #missingParts({ route, isWriting }: Plan, recorded: Parts, own: Parts): Gap[] {
    return [...recorded.byName].flatMap(([name, part]) => {
      if (own.byName.has(name) || part.isMasked === true) return []
      // A page has many elements that depend on data, so it is judged by route even after a write.
      const standsAlone = isWriting && part.element === undefined
      const key = `${route} ${name}`
      const isOpen = (): boolean => standsAlone || this.#isUnseen(key)
      return [{ name, part: withoutPage(part), isOpen }]
    })
  }

  /** A field of one URL began as in the recording, but never reached a later word, such as `done`. */
  #missingWords({ request }: Exchange, recorded: Parts, own: Parts): Gap[] {
    const url = pathAndQueryOf(request)
    return [...recorded.byName].flatMap(([place, part]) => {
      const { word } = own.byName.get(place) ?? {}
      if (part.word === undefined || word === undefined) return []
      const field = `${url} ${place}`
      this.#remember(this.#seen, `${field} ${word}`)
      if (word === part.word) this.#remember(this.#agreed, field)
      const isOpen = (): boolean =>
        this.#agreed.has(field) && this.#isUnseen(`${field} ${part.word}`)
      return [{ name: `${place} (a later state)`, part, isOpen }]
    })
  }

  #isUnseen(key: string): boolean {
    return !this.#seen.has(key) && this.#seen.size < MAX_REMEMBERED
  }

  #remember(set: Set<string>, key: string): void {
    if (!set.has(key) && set.size < MAX_REMEMBERED) set.add(detached(key))
  }

  #isIgnored(route: string, { name, part: { path, element } }: Gap): boolean {
    const { ignored } = this.#comparer
    if (path !== undefined) return ignored.covers(route, path)
    if (element === undefined) return ignored.coversPlace(route, name) || ignored.covers(route, [])
    return ignored.coversInPage(route, { element, attribute: undefined, selector: name })
  }
}

/** The parts of a batch that succeeded in the recording, and that the baseline has refused. */
function failuresInside(recorded: Parts, own: Parts): Gap[] {
  return [...recorded.statuses].flatMap(([place, { path, status }]) => {
    const replayed = own.statuses.get(place)?.status ?? status
    if (status < 200 || status >= 400 || replayed < 400 || replayed >= 600) return []
    const name = `${pathText(path, false)} ${status} (it has ${replayed})`
    return [{ name, part: { path }, isOpen: () => true }]
  })
}

/** An element refers to its children, so keeping it would keep its whole page in memory. */
function withoutPage(part: Part): Part {
  const copyOf = (element: Part['element']): Part['element'] =>
    element && {
      name: element.name,
      attributes: element.attributes,
      parent: copyOf(element.parent),
    }
  return part.element === undefined ? part : { ...part, element: copyOf(part.element)! }
}
