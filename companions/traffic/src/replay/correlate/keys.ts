// Decides when two fields hold the same thing. They do if they have a key in common.
//
// A distinctive value is its own key. A short one, such as 17, has a key only together with what it identifies: order 17
// is the same in `/orders/17` and `"order_id": 17`, and has nothing to do with `/products/17` or `"quantity": 17`.

import type { Field } from '../../fields/field.ts'
import { isDistinctive, isIdLike, isSecret, isUrl, snakeCase } from '../../fields/names.ts'
import { MASK } from '../../fields/redaction.ts'
import { valueOf } from '../../http/fingerprints.ts'
import type { Link } from './links.ts'
import { isPrecise, isTime as isTimeField, isTimeBound } from './sync-times.ts'

const ID_NAME = /^_?(?:(.+)_)?(?:ids?|pk|uuid|guid|slug|ref|number)$|^_?selected(?:_action)?$/
const OWN_ID = /^_?(?:id|pk)$/i
const SHORT_ID = /^(?!0$)[\w-]{1,64}$/
/** Keys that wrap a response without naming it. */
const WRAPPER = /^(?:data|results?|payload|rows|records|content|list|node|edges|attributes)$/
/** Segments that say what is done rather than to what. */
const VERB = /^(?:new|add|create|edit|change|update|save|delete|remove|list|search|show|view|get)$/
/** Numbers under these names count something. */
const MEASURE = /^(?:page|step|error|status|version|level|stage|year|month|day|week)s?$/
/** As the name of a field, these are too ambiguous to stand for an id. */
const AMBIGUOUS =
  /^(?:order|count|size|limit|offset|position|rank|rating|score|quantity|qty|amount|price|total|like|vote|point|star|seat|item|guest|room|view|comment)s?$/
const VALIDATORS: Readonly<Record<string, string>> = {
  etag: 'etag',
  'if-match': 'etag',
  'if-none-match': 'etag',
  'last-modified': 'modified',
  'if-modified-since': 'modified',
  'if-unmodified-since': 'modified',
}
/** A GraphQL operation, such as `createNote`, is named after its result. */
const OPERATION =
  /^(?:(create|add|insert|new)|update|edit|save|upsert|delete|remove|get|list|all|my)_(?=.)/
const TIME_IN_QUERY = /=(?:\d{10}(?:\d{3}|\.\d+)?(?:&|$)|\d{4}-?\d\d-?\d\dT\d)/
/** A time that clients send back, as an optimistic lock or to get the changes since then. */
const LOCK = /updated|modified|changed|sync|cursor|since|server_?time/i
const MAX_QUERY_CHARS = 1_024
const MAX_HIDDEN_CHARS = 256 << 10

export interface Key {
  readonly text: string
  /**
   * - `renewed`: each response that has the value gives it anew, as with a cookie or a CSRF token.
   * - `distinctive`, `short`: it names one thing, and the first response that has it decides.
   */
  readonly kind: 'renewed' | 'distinctive' | 'short'
  /** Whether its value is the cookie as it is sent, rather than decoded. */
  readonly isRaw?: boolean
  /** Whether it may find a value, but is too weak a sign to learn one from. */
  readonly isWeak?: boolean
  /** Set for a value that clients send back as they got it, by what says so. Each write gives it anew. */
  readonly link?: 'rule' | 'time'
}

export const keyOfToken = (token: string): string => `value ${token}`
export const keyOfFingerprint = (fingerprint: string): string => `masked ${fingerprint}`

/** The keys of the fields in one exchange. */
export class Keys {
  readonly #path: string
  /** What the request is about: the last noun in its path. */
  readonly #subject: string
  /** Order 7 in `/orders/7/cancel`, whose response has the order's `id`. Not in `/orders/7/items`. */
  readonly #owner: { readonly resource: string; readonly id: string } | undefined
  readonly #route: string
  readonly #links: readonly Link[]
  readonly #lastId: string | undefined
  /** Whether the request asks for a collection, as `GET /orders` does. */
  readonly #isListing: boolean
  /** Whether the response's only ids are those of one list, which is then the collection under any name. */
  #hasOneList = false

  /** @param path of the request */
  constructor(path: string, route = '', links: readonly Link[] = []) {
    const segments = path.split('/').map((segment) => segment.replace(/\.[a-z]{2,5}$/, ''))
    const noun = segments.findLast((one) => one !== '' && !isIdLike(one) && !VERB.test(one))
    this.#path = path
    this.#subject = stemOf(noun ?? '')
    const at = segments.lastIndexOf(noun ?? '')
    this.#route = route
    this.#links = links
    this.#lastId = segments.findLast(isIdLike)
    this.#isListing = /^GET |\/(?:search|list)$/.test(route) && !segments.slice(at).some(isIdLike)
    if (at >= 2 && isIdLike(segments[at - 1]!) && !/[^su]s$/.test(segments[at]!))
      this.#owner = { resource: stemOf(segments[at - 2]!), id: segments[at - 1]! }
  }

  /** Call it before asking for the keys of these fields. */
  readResponse(fields: readonly Field[]): void {
    if (!this.#isListing) return
    const ids = fields.filter(({ kind, name }) => kind === 'json' && OWN_ID.test(name))
    const lists = new Set(ids.filter(isRowId).map(({ path }) => path.slice(0, -2).join('.')))
    this.#hasOneList = lists.size === 1 && ids.every(isInArray)
  }

  /** The more specific ones come first. */
  of(field: Field, fingerprint?: string): Key[] {
    const guessed = this.#guessed(field, fingerprint)
    const { kind, name, value, owner } = field
    const isTime = isTimeField(field)
    const isSignature = kind === 'query' && isDistinctive(value) && TIME_IN_QUERY.test(owner ?? '')
    const isLinkable = this.#links.length > 0 || isTime || isSignature
    if (!isLinkable || value === '' || value === MASK) return guessed
    const linked = this.#links.flatMap((link, i) => {
      const [isSource, isUse] = [link.isSource(field, this.#route), link.isUse(field, this.#route)]
      return isSource || isUse ? this.#linked(`link ${i}`, field, 'rule', !isSource) : []
    })
    if (linked.length > 0 || !(isTime || isSignature)) return [...linked, ...guessed]
    // The latest write that has given this time decides, whichever row it belongs to.
    const bound: Key[] =
      isTimeBound(field) && isPrecise(field)
        ? [{ text: `time  ${value}`, kind: 'short', isWeak: true, link: 'time' }]
        : []
    if (kind === 'query') {
      // As with the expiry of a signed link, the rest of the URL shows that it is the same value.
      const text = `time ${name} ${this.#pathOf(field.action)} ${(owner ?? value).slice(0, MAX_QUERY_CHARS)} ${value}`
      const key: Key = { text, kind: 'renewed', link: 'time' }
      // Two responses can have one link in the recording and two on the target. Both parts must come from the same one.
      return isTime ? [...guessed, key, ...bound] : [key, ...guessed]
    }
    return kind === 'json' && LOCK.test(name)
      ? [...guessed, ...this.#linked('time', field, 'time', false)]
      : [...guessed, ...bound]
  }

  /** Two rows can have one version or time in the recording, and different ones on the target. */
  #linked(prefix: string, field: Field, link: 'rule' | 'time', isWeak: boolean): Key[] {
    const isId = field.kind === 'segment' || ID_NAME.test(snakeCase(field.name))
    const owner = isId ? undefined : (field.owner ?? this.#lastId)
    const scopes = owner === undefined ? [''] : [owner, '']
    return scopes.map((scope) => ({
      text: `${prefix} ${scope} ${field.value}`,
      kind: 'short',
      isWeak,
      link,
    }))
  }

  #guessed(field: Field, fingerprint: string | undefined): Key[] {
    const { kind, name } = field
    const value = valueOf(field)
    const isMasked = value === MASK
    if (value === '' || kind === 'text' || kind === 'input') return []
    if (isMasked && fingerprint === undefined) return []
    const isCredential = kind === 'cookie' || isSecret(field)
    const general = isCredential ? 'renewed' : 'distinctive'
    const keys: Key[] = []
    if (kind === 'cookie') {
      const text = `cookie ${name} ${isMasked ? fingerprint : value}`
      keys.push({ text, kind: 'renewed', isRaw: true })
    }
    if (fingerprint !== undefined) keys.push({ text: keyOfFingerprint(fingerprint), kind: general })
    if (isMasked || isUrl(value)) return keys
    if (kind === 'header' && Object.hasOwn(VALIDATORS, name)) {
      const isUnique = VALIDATORS[name] === 'etag' && value.length >= 12
      const text = `${VALIDATORS[name]} ${isUnique ? '' : this.#path} ${value}`
      return [{ text, kind: 'distinctive' }]
    }
    if (isDistinctive(value)) return [...keys, { text: keyOfToken(value), kind: general }]
    if (kind === 'cookie' && !isSecret(field)) return keys
    if (isCredential) return [...keys, { text: `secret ${value}`, kind: 'renewed' }]
    const id = this.#idKey(field)
    if ((kind === 'hidden' || kind === 'form') && value.length <= MAX_HIDDEN_CHARS) {
      const text = `form ${this.#pathOf(field.action)} ${name} ${value}`
      if (id === undefined || id.isWeak === true) keys.push({ text, kind: 'renewed' })
    }
    if (id === undefined) return keys
    const text = `id ${this.#subject} ${value}`
    if (!this.#isListing || text === id.text || !isRowId(field)) return [...keys, id]
    const row: Key = { text, kind: 'short', isWeak: !this.#hasOneList }
    return this.#hasOneList ? [...keys, row, id] : [...keys, id, row]
  }

  /** Whether a field of the response is the id of what the request is about, rather than of something related. */
  isOwnId(field: Field): boolean {
    if (field.kind === 'segment') return field.place.startsWith('header location')
    if (field.kind !== 'json' || isInArray(field)) return false
    const [operation = '', ...inner] = field.path
      .slice(1, -1)
      .map((step) => snakeCase(String(step)))
    if (OWN_ID.test(field.name) && OPERATION.exec(operation)?.[1] !== undefined)
      return inner.every((name) => operation.endsWith(name))
    return /id$|^pk$/i.test(field.name) && this.#resourceOf(field) === this.#subject
  }

  #idKey(field: Field): Key | undefined {
    const { kind, name, value } = field
    if (!SHORT_ID.test(value)) return undefined
    const key = (resource: string, isWeak: boolean): Key => ({
      text: `id ${resource} ${value}`,
      kind: 'short',
      isWeak,
    })
    if (kind === 'segment') {
      if (MEASURE.test(name) || isIdLike(name)) return undefined
      return key(VERB.test(name) ? this.#subject : stemOf(name), !isIdLike(value))
    }
    const resource = this.#resourceOf(field)
    if (resource !== undefined) return key(resource, false)
    // A foreign key without a suffix, such as `"author": 5`.
    const words = snakeCase(name)
    const isInBody = kind === 'json' || kind === 'form' || kind === 'hidden'
    if (!isInBody || !/^\d+$/.test(value) || MEASURE.test(words) || AMBIGUOUS.test(words))
      return undefined
    return key(stemOf(name), true)
  }

  /** What a field with the name of an id identifies. */
  #resourceOf({ path, value }: Field): string | undefined {
    const names = path.filter((step) => typeof step === 'string').map(snakeCase)
    const match = ID_NAME.exec(names.pop() ?? '')
    if (match === null) return undefined
    const named = match[1] ?? names.findLast((name) => !WRAPPER.test(name))?.replace(OPERATION, '')
    if (named === undefined) return this.#owner?.id === value ? this.#owner.resource : this.#subject
    return MEASURE.test(named) ? undefined : stemOf(named)
  }

  #pathOf(action = ''): string {
    const base = `http://host${this.#path}`
    return URL.parse(action, base)?.pathname ?? this.#path
  }
}

export function isInArray({ path }: Field): boolean {
  return path.some((step) => typeof step === 'number')
}

/** Whether it is the id of an element of an outermost list. */
function isRowId({ kind, name, path }: Field): boolean {
  const at = path.findIndex((step) => typeof step === 'number')
  return kind === 'json' && at >= 0 && at === path.length - 2 && OWN_ID.test(name)
}

/** Returns a noun's stem, which its singular and plural share. */
function stemOf(noun: string): string {
  return snakeCase(noun.slice(0, 100))
    .replaceAll('_', '')
    .replace(/[eisy]+$/, '')
}
