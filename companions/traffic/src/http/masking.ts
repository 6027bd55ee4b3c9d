// Removes credentials and chosen fields from exchanges before they are shown or stored.

import { Echoes } from '../fields/echoes.ts'
import { FieldEditor, fieldsOf, withBody } from '../fields/editor.ts'
import { editEmbedded } from '../fields/embedded.ts'
import { type Field, percentDecoded } from '../fields/field.ts'
import {
  isDistinctive,
  isPublicName,
  looksGenerated,
  isKeyLike,
  isPassword,
  isPasswordName,
  isSecret,
  isSecretName,
  isSecretSegment,
  SECRET_HINT,
} from '../fields/names.ts'
import { detached } from '../fields/recent-map.ts'
import { MASK, Redaction } from '../fields/redaction.ts'
import { whole } from '../show/units.ts'
import { decodedBody, textOf } from './content.ts'
import {
  type Exchange,
  FIELD_BYTES,
  type Fingerprint,
  type Header,
  headerOf,
  type HttpMessage,
  isWriting,
  MASKED_BODY,
  MASKED_QUERY,
  type RequestHead,
} from './exchange.ts'
import { Fingerprints, isDummyPassword, valueOf } from './fingerprints.ts'
import { GeneratedWords } from './generated-words.ts'
import { mentionedSecrets } from './mentioned-secrets.ts'
import { PasswordInputs } from './password-inputs.ts'
import { withoutRepeatedCookies } from './repeated-cookies.ts'
import { type RouteOf, routesWith } from './route.ts'
import { mayHoldSecretByPath } from './secret-paths.ts'
import { searchableText, unlocatedSecret } from './unlocated-secrets.ts'

const CREDENTIALS = ['authorization', 'proxy-authorization', 'cookie', 'set-cookie']
/** Headers that hold no secret, which saves looking at most of them. */
const PLAIN_HEADER =
  /^(?:accept|content-(?!location)|sec-(?!websocket-protocol)|cache-control$|connection$|date$|host$|server$|user-agent$|vary$)/
/** Without a query, and without a segment that is long enough for a token. */
const PLAIN_PATH = /^(?:\/[^/?#@]{0,15})+$/
/** The `user:password` of an absolute URL. */
const USER_INFO = /^(https?:\/\/)[^/?]*@/i
const URL_LOGIN = /:\/\/[^\s/@]{1,320}@/
/** Not searched for secrets: code and media. */
const ASSET = /^\s*(?:\w+\/(?:x-)?(?:java|ecma)script|text\/css|(?:image|font|audio|video)\/)/i
/** Formats in which a secret need not have a readable name. */
const OPAQUE = /protobuf|grpc|thrift|avro|octet-stream|zip|compressed/i
/** While secrets are kept, larger bodies are not searched for the tokens that later requests carry. */
const MAX_SEARCHED_BYTES = 256 << 10
const MAX_CLEAR_FINGERPRINTS = 32
const MAX_NAMES = 50
/** A name is shortened only when it is shown, since a secret in it would not be recognised once it is cut. */
const MAX_NOTED_CHARS = 16_384
const MAX_SHOWN_CHARS = 100
const MAX_KNOWN_CHARS = 1 << 20

export interface MaskingOptions {
  /** Whether Authorization and cookies are left as they are. */
  readonly keepsCredentials: boolean
  /** Further headers to mask. */
  readonly redactedHeaders: readonly string[]
  /** Paths of fields in bodies and queries. */
  readonly redacted: readonly string[]
  /** Whether fields and headers with the usual names of secrets are masked. They are, unless credentials are kept. */
  readonly redactsSecrets?: boolean
  readonly routes?: readonly string[]
}

interface MaskingSetup {
  /** Whether the exchanges may be replayed, which needs fingerprints, rather than only shown. */
  readonly isStored?: boolean
  /** Has masked the same exchanges. Its values are then masked from the first exchange on. */
  readonly firstPass?: Masking
  /** Whether further exchanges come from a pipe, which the first pass has not read. */
  readonly hasPipe?: boolean
}

type Writable<T> = { -readonly [K in keyof T]: T[K] }

/** What is known while one message is masked. */
interface Pass {
  readonly request: RequestHead
  readonly route: string
  /** Whether it is the response to a write, such as a login. */
  readonly mayIssueTokens: boolean
  readonly fingerprints: Fingerprint[]
  /** Set while the fields of a header are visited that is masked whole. */
  isAllMasked: boolean
}

export class Masking {
  /** The exchanges in which it has masked credentials. */
  credentialCount = 0
  /** Whether an exchange that `apply` returns may have a value that a later one shows to be a secret. */
  readonly needsSecondPass: boolean
  readonly #options: MaskingOptions
  readonly #headers: ReadonlySet<string>
  readonly #unusedHeaders: Set<string>
  readonly #redaction: Redaction
  readonly #routeOf: RouteOf
  readonly #isStored: boolean
  readonly #fingerprints: Fingerprints
  /** The names of fields that repeat a masked value. */
  readonly #leaks = new Set<string>()
  /** The headers that have the value of a masked cookie. A second pass does not look for those again. */
  readonly #cookieHeaders = new Set<string>()
  readonly #keyNames = new Set<string>()
  /** The places that still repeat a masked value, and the fields whose values cannot be searched for. */
  readonly #repeats = new Set<string>()
  readonly #unsearched = new Set<string>()
  /** By a secret's name, the routes whose bodies have it without a masked value. */
  readonly #mentions = new Map<string, Set<string>>()
  /** The routes whose path names a secret, and that still have readable values. */
  readonly #secretPaths = new Set<string>()
  /** Undefined if at most Authorization and cookies are masked, which changes no body. */
  readonly #echoes: Echoes | undefined
  /** Those that were masked because they look like secrets. */
  readonly #maskedNames = new Set<string>()
  /** The fingerprints of recent Cookie headers, which a client repeats in every request. */
  readonly #cookies = new Map<string, readonly Fingerprint[]>()
  /** Set while secrets are masked in exchanges that are stored. */
  #words: GeneratedWords | undefined
  readonly #keepsUsers: boolean
  readonly #passwordInputs = new PasswordInputs()
  #cookieChars = 0
  #assets = 0
  #pagesWithImages = 0
  #wholeBodies = 0
  #opaqueBodies = 0
  #hasSeenCredentials = false

  constructor(
    options: MaskingOptions,
    { isStored = false, firstPass, hasPipe = false }: MaskingSetup = {},
  ) {
    const {
      keepsCredentials,
      redactedHeaders,
      redacted,
      redactsSecrets = !keepsCredentials,
    } = options
    const named = redactedHeaders.flatMap((names) => names.toLowerCase().split(','))
    this.#options = { keepsCredentials, redactedHeaders, redacted, redactsSecrets }
    this.#unusedHeaders = new Set(named.map((name) => name.trim()))
    this.#headers = new Set([...(keepsCredentials ? [] : CREDENTIALS), ...this.#unusedHeaders])
    this.#redaction = new Redaction(redacted)
    this.#routeOf = routesWith(options.routes)
    this.#isStored = isStored
    this.#keepsUsers =
      isStored && !this.#unusedHeaders.has('authorization') && redacted.length === 0
    if (redactsSecrets && isStored) this.#words = new GeneratedWords()
    if (redactsSecrets || redacted.length + named.length > 0)
      this.#echoes = firstPass === undefined ? new Echoes() : firstPass.#echoes
    this.needsSecondPass = this.#echoes !== undefined && (firstPass === undefined || hasPipe)
    this.#fingerprints = new Fingerprints(
      (name) => note(this.#leaks, name),
      firstPass && firstPass.#fingerprints,
    )
  }

  /** Whether it has masked a value that it also looks for in other places. */
  get hasMaskedValues(): boolean {
    return this.#echoes?.isEmpty === false
  }

  /** The lines of the report that say where a masked value may still be readable. */
  get repeatWarnings(): string[] {
    const advice =
      '--redact masks a field and --redact-header a header; for other places, edit the output of tsq recording cat, which is a recording too'
    return [
      this.#repeats.size > 0 &&
        `a masked value, or an ordinary word or number that equals it, is still readable (${advice}): ${this.#listed(this.#repeats)}`,
      this.#unsearched.size > 0 &&
        `masked values below 4 or above 8,192 characters were not searched for, so look for copies of these fields before you share the output (${advice}): ${this.#listed(this.#unsearched)}`,
      this.#echoes?.hasForgotten === true &&
        'there were too many masked values to remember, so some may be readable in other exchanges; keep the output private, or record a shorter time',
    ].filter((line) => line !== false)
  }

  /** A route or a name can have a value that was found to be a secret after it was noted. */
  #listed(names: ReadonlySet<string>): string {
    const conceal = (text: string): string => this.#echoes?.conceal(text) ?? text
    const shown = [...names].map((given) => {
      const name = conceal(given)
      const decoded = percentDecoded(name)
      return (conceal(decoded) === decoded ? name : conceal(decoded)).slice(0, MAX_SHOWN_CHARS)
    })
    return [...new Set(shown)].join(', ')
  }

  /** What was masked, and what was not although the user may think so. One line each. */
  get report(): string[] {
    const counts = {
      'exchanges with masked Authorization or cookies (--keep-credentials keeps them)':
        this.#isStored ? this.credentialCount : 0,
      'bodies masked entirely because their fields cannot be located': this.#wholeBodies,
      'binary bodies that may still hold secrets (--redact masks them entirely)':
        this.#opaqueBodies,
      'scripts, styles and media not examined for secrets': this.#assets,
      'bodies with embedded images, such as QR codes, that were not examined':
        this.#pagesWithImages,
    }
    const names = {
      'secrets that were masked (--keep-credentials keeps them)': this.#maskedNames,
      'values that are masked elsewhere are in clear text (--redact masks a field)': new Set([
        ...this.#leaks,
        ...this.#cookieHeaders,
      ]),
      'values that look generated, and may be credentials, are in clear text (--redact masks a field)':
        this.#keyNames.difference(this.#leaks),
    }
    return [
      ...Object.entries(counts).flatMap(([text, n]) => (n > 0 ? [`${text}: ${whole(n)}`] : [])),
      ...[...this.#mentions].map(
        ([name, routes]) =>
          `read these bodies before you share them, since they mention "${name}": ${this.#listed(routes)}`,
      ),
      ...(this.#secretPaths.size > 0
        ? [
            `read these exchanges before you share them, since their paths name a secret (--redact masks a field): ${this.#listed(this.#secretPaths)}`,
          ]
        : []),
      ...this.repeatWarnings,
      ...this.#redaction.warnings,
      ...[...this.#unusedHeaders].map((name) => `--redact-header=${name} matched no header`),
      ...Object.entries(names).flatMap(([text, set]) =>
        set.size > 0 ? [`${text}: ${this.#listed(set)}`] : [],
      ),
    ]
  }

  apply(given: Exchange): Exchange {
    const masked = this.#withoutSecrets(given)
    const isReported = this.#isStored || this.#echoes !== undefined
    if (this.#options.redactsSecrets && mayHoldSecretByPath(masked))
      note(this.#secretPaths, this.#labelOf(masked.request))
    if (!this.#hasSeenCredentials) return masked
    return withoutRepeatedCookies(given, masked, (header) => {
      if (isReported) note(this.#cookieHeaders, header)
    })
  }

  #withoutSecrets({ connection, request, response }: Exchange): Exchange {
    this.#hasSeenCredentials = false
    this.#echoes?.beginExchange(!this.needsSecondPass)
    const route = this.#redaction.isEmpty ? '' : this.#routeOf(request)
    const masked = {
      connection,
      request: this.#mask(request, request, route, false),
      response: response && this.#mask(response, request, route, isWriting(request.method)),
    }
    if (this.#hasSeenCredentials) this.credentialCount += 1
    if (this.#echoes === undefined) return masked
    const result = this.#withoutEchoes(masked, this.#echoes)
    if (!this.#options.redactsSecrets) return result
    this.#nameWordsIn(result)
    for (const message of messagesOf(result)) {
      const body = isAsset(message) ? undefined : decodedBody(message)
      if (body === undefined) continue
      const text = searchableText(body)
      this.#nameMentionsIn(text, result.request)
      if (this.#words !== undefined && /data:image\/(?!svg)/.test(text)) this.#pagesWithImages += 1
    }
    return result
  }

  /**
   * Masks all values that are known by now in the exchanges that `apply` has returned. The report then names only what is
   * still readable.
   *
   * @param revisit passes those exchanges to `mask`, which returns the same object if it changes nothing. It resolves to
   * whether all of them were replaced.
   */
  async secondPass(
    revisit: (mask: (exchange: Exchange) => Exchange) => Promise<boolean>,
  ): Promise<void> {
    const echoes = this.#echoes
    if (echoes === undefined) return
    const earlier = [this.#leaks, this.#keyNames, this.#repeats].map(
      (names) => [names, [...names]] as const,
    )
    for (const [names] of earlier) names.clear()
    this.#words &&= new GeneratedWords()
    echoes.beginExchange(true)
    const isComplete = await revisit((exchange) => {
      const result = this.#withoutEchoes(exchange, echoes)
      this.#nameKeysIn(result)
      this.#nameWordsIn(result)
      return result
    })
    if (isComplete && !echoes.hasForgotten) return
    for (const [names, before] of earlier) for (const name of before) note(names, name)
  }

  #withoutEchoes(given: Exchange, echoes: Echoes): Exchange {
    const fingerprintOf = (value: string): string | undefined =>
      this.#isStored ? this.#fingerprints.ofRepeated(value) : undefined
    const request = echoes.mask(given.request, fingerprintOf)
    const response = given.response && echoes.mask(given.response, fingerprintOf)
    for (const part of echoes.leftIn(request))
      note(this.#repeats, `${part} of ${this.#labelOf(request)}`)
    for (const part of response ? echoes.leftIn(response) : [])
      note(this.#repeats, `${part} of the response to ${this.#labelOf(request)}`)
    const isSame = request === given.request && response === given.response
    return isSame ? given : { ...given, request, response }
  }

  #nameKeysIn(exchange: Exchange): void {
    for (const message of messagesOf(exchange)) {
      const examined = isAsset(message) ? { ...message, body: Buffer.alloc(0) } : message
      for (const field of fieldsOf(examined)) {
        const { kind, name } = field
        const isExempt = kind === 'cookie' || (kind === 'header' && PLAIN_HEADER.test(name))
        if (!isExempt) this.#nameIfKey(field, isSecret(field), exchange)
      }
    }
  }

  #nameIfKey(field: Field, looksSecret: boolean, where: Pick<Pass, 'request'>): void {
    if (!this.#options.redactsSecrets) return
    const isKey = !looksSecret && isKeyLike(field)
    if (isKey) note(this.#keyNames, this.#nameOf(field, where))
    if (isKey || (field.kind !== 'segment' && isPublicName(field.name)))
      this.#words?.skip(field.value)
  }

  #nameMentionsIn(text: string, request: RequestHead): void {
    for (const found of mentionedSecrets(text)) {
      const name = this.#mentions.size < MAX_NAMES || this.#mentions.has(found) ? found : 'secret'
      if (!this.#mentions.has(name)) this.#mentions.set(detached(name), new Set())
      note(this.#mentions.get(name)!, this.#labelOf(request))
    }
  }

  /** Looks at what is left after all masking, so that no place of a text is passed over. */
  #nameWordsIn({ request, response }: Exchange): void {
    if (this.#words === undefined) return
    const name = (where: string, text: string): void => {
      if (this.#words!.hasNew(text)) note(this.#keyNames, `${where} ${this.#labelOf(request)}`)
    }
    name('the URL of', request.target)
    for (const message of response ? [request, response] : [request]) {
      for (const header of message.headers)
        if (!PLAIN_HEADER.test(nameOf(header)) && !isPublicName(nameOf(header)))
          name(
            `the header ${nameOf(header)} of`,
            CREDENTIALS.includes(nameOf(header)) ? '' : header[1],
          )
      const body = isAsset(message) ? undefined : decodedBody(message)
      const text = (body && textOf(body)) ?? ''
      name(message === request ? 'the body of' : 'the response to', text)
    }
  }

  /** The route, without any token that it has. */
  #labelOf(request: RequestHead): string {
    return this.#routeOf(request).replace(/[^/ ]{16,}/g, (one) =>
      isDistinctive(one) || looksGenerated(one) ? ':id' : one,
    )
  }

  #mask<M extends HttpMessage & { readonly target?: string }>(
    given: M,
    request: RequestHead,
    route: string,
    mayIssueTokens: boolean,
  ): M {
    const pass: Pass = {
      request,
      route,
      mayIssueTokens,
      fingerprints: [],
      isAllMasked: false,
    }
    const editor = new FieldEditor((field) => this.#visit(field, pass))
    const names: string[] = []
    const mask = (header: Header): Header => {
      const value = this.#headerValue(header, editor, pass)
      if (value === header[1]) return header
      names.push(nameOf(header))
      return [header[0], value]
    }
    // Headers come first, so that a session is known when the target or the body repeats it.
    const message: Writable<HttpMessage> & { target?: string } = { ...given }
    message.headers = given.headers.map(mask)
    if (given.trailers.length > 0) message.trailers = given.trailers.map(mask)
    if (given.target !== undefined && !PLAIN_PATH.test(given.target)) {
      const target = editor.url(given.target, 'target')
      if (target !== given.target) names.push(MASKED_QUERY)
      message.target = this.#withoutUserInfo(target)
    }
    const body = this.#maskedBody(given, editor, pass)
    if (body !== undefined) {
      Object.assign(message, withBody(message, body))
      if (given.flaw === undefined) message.bodyBytes = body.length
      names.unshift(MASKED_BODY)
    }
    if (names.length > 0) message.masked = [...new Set([...given.masked, ...names])]
    if (this.#isStored && pass.fingerprints.length > 0) {
      const earlier = given.fingerprints
      message.fingerprints = earlier
        ? [...new Map([...pass.fingerprints, ...earlier])]
        : pass.fingerprints
    }
    return message as M
  }

  #headerValue(header: Header, editor: FieldEditor, pass: Pass): string {
    const name = nameOf(header)
    const isCredential = CREDENTIALS.includes(name)
    const isChosen =
      this.#headers.has(name) ||
      (this.#options.redactsSecrets === true && !isCredential && isSecretName(name))
    if (!isChosen) {
      const isPlain =
        isCredential ||
        PLAIN_HEADER.test(name) ||
        (name === 'referer' && PLAIN_PATH.test(header[1].replace(/^https?:\/\/[^/?#]*/, '')))
      if (isPlain) return header[1]
      const [, value] = editor.header(header)
      return this.#options.redactsSecrets === true ? this.#fingerprints.maskRepeats(value) : value
    }
    this.#unusedHeaders.delete(name)
    if (header[1] === MASK) return MASK
    this.#hasSeenCredentials ||= isCredential
    const known = name === 'cookie' ? this.#cookies.get(header[1]) : undefined
    if (known !== undefined) {
      pass.fingerprints.push(...known)
      return MASK
    }
    const from = pass.fingerprints.length
    pass.isAllMasked = true
    editor.header(header)
    pass.isAllMasked = false
    if (name === 'cookie') this.#rememberCookies(header[1], pass.fingerprints.slice(from))
    return MASK
  }

  #rememberCookies(value: string, fingerprints: readonly Fingerprint[]): void {
    if (this.#cookieChars > MAX_KNOWN_CHARS) {
      this.#cookies.clear()
      this.#cookieChars = 0
    }
    this.#cookies.set(detached(value), fingerprints)
    this.#cookieChars += value.length + FIELD_BYTES * (1 + fingerprints.length)
  }

  #visit(given: Field, pass: Pass): string | undefined {
    const field = this.#passwordInputs.classified(given)
    const { keepsCredentials, redactsSecrets } = this.#options
    const isChosen = pass.isAllMasked || this.#isChosen(given, pass.route)
    if (field.value === MASK) return undefined
    const looksSecret = !isChosen && (isSecret(field) || isSecretSegment(field))
    if (
      isChosen ||
      (redactsSecrets && (looksSecret || this.#fingerprints.isMaskedElsewhere(field)))
    ) {
      this.#remember(field, isChosen && !pass.isAllMasked)
      if (looksSecret) note(this.#maskedNames, this.#nameOf(field, pass))
      const user = this.#keepsUsers ? this.#fingerprints.ofBasicUser(field) : undefined
      if (user !== undefined) pass.fingerprints.push(user)
      const fingerprint = field.type === 'number' ? undefined : this.#fingerprints.ofMasked(field)
      if (fingerprint !== undefined) pass.fingerprints.push([field.place, fingerprint])
      return MASK
    }
    if (!this.#isStored || field.value === '' || this.#echoes?.has(field.value)) return undefined
    this.#nameIfKey(field, looksSecret, pass)
    const masksNothing = keepsCredentials && this.#redaction.isEmpty && this.#headers.size === 0
    if (masksNothing && !redactsSecrets) return undefined
    // With `--redact`, a page is masked entirely, and only fingerprints connect its hidden fields with a form.
    const mayBeToken =
      field.kind === 'shown' ||
      (pass.mayIssueTokens && field.kind === 'json' && field.value.length >= 16) ||
      (!this.#redaction.isEmpty && (field.kind === 'hidden' || field.kind === 'form'))
    if (!looksSecret && pass.fingerprints.length >= MAX_CLEAR_FINGERPRINTS) return undefined
    const fingerprint = this.#fingerprints.ofClear(
      field,
      mayBeToken,
      field.kind === 'shown' ? this.#nameOf(field, pass) : field.name,
    )
    if (fingerprint !== undefined) pass.fingerprints.push([field.place, fingerprint])
    return undefined
  }

  #nameOf({ kind, name }: Field, { request }: Pick<Pass, 'request'>): string {
    if (kind === 'shown') return `the page ${this.#labelOf(request)}`
    if (kind === 'segment') return `a path in ${this.#labelOf(request)}`
    return name || 'a whole body'
  }

  #remember(field: Field, isNamed: boolean): void {
    if (this.#echoes === undefined) return
    const { kind, name, place } = field
    // Other cookies hold such things as a language or a user's name.
    const isSession = isSecretName(name) || /sess/i.test(name) || looksGenerated(valueOf(field))
    if (kind === 'cookie' && !isSession) return
    this.#searchFor(valueOf(field), name, isNamed || isPassword(field))
    if (kind === 'header' && / basic$/i.test(place)) {
      const login = Buffer.from(field.value, 'base64').toString()
      const password = login.replace(/^[^:]*:/, '')
      this.#searchFor(password, name, !isDummyPassword(password))
    }
  }

  #searchFor(value: string, name: string, isCertain: boolean): void {
    if (!this.#echoes!.add(value, isCertain)) note(this.#unsearched, name || 'a whole body')
  }

  #isChosen({ kind, name, path }: Field, route: string): boolean {
    if (this.#redaction.isEmpty) return false
    if (kind === 'json') return this.#redaction.covers(path, route)
    const isParameter = kind === 'query' || kind === 'form' || kind === 'hidden' || kind === 'input'
    return isParameter && this.#redaction.coversParameter(name, path, route)
  }

  /** Returns undefined if the body stays as it is. */
  #maskedBody(message: HttpMessage, editor: FieldEditor, pass: Pass): Buffer | undefined {
    const { body, flaw, headers } = message
    if (body.length === 0 || (body.length === MASK.length && body.toString() === MASK))
      return undefined
    if (!this.#redaction.isEmpty) {
      const edited = flaw === undefined ? editor.body(message) : undefined
      if (edited?.format === 'fields') return edited.body
      // A chosen field could be anywhere in it. The place of a link has the link's text.
      const kept = pass.fingerprints.filter(([place]) =>
        /^(?:cookie|header|target|hidden \S+$)/.test(place),
      )
      pass.fingerprints.splice(0, Infinity, ...kept)
      return this.#maskAll()
    }
    const { redactsSecrets } = this.#options
    if (!redactsSecrets && !this.#isStored) return undefined
    if (isAsset(message)) {
      this.#assets += Number(redactsSecrets)
      return undefined
    }
    if (!redactsSecrets && body.length > MAX_SEARCHED_BYTES) return undefined
    const type = headerOf(headers, 'content-type') ?? ''
    const plain = decodedBody(message)
    if (plain === undefined) return redactsSecrets ? this.#maskAll() : undefined
    const text = searchableText(plain)
    if (/html/i.test(type)) this.#passwordInputs.learn(text)
    const isSearched =
      redactsSecrets === true ||
      pass.mayIssueTokens ||
      (!this.#passwordInputs.isEmpty && /form/i.test(type))
    if (!isSearched && !SECRET_HINT.test(text) && !URL_LOGIN.test(text)) return undefined
    const edited = editor.body(withBody(message, plain))
    // The visit has taken the fingerprints of tokens.
    if (!redactsSecrets) return undefined
    if (unlocatedSecret(edited, text, type) === undefined) {
      if (OPAQUE.test(type.split(';', 1)[0]!) || edited.format === 'opaque') this.#opaqueBodies += 1
      return this.#withoutRepeats(edited.body, plain, pass)
    }
    editEmbedded(textOf(plain) ?? text, (key, value) => {
      this.#searchFor(value, key, isPasswordName(key))
      return undefined
    })
    return this.#maskAll()
  }

  /** A masked value may also stand in running text, or in that of a link, which is part of the link's place. */
  #withoutRepeats(
    edited: Buffer | undefined,
    original: Buffer,
    { fingerprints }: Pass,
  ): Buffer | undefined {
    const text = (edited ?? original).toString('latin1')
    const masked = this.#fingerprints.maskRepeats(text)
    if (masked === text) return edited
    for (const [i, [place, hash]] of fingerprints.entries())
      fingerprints[i] = [this.#fingerprints.maskRepeats(place), hash]
    return Buffer.from(masked, 'latin1')
  }

  #maskAll(): Buffer {
    this.#wholeBodies += 1
    return Buffer.from(MASK)
  }

  #withoutUserInfo(target: string): string {
    if (this.#options.keepsCredentials) return target
    const masked = target.replace(USER_INFO, `$1${MASK}@`)
    this.#hasSeenCredentials ||= masked !== target
    return masked
  }
}

function messagesOf({ request, response }: Exchange): HttpMessage[] {
  return response === undefined ? [request] : [request, response]
}

function note(names: Set<string>, name: string): void {
  if (!names.has(name))
    names.add(names.size < MAX_NAMES ? detached(name.slice(0, MAX_NOTED_CHARS)) : 'and others')
}

/** Some APIs send JSON as `text/javascript`. */
function isAsset({ headers, body }: HttpMessage): boolean {
  const type = headerOf(headers, 'content-type') ?? ''
  return ASSET.test(type) && !/^\[?\{\s*"/.test(body.toString('latin1', 0, 16))
}

/** Some servers accept white space before the colon. */
function nameOf([name]: Header): string {
  return name.trimEnd().toLowerCase()
}
