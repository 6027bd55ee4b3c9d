// `--correlate`: follows the state of one target. companions/traffic/design.md#correlation has the rules and their reasons.
//
// A request goes through three steps. `plan`, in recorded order, looks up the values that it carries and notes those
// that its recorded response gives. `request` replaces the former, once the responses that give them have arrived.
// `finish` reads the latter from the target's response. For a stream, `progress` reads them while it is open.

import { editMessage, fieldsOf } from '../../fields/editor.ts'
import type { Field } from '../../fields/field.ts'
import { isPassword, isSecretName } from '../../fields/names.ts'
import { pathText } from '../../fields/paths.ts'
import { detached, RecentMap } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type HttpRequest, type HttpResponse, pathOf } from '../../http/exchange.ts'
import { valueOf } from '../../http/fingerprints.ts'
import type { Plan } from '../http/planner.ts'
import type { Reply } from '../send/reply.ts'
import { Binding, Bindings } from './binding.ts'
import { type Credential, Credentials, isCredential, isRefusal, isRenamed } from './credentials.ts'
import { GeneratedNames, renamedWords, wordsIn } from './generated-names.ts'
import { isInArray, type Key, keyOfToken, Keys } from './keys.ts'
import { LinkTokens } from './link-tokens.ts'
import { LinkCandidates } from './links.ts'
import { recordedFieldsOf, withMaskedFields, withoutMaskedFields } from './masked.ts'
import { isTimeBound, msOf } from './sync-times.ts'
import type { CorrelationTally } from './tally.ts'
import { tokensIn, translated } from './translation.ts'

const LOGIN_LABELS_BYTES = 64 << 10
const MAX_VALUES = 2_000
/** A value can have several keys, and times are not counted as values. */
const MAX_KEYS = 5 * MAX_VALUES
/** What a failed write gives instead of an id or a token. */
const NO_VALUE = /^(?:[0-]+|-1|null|undefined|none|nil|nan)$/i
const LATER_EVENT = /^(?:event|line) (?!1 )/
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

/** What the recording says about the values of one exchange. */
interface Values {
  readonly number: number
  readonly plan: Plan
  readonly keys: Keys
  /** By key. */
  readonly carried: Map<string, Binding | undefined>
  readonly issues: Issue[]
  /** The first fields of its recorded response. */
  fields: readonly Field[]
  /** The earlier values in its recorded response, by key. The table may forget them before the target responds. */
  repeated: Map<string, Binding> | undefined
}

/** One request to the target. */
export interface Step extends Values {
  readonly credentials: Credentials
  /** Values of `--link` that may explain why its response differs. */
  readonly suggestions: Set<string>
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
  readonly #candidates = new LinkCandidates()
  readonly #names = new GeneratedNames()
  /** The open streams by the number of their step, with what they have delivered. */
  readonly #streams = new Map<number, readonly [Step, Reply]>()
  readonly #isSupplied: (field: Field, route: string) => boolean
  readonly #setByLogins = new RecentMap<true>(LOGIN_LABELS_BYTES)
  readonly #hasBaseline: boolean
  #count = 0
  /** When the first request was recorded. */
  #firstMs = Infinity

  /** @param isSupplied whether a flag gives the value of a request's field */
  constructor(
    tally: CorrelationTally,
    isSupplied: (field: Field, route: string) => boolean = () => false,
    hasBaseline = false,
  ) {
    this.#hasBaseline = hasBaseline
    this.#isSupplied = isSupplied
    this.#tally = tally
  }

  plan(plan: Plan): Step {
    const { request, response } = plan.exchange
    this.#firstMs = Math.min(this.#firstMs, request.beganAt / 1_000)
    const keys = new Keys(pathOf(request), plan.route, this.#tally.links)
    const step: Values = {
      number: this.#count++,
      plan,
      keys,
      carried: new Map(),
      issues: [],
      fields: [],
      repeated: undefined,
    }
    const fingerprints = new Map(request.fingerprints)
    const secrets: Credential[] = []
    for (const field of fieldsOf(withMaskedFields(request))) {
      const own = keys.of(field, fingerprints.get(field.place))
      for (const key of own) this.#carry(step, key, field)
      for (const token of tokensIn(field))
        this.#carry(step, { text: keyOfToken(token), kind: 'distinctive' })
      if (!isCredential(field) || (!isPassword(field) && this.#isSupplied(field, plan.route)))
        continue
      const bindings = own.flatMap(({ text }) => step.carried.get(text) ?? [])
      secrets.push({ field, label: labelOf(field), bindings })
    }
    if (response !== undefined) this.#issue(step, response)
    this.#tally.hasForgotten ||= this.#bindings.hasForgotten
    const issued = step.issues.map(({ binding }) => binding)
    return Object.assign(step, {
      credentials: new Credentials(plan, secrets, issued, this.#hasBaseline, this.#setByLogins),
      suggestions: new Set<string>(),
    })
  }

  /** Whether the request must wait for a response. If so, `wake` is called when it is worth asking again. */
  delays({ number, carried }: Step, wake: () => void): boolean {
    for (const binding of carried.values()) {
      if (binding === undefined || binding.value !== undefined) continue
      const stream = this.#streams.get(binding.firstIssuer)
      if (stream !== undefined) this.progress(...stream)
      if (binding.delays(number, wake)) return true
    }
    return false
  }

  /** The recorded request, with the target's values. @param hasLogin whether a test user's login is supplied */
  request({ plan, keys, carried, credentials, suggestions }: Step, hasLogin = false): HttpRequest {
    credentials.findEarlierSession(carried.values())
    const { request } = plan.exchange
    const fingerprints = new Map(request.fingerprints)
    const [replaced, missing] = [new Set<string>(), new Set<string>()]
    const unfollowed = new Map<string, string | undefined>()
    const edited = editMessage(withMaskedFields(request), (field) => {
      const refused = credentials.refusedValueOf(field)
      if (refused !== undefined) return refused
      const own = keys.of(field, fingerprints.get(field.place))
      const value =
        translated(field, own, (key) => carried.get(key), replaced) ??
        this.#names.translated(field, replaced)
      const bindings = own.flatMap(({ text }) => carried.get(text) ?? [])
      const isGiven = bindings.some(
        ({ source, current }) => source !== 'request' && current !== undefined,
      )
      const rule =
        value === undefined && !isGiven ? this.#candidates.ruleFor(field, plan.route) : undefined
      if (rule !== undefined) suggestions.add(rule)
      // A time from before the recording refers to the snapshot, which every server has.
      if (value === undefined && !isGiven && isTimeBound(field)) {
        const isRecent =
          msOf(field) > this.#firstMs - 1_000 && msOf(field) <= request.beganAt / 1_000
        if (rule !== undefined || isRecent)
          unfollowed.set(`${labelOf(field)} of ${plan.route}`, rule)
      }
      if (value !== undefined || bindings.some(({ current }) => current !== undefined)) return value
      if (bindings.length > 0) missing.add(bindings[0]!.label)
      else if (field.value === MASK && !(hasLogin && field.kind === 'header'))
        this.#tally.addUnknown(labelOf(field), own.length > 0)
      return undefined
    })
    this.#tally.addRequest(replaced, missing)
    for (const [label, rule] of unfollowed) this.#tally.addUnfollowed(label, rule)
    this.#tally.withheld += Number(credentials.isWithheld)
    return withoutMaskedFields(edited)
  }

  /**
   * Takes what a stream has delivered so far, and wakes the requests that wait for it. Events may come in another order than
   * the recorded ones, so after the first, a value is read only once a request needs it and no other response has given it.
   */
  progress(step: Step, reply: Reply): void {
    this.#streams.set(step.number, [step, reply])
    const replayed = fieldsByPlace(reply)
    const issues = step.issues.filter(({ field, binding }) => binding.isUsed || isEarly(field))
    // Without its carried cookies, which later responses may have renewed.
    const part = { ...step, issues, fields: step.fields.filter(isEarly), carried: new Map() }
    this.#learn(part, replayed, undefined)
    this.#learnNames(part, replayed)
    for (const { binding } of issues)
      if (binding.value !== undefined) binding.removeIssuer(step.number)
  }

  /** Lets no request wait for this response any longer. */
  release({ issues, number }: Step): void {
    for (const { binding } of issues) binding.removeIssuer(number)
  }

  /**
   * Call it once for each step, also if there is no reply.
   *
   * @param stable by place, the values that other runs of the recorded version agree on, and that are therefore not generated
   * @returns a function for a comparison, to be called at once if at all
   */
  finish(
    step: Step,
    reply: Reply | undefined,
    stable?: ReadonlyMap<string, string>,
  ): (() => Pairing) | undefined {
    const replayed = fieldsByPlace(reply)
    const pairs = reply === undefined ? [] : this.#learn(step, replayed, stable)
    const { plan, credentials } = step
    const { response } = plan.exchange
    const earlier = isRefusal(reply?.status, plan) ? credentials.earlier : undefined
    for (const { binding } of step.issues) binding.earlier = earlier
    this.release(step)
    this.#streams.delete(step.number)
    if (reply?.status === response?.status) {
      this.#noteChanges(step, replayed)
      if (plan.isWriting) this.#learnNames(step, replayed)
    }
    return response && reply && (() => this.#pairing(step, response, replayed, pairs))
  }

  #learnNames({ plan, fields, issues }: Step, replayed: ReadonlyMap<string, Field>): void {
    let [inRecorded, inReplayed]: (Set<string> | undefined)[] = []
    let issuesAt: Map<string, Issue[]> | undefined
    for (const field of fields) {
      const other = replayed.get(field.place)
      if (other === undefined || other.value === field.value || isCredential(field)) continue
      for (const [word, own] of renamedWords(field.value, other.value)) {
        // A word that was known before, or that has only moved, is not generated here.
        const known = this.#bindings.get(keyOfToken(word))
        if (NO_VALUE.test(own) || (known !== undefined && known.issuedUs <= plan.beganUs)) continue
        inRecorded ??= wordsOf(fields)
        inReplayed ??= wordsOf(replayed.values())
        if (inRecorded.has(own) || inReplayed.has(word)) continue
        const same = (issuesAt ??= byPlace(issues)).get(field.place) ?? []
        const bindings = same.map(({ binding }) => binding)
        this.#names.add(word, own, { label: labelOf(field), bindings })
      }
    }
  }

  #noteChanges({ plan, fields, credentials }: Step, replayed: ReadonlyMap<string, Field>): void {
    for (const field of fields) {
      const other = replayed.get(field.place)
      if (other !== undefined && other.value !== field.value)
        this.#candidates.add(field, other.value, plan.route, plan.isWriting)
      if (other !== undefined || field.kind !== 'cookie') continue
      for (const { kind, name } of replayed.values())
        credentials.hasRenamedCookie ||= kind === 'cookie' && isRenamed(field.name, name)
    }
  }

  #carry(step: Values, key: Key, field?: Field): void {
    if (step.carried.has(key.text)) return
    let binding = this.#bindings.use(key.text)?.at(step.plan.beganUs)
    const isOwn = field !== undefined && field.kind !== 'header' && field.value !== MASK
    if (
      binding === undefined &&
      isOwn &&
      key.kind !== 'renewed' &&
      key.isWeak !== true &&
      key.link === undefined
    ) {
      binding = new Binding('', step.plan.beganUs, 'request')
      binding.value = detached(field.value)
      this.#bindings.set(key, binding)
    }
    if (binding !== undefined) binding.isUsed = true
    step.carried.set(key.text, binding)
  }

  #issue(step: Values, response: HttpResponse): void {
    const fields = recordedFieldsOf(response)
    step.fields = fields.slice(0, MAX_VALUES)
    step.keys.readResponse(fields)
    let count = 0
    const lists = listsIn(fields)
    const fingerprints = new Map(response.fingerprints)
    const made = new Map<string, Binding | undefined>()
    for (const field of fields) {
      const { kind, name, place } = field
      const isPlain = kind === 'header' && !ISSUING_HEADER.test(name) && !isSecretName(name)
      if (isPlain && !this.#tally.links.some((link) => link.isSource(field, step.plan.route)))
        continue
      for (const token of tokensIn(field)) this.#repeat(step, keyOfToken(token))
      const isCreated = step.plan.isWriting && step.keys.isOwnId(field)
      for (const key of step.keys.of(field, fingerprints.get(place))) {
        if (key.isWeak === true) {
          this.#repeat(step, key.text)
          continue
        }
        if (key.link !== 'time' && step.issues.at(-1)?.field !== field) count += 1
        if (count > MAX_VALUES || step.issues.length === MAX_KEYS) {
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
          isGenerated:
            key.link === undefined
              ? isCreated || isToken || isInPage
              : key.link === 'rule' && step.plan.isWriting,
        })
      }
    }
  }

  #repeat(step: Values, key: string): void {
    const known = step.carried.has(key) ? undefined : this.#bindings.get(key)
    if (known !== undefined) (step.repeated ??= new Map()).set(key, known)
  }

  /** Returns undefined if the value is known already, so that this response must agree with it. */
  #bindingFor(
    { plan, carried }: Values,
    key: Key,
    field: Field,
    isCreated: boolean,
  ): Binding | undefined {
    const known = this.#bindings.get(key.text)
    const isRenewed =
      key.kind === 'renewed' || (key.link !== undefined && plan.isWriting && !isInArray(field))
    if (!isRenewed) {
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
    const previous = isRenewed ? known : undefined
    const source = plan.isWriting ? 'write' : 'read'
    const binding = new Binding(detached(labelOf(field)), plan.endedUs, source, previous)
    this.#bindings.set(key, binding)
    return binding
  }

  /** Returns the issues for which the target has another value. */
  #learn(
    { issues, keys, carried, plan, credentials }: Step,
    replayed: ReadonlyMap<string, Field>,
    stable: ReadonlyMap<string, string> | undefined,
  ): Issue[] {
    const textsOf = (fields: Iterable<Field>): Set<string> =>
      new Set([...fields].flatMap((field) => keys.of(field).map(({ text }) => text)))
    let [inRecorded, inReplayed, anchored]: (Set<string> | undefined)[] = []
    const pairs: Issue[] = []
    let tokens: LinkTokens | undefined
    const translate = (field: Field): string | undefined =>
      translated(field, keys.of(field), (text) => this.#bindings.get(text))
    let counted: Field | undefined
    for (const issue of issues) {
      const { field, key, binding, isListed } = issue
      // Masked tokens look alike, so they do not show whether they are listed.
      const isLinkToken =
        (isListed || field.value === MASK) && field.kind === 'query' && key.kind !== 'short'
      const moved = isLinkToken
        ? (tokens ??= new LinkTokens(replayed.values())).counterpartOf(field, translate)
        : undefined
      const other = moved ?? replayed.get(field.place)
      if (other === undefined || other.type !== field.type) continue
      let value = key.isRaw === true ? other.value : valueOf(other)
      const recorded = key.isRaw === true ? field.value : valueOf(field)
      const isState = field.kind === 'cookie' || key.text.startsWith('form ')
      if (value !== recorded && !isState && NO_VALUE.test(value)) continue
      if (value !== recorded && stable?.get(field.place) === field.value) continue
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
      if (
        value !== recorded &&
        replayed.has(field.place) &&
        (binding.value === value || key.kind === 'renewed')
      )
        pairs.push(issue)
    }
    if (credentials.isWithheld) return pairs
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
    { plan, keys, issues, carried, repeated, suggestions }: Step,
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
      const own = keys.of(field)
      // An earlier response has established it under one of its keys.
      const isKnown =
        other !== undefined &&
        own.some(({ text }) => (repeated?.get(text) ?? carried.get(text))?.current === other.value)
      if (isKnown && other.type === field.type) return other.value
      if (same?.some(({ isGenerated }) => isGenerated) === true) return other!.value
      const rule =
        other && /id$/i.test(field.name) && this.#candidates.ruleFor(field, plan.route, other.value)
      if (rule) suggestions.add(rule)
      if (same === undefined) return translated(field, own, find)
      doubt(same, other!.value)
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

const isEarly = ({ place }: Field): boolean => !LATER_EVENT.test(place)

function fieldsByPlace(reply: Reply | undefined): Map<string, Field> {
  return new Map((reply ? fieldsOf(reply) : []).map((field) => [field.place, field]))
}

function wordsOf(fields: Iterable<Field>): Set<string> {
  return new Set([...fields].flatMap(({ value }) => wordsIn(value)))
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
  return Map.groupBy(issues, (issue) => issue.field.place)
}

export function labelOf({ kind, name, path, place }: Field): string {
  if (kind === 'json') return pathText(path, false).slice(0, 100)
  if (kind === 'shown') return 'a token in a page'
  const where = place.startsWith('header location')
    ? ' in Location'
    : place.startsWith('link ')
      ? ' in links'
      : ''
  if (kind === 'segment') return `/${name.slice(0, 100)}/:id${where}`
  const what =
    { hidden: 'hidden field', form: 'form field', query: 'parameter', xml: 'XML field' }[
      kind as string
    ] ?? kind
  return `${what} ${name.slice(0, 100)}${where}`
}
