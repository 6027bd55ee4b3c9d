// `--link`: the user says which field of a response later requests repeat. The report suggests such rules.

import type { Field } from '../../fields/field.ts'
import { covers, nameOf, parseRules, type PathRule, pathText } from '../../fields/paths.ts'
import { detached, RecentMap } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'

const CANDIDATE_BYTES = 8 << 20
const MAX_VALUE_CHARS = 200

export class Link {
  /** As the user wrote it. */
  readonly text: string
  hasSource = false
  hasUse = false
  readonly #sources: readonly PathRule[]
  readonly #uses: readonly PathRule[]

  /** @throws {Error} if it is invalid */
  constructor(text: string) {
    const [from = '', to = from, ...rest] = text.split(/=>|->|=/)
    const [sources, uses] = [parseRules(from), parseRules(to)]
    if (sources === undefined || uses === undefined || rest.length > 0)
      throw new Error(
        'must have the form FROM=TO, such as data.note.id=variables.ref, or be one name',
      )
    this.text = text
    this.#sources = sources
    this.#uses = uses
  }

  isSource(field: Field, route: string): boolean {
    const isNamed = this.#sources.some((rule) => names(rule, field, route))
    this.hasSource ||= isNamed
    return isNamed
  }

  isUse(field: Field, route: string): boolean {
    const isNamed = this.#uses.some((rule) => names(rule, field, route))
    this.hasUse ||= isNamed
    return isNamed
  }
}

/** One name without `$` applies at any depth. */
function names(
  { text, route: only, pattern }: PathRule,
  { kind, path }: Field,
  route: string,
): boolean {
  if ((only ?? route) !== route) return false
  const [first] = pattern
  if (pattern.length > 1 || typeof first !== 'string' || /\$[.[]/.test(text))
    return covers(pattern, path, true)
  return nameOf(path) === (kind === 'header' ? first.toLowerCase() : first)
}

/** Remembers the recorded values for which the target gave others, to name the rule that a later failure lacks. */
export class LinkCandidates {
  readonly #byValue = new RecentMap<{ source: string; replayed: string }>(
    CANDIDATE_BYTES,
    () => 200,
  )

  add(field: Field, replayed: string, route: string, isWriting: boolean): void {
    if (!isLinkable(field) || replayed.length > MAX_VALUE_CHARS) return
    const known = this.#byValue.get(field.value)
    if (known !== undefined && (known.replayed === replayed || !isWriting)) return
    this.#byValue.set(field.value, {
      source: detached(`${route} ${ruleOf(field)}`),
      replayed: detached(replayed),
    })
  }

  /** @param replayed for a field of a response, its value on the target */
  ruleFor(field: Field, route: string, replayed?: string): string | undefined {
    const known = isLinkable(field) ? this.#byValue.get(field.value) : undefined
    if (known === undefined || (replayed ?? known.replayed) !== known.replayed) return undefined
    if (replayed !== undefined && known.source === `${route} ${ruleOf(field)}`) return undefined
    const rule = `${known.source}=${field.kind === 'json' ? `${route} ` : ''}${ruleOf(field)}`
    // It is printed for a shell, and its names come from the traffic.
    return /^[^'=]{1,200}=[^'=]{1,200}$/.test(rule) ? rule : undefined
  }
}

function isLinkable({ kind, name, value, place }: Field): boolean {
  if (value === '' || value === MASK || value.length > MAX_VALUE_CHARS || name === '') return false
  if (kind === 'header') return /^(?:x-|if-|etag$)/.test(name)
  return kind !== 'cookie' && !place.startsWith('header referer')
}

function ruleOf({ kind, path }: Field): string {
  const text = pathText(path, false)
  return kind === 'json' ? text : text.replace(/^\$\.?/, '')
}
