// `--correlate`: follows the state of one target. ADR 35 has the rules and their reasons.
//
// A request goes through three steps. `plan`, in recorded order, looks up the values that it carries and notes those
// that its recorded response gives. `request` replaces the former, once the responses that give them have arrived.
// `finish` reads the latter from the target's response.

import { editMessage, fieldsOf } from '../../fields/editor.ts'
import { type Field, percentEncoded } from '../../fields/field.ts'
import { isDistinctive, isSecretName, isUrl } from '../../fields/names.ts'
import { pathText } from '../../fields/paths.ts'
import { detached } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type HttpRequest, type HttpResponse, pathOf } from '../../http/exchange.ts'
import { valueOf } from '../../http/fingerprints.ts'
import type { Plan } from '../http/planner.ts'
import type { Reply } from '../http/reply.ts'
import { Binding, Bindings } from './binding.ts'
import { isInArray, type Key, keyOfToken, Keys } from './keys.ts'
import { recordedFieldsOf, withMaskedFields, withoutMaskedFields } from './masked.ts'
import type { CorrelationTally } from './tally.ts'

const MAX_VALUES = 2_000
const TOKEN = /[\w-]{8,}/g
const COOKIE_VALUE = /^[\w!#$%&'()*+./:<=>?@[\]^`{|}~-]*$/
/** What a failed write gives instead of an id or a token. */
const NO_VALUE = /^(?:[0-]+|-1|null|undefined|none|nil|nan)$/i
const ISSUING_HEADER = /^(?:etag|last-modified|x-.*)$/

/** A value in a recorded response that the target may give differently. */
interface Issue {
  readonly field: Field
  readonly key: Key
  readonly binding: Binding
  /** Whether it is one of several like it, so that its position may have shifted. */
  readonly isListed: boolean
  /** Whether it is known to be made up by the server, even if no request carries it. */
  readonly isGenerated: boolean
}

/** One request to the target. */
export interface Step {
  readonly number: number
  readonly plan: Plan
  readonly keys: Keys
  /** By key. */
  readonly carried: Map<string, Binding | undefined>
  readonly issues: Issue[]
  /** The earlier values in its recorded response, by key. The table may forget them before the target responds. */
  repeated: Map<string, Binding> | undefined
}

/** A field that differs or is absent, and whether that counts depends on the requests that are still to come. */
export interface Doubt {
  readonly field: Field
  /** Undefined if the target's response lacks it. */
  readonly replayed: string | undefined
  readonly isUsed: () => boolean
}

export interface Pairing {
  /** The recorded response, with the target's values. */
  readonly expected: HttpResponse
  readonly doubts: readonly Doubt[]
}

export class Correlator {
  readonly #bindings = new Bindings()
  readonly #tally: CorrelationTally
  #count = 0

  constructor(tally: CorrelationTally) {
    this.#tally = tally
  }

  plan(plan: Plan): Step {
    const { request, response } = plan.exchange
    const keys = new Keys(pathOf(request))
    const step: Step = {
      number: this.#count++,
      plan,
      keys,
      carried: new Map(),
      issues: [],
      repeated: undefined,
    }
    const fingerprints = new Map(request.fingerprints)
    for (const field of fieldsOf(withMaskedFields(request))) {
      const own = keys.of(field, fingerprints.get(field.place))
      for (const key of own) this.#carry(step, key, field)
      for (const token of tokensIn(field))
        this.#carry(step, { text: keyOfToken(token), kind: 'distinctive' })
    }
    if (response !== undefined) this.#issue(step, response)
    this.#tally.hasForgotten ||= this.#bindings.hasForgotten
    return step
  }

  /** Whether the request must wait for a response. If so, `wake` is called when it is worth asking again. */
  delays({ number, carried }: Step, wake: () => void): boolean {
    for (const binding of carried.values()) if (binding?.delays(number, wake) === true) return true
    return false
  }

  /** The recorded request, with the target's values. */
  request({ plan, keys, carried }: Step): HttpRequest {
    const { request } = plan.exchange
    const fingerprints = new Map(request.fingerprints)
    const [replaced, missing] = [new Set<string>(), new Set<string>()]
    const edited = editMessage(withMaskedFields(request), (field) => {
      const own = keys.of(field, fingerprints.get(field.place))
      const value = translated(field, own, (key) => carried.get(key), replaced)
      const bindings = own.flatMap(({ text }) => carried.get(text) ?? [])
      if (value !== undefined || bindings.some(({ current }) => current !== undefined)) return value
      if (bindings.length > 0) missing.add(bindings[0]!.label)
      else if (field.value === MASK) this.#tally.addUnknown(labelOf(field), own.length > 0)
      return undefined
    })
    this.#tally.addRequest(replaced, missing)
    return withoutMaskedFields(edited)
  }

  /**
   * Call it once for each step, also if there is no reply.
   *
   * @returns a function for a comparison, to be called at once if at all
   */
  finish(step: Step, reply: Reply | undefined): (() => Pairing) | undefined {
    const replayed = new Map((reply ? fieldsOf(reply) : []).map((field) => [field.place, field]))
    const pairs = reply === undefined ? [] : this.#learn(step, replayed)
    for (const { binding } of step.issues) binding.removeIssuer(step.number)
    const { response } = step.plan.exchange
    return response && reply && (() => this.#pairing(step, response, replayed, pairs))
  }

  #carry(step: Step, key: Key, field?: Field): void {
    if (step.carried.has(key.text)) return
    let binding = this.#bindings.use(key.text)?.at(step.plan.beganUs)
    const isOwn = field !== undefined && field.kind !== 'header' && field.value !== MASK
    if (binding === undefined && isOwn && key.kind !== 'renewed' && key.isWeak !== true) {
      binding = new Binding('', step.plan.beganUs, 'request')
      binding.value = detached(field.value)
      this.#bindings.set(key, binding)
    }
    if (binding !== undefined) binding.isUsed = true
    step.carried.set(key.text, binding)
  }

  #issue(step: Step, response: HttpResponse): void {
    const fields = recordedFieldsOf(response)
    const lists = listsIn(fields)
    const fingerprints = new Map(response.fingerprints)
    const made = new Map<string, Binding | undefined>()
    for (const field of fields) {
      const { kind, name, place } = field
      if (kind === 'header' && !ISSUING_HEADER.test(name) && !isSecretName(name)) continue
      for (const token of tokensIn(field)) this.#repeat(step, keyOfToken(token))
      const isCreated = step.plan.isWriting && step.keys.isOwnId(field)
      for (const key of step.keys.of(field, fingerprints.get(place))) {
        if (key.isWeak === true) {
          this.#repeat(step, key.text)
          continue
        }
        if (step.issues.length === MAX_VALUES) {
          this.#tally.oversized += 1
          return
        }
        if (!made.has(key.text)) made.set(key.text, this.#bindingFor(step, key, field, isCreated))
        const binding = made.get(key.text)
        if (binding === undefined) {
          this.#repeat(step, key.text)
          continue
        }
        binding.addIssuer(step.number)
        const isListed = isInArray(field) || lists.has(withoutCount(place))
        const isToken = key.kind === 'renewed' && !key.text.startsWith('form ')
        const isInPage =
          place.startsWith('link ') || (kind === 'hidden' && key.kind === 'distinctive')
        step.issues.push({
          field,
          key,
          binding,
          isListed,
          isGenerated: isCreated || isToken || isInPage,
        })
      }
    }
  }

  #repeat(step: Step, key: string): void {
    const known = step.carried.has(key) ? undefined : this.#bindings.get(key)
    if (known !== undefined) (step.repeated ??= new Map()).set(key, known)
  }

  /** Returns undefined if the value is known already, so that this response must agree with it. */
  #bindingFor(
    { plan, carried }: Step,
    key: Key,
    field: Field,
    isCreated: boolean,
  ): Binding | undefined {
    const known = this.#bindings.get(key.text)
    if (key.kind !== 'renewed') {
      if (carried.has(key.text)) return undefined
      // A database gives the id of a deleted row again, and a read may show a new row before its write is answered.
      const isNew =
        isCreated &&
        (plan.exchange.response!.status === 201 ||
          known?.source === 'request' ||
          (known?.source === 'read' && known.issuedUs > plan.beganUs))
      if (known !== undefined && !isNew) {
        const isDecided = known.value !== undefined || (known.source === 'write' && known.isPending)
        return isDecided ? undefined : known
      }
    }
    const previous = key.kind === 'renewed' ? known : undefined
    const source = plan.isWriting ? 'write' : 'read'
    const binding = new Binding(detached(labelOf(field)), plan.endedUs, source, previous)
    this.#bindings.set(key, binding)
    return binding
  }

  /** Returns the issues for which the target has another value. */
  #learn({ issues, keys, carried, plan }: Step, replayed: ReadonlyMap<string, Field>): Issue[] {
    const textsOf = (fields: Iterable<Field>): Set<string> =>
      new Set([...fields].flatMap((field) => keys.of(field).map(({ text }) => text)))
    let [inRecorded, inReplayed, anchored]: (Set<string> | undefined)[] = []
    const pairs: Issue[] = []
    let counted: Field | undefined
    for (const issue of issues) {
      const { field, key, binding, isListed } = issue
      const other = replayed.get(field.place)
      if (other === undefined || other.type !== field.type) continue
      let value = key.isRaw === true ? other.value : valueOf(other)
      const recorded = key.isRaw === true ? field.value : valueOf(field)
      const isState = field.kind === 'cookie' || key.text.startsWith('form ')
      if (value !== recorded && !isState && NO_VALUE.test(value)) continue
      if (
        value !== recorded &&
        key.kind !== 'renewed' &&
        (isListed || key.kind === 'distinctive')
      ) {
        if (inRecorded === undefined) {
          const fields = recordedFieldsOf(plan.exchange.response!)
          inRecorded = textsOf(fields)
          inReplayed = textsOf(replayed.values())
          anchored = anchoredObjects(fields, replayed)
        }
        // Unless the rest of its object shows otherwise, a value that both responses have has only moved.
        const mayHaveMoved = key.kind === 'distinctive' || !anchored!.has(parentOf(field))
        if (mayHaveMoved && inReplayed!.has(key.text)) value = recorded
        else if (mayHaveMoved && keys.of(other).some(({ text }) => inRecorded!.has(text))) continue
      }
      if (binding.value === undefined) {
        binding.value = detached(value)
        // A field has a binding for each of its keys.
        if (value !== recorded && field !== counted) this.#tally.addValue(binding.label)
        counted = field
      }
      if (value !== recorded && (binding.value === value || key.kind === 'renewed'))
        pairs.push(issue)
    }
    // The target may renew a cookie where the recorded server did not.
    for (const { kind, name, value, place } of replayed.values()) {
      if (kind !== 'cookie' || issues.some(({ field }) => field.place === place)) continue
      for (const [text, binding] of carried)
        if (binding !== undefined && text.startsWith(`cookie ${name} `))
          binding.value = detached(value)
    }
    return pairs
  }

  #pairing(
    { keys, issues, carried, repeated }: Step,
    response: HttpResponse,
    replayed: ReadonlyMap<string, Field>,
    pairs: readonly Issue[],
  ): Pairing {
    const paired = byPlace(pairs)
    const doubts: Doubt[] = []
    const doubt = (same: readonly Issue[], value: string | undefined): void => {
      const bindings = same.map(({ binding }) => binding)
      doubts.push({ field: same[0]!.field, replayed: value, isUsed: anyUsed(bindings) })
    }
    let issued: Map<string, Binding> | undefined
    const find = (key: string): Binding | undefined =>
      this.#bindings.get(key) ??
      carried.get(key) ??
      repeated?.get(key) ??
      (issued ??= new Map(issues.map((one) => [one.key.text, one.binding]))).get(key)
    const expected = editMessage(response, (field) => {
      const other = replayed.get(field.place)
      if (field.value === MASK || field.kind === 'cookie' || other?.value === field.value)
        return undefined
      const same = paired.get(field.place)
      if (same === undefined) return translated(field, keys.of(field), find)
      if (!same.some(({ isGenerated }) => isGenerated)) doubt(same, other!.value)
      return other!.value
    })
    const lacking = issues.filter(
      ({ field: { kind, place }, binding }) =>
        (kind === 'cookie' || kind === 'hidden') &&
        !replayed.has(place) &&
        binding.current === undefined,
    )
    for (const same of byPlace(lacking).values()) doubt(same, undefined)
    return { expected, doubts }
  }
}

/** Outside any method, so that the function keeps nothing else in memory. */
function anyUsed(bindings: readonly Binding[]): () => boolean {
  return () => bindings.some(({ isUsed }) => isUsed)
}

const withoutCount = (place: string): string => place.replace(/#\d+$/, '')
const parentOf = ({ path }: Field): string => pathText(path.slice(0, -1), true)

/** The places that occur with more than one value, such as the Edit link of each row. */
function listsIn(fields: readonly Field[]): Set<string> {
  const values = new Map(fields.map(({ place, value }) => [place, value]))
  const others = fields.filter(({ place, value }) => values.get(withoutCount(place)) !== value)
  return new Set(others.map(({ place }) => withoutCount(place)))
}

/** The objects that are the same thing in both responses, because both have there a text that occurs only once. */
function anchoredObjects(
  recorded: readonly Field[],
  replayed: ReadonlyMap<string, Field>,
): Set<string> {
  const counts = new Map<string, number>()
  for (const { value } of recorded) counts.set(value, (counts.get(value) ?? 0) + 1)
  const anchors = recorded.filter(
    ({ type, value, place }) =>
      type === 'string' && counts.get(value) === 1 && replayed.get(place)?.value === value,
  )
  return new Set(anchors.map(parentOf))
}

function byPlace(issues: readonly Issue[]): Map<string, Issue[]> {
  const groups = new Map<string, Issue[]>()
  for (const issue of issues)
    groups.set(issue.field.place, [...(groups.get(issue.field.place) ?? []), issue])
  return groups
}

/** Returns undefined if the field stays as it is. @param labels gets those of the bindings that change it */
function translated(
  field: Field,
  keys: readonly Key[],
  find: (key: string) => Binding | undefined,
  labels?: Set<string>,
): string | undefined {
  for (const { text, isRaw } of keys) {
    const { current, label = '' } = find(text) ?? {}
    if (current === undefined) continue
    if (current === (isRaw === true ? field.value : valueOf(field))) return undefined
    labels?.add(label)
    const isUnsafe = field.kind === 'cookie' && isRaw !== true && !COOKIE_VALUE.test(current)
    return isUnsafe ? percentEncoded(current) : current
  }
  if (tokensIn(field).length === 0) return undefined
  const value = field.value.replace(TOKEN, (token) => {
    const { current = token, label = '' } = find(keyOfToken(token)) ?? {}
    if (current !== token) labels?.add(label)
    return current
  })
  return value === field.value ? undefined : value
}

/** Distinctive values inside a longer text, such as a GraphQL query. URLs and JSON have fields of their own. */
function tokensIn({ value, kind }: Field): string[] {
  if (isUrl(value) || (kind !== 'text' && /^\s*(?:\{\s*"|\[)/.test(value))) return []
  return (value.match(TOKEN) ?? []).filter((token) => token !== value && isDistinctive(token))
}

export function labelOf({ kind, name, path, place }: Field): string {
  if (kind === 'json') return pathText(path, false).slice(0, 100)
  const where = place.startsWith('header location')
    ? ' in Location'
    : place.startsWith('link ')
      ? ' in links'
      : ''
  if (kind === 'segment') return `/${name.slice(0, 100)}/:id${where}`
  const what =
    { hidden: 'hidden field', form: 'form field', query: 'parameter' }[kind as string] ?? kind
  return `${what} ${name.slice(0, 100)}${where}`
}
