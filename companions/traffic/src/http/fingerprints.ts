// Fingerprints show which masked values were equal, so that `--correlate` can follow a session that the recording does
// not contain. They are keyed hashes, and the key never leaves this process, so no guess can be checked against one.

import { createHmac, randomBytes } from 'node:crypto'

import { type Field, percentDecoded } from '../fields/field.ts'
import { isDistinctive, isPassword, isSecret, isSecretName } from '../fields/names.ts'
import { detached, RecentMap } from '../fields/recent-map.ts'
import { MASK } from '../fields/redaction.ts'
import type { Fingerprint, HttpMessage } from './exchange.ts'

const REMEMBERED_BYTES = 8 << 20
const FINGERPRINT_CHARS = 16
const TOKEN = /[\w-][\w.-]{14,}[\w-]/g
const BASE64 = /[\w+/-]{16,}={0,2}/g
/** The start of the place that names the user of a Basic login. */
const BASIC_USER = 'basic user '
const USER_NAME =
  /^(?:[\p{L}\d._-]{1,15}|[\p{L}]{1,15}[._-][\p{L}._-]{1,30}|[\w.+-]{1,64}@[\w.-]{1,64})$/u

interface Seen {
  readonly fingerprint: string
  /** Whether it was masked as a session or another secret, rather than as any cookie. */
  isSecret: boolean
  isMasked: boolean
  /** The name of a field that has it unmasked. */
  clearIn: string | undefined
}

export class Fingerprints {
  readonly #key: Buffer
  readonly #firstPass: Fingerprints | undefined
  readonly #seen = new RecentMap<Seen>(REMEMBERED_BYTES)
  readonly #onLeak: (name: string) => void

  /**
   * @param onLeak called with a field that has in clear text what is masked elsewhere
   * @param firstPass has seen the same exchanges, and so knows the values that later ones mask
   */
  constructor(onLeak: (name: string) => void, firstPass?: Fingerprints) {
    this.#key = firstPass === undefined ? randomBytes(32) : firstPass.#key
    this.#firstPass = firstPass
    this.#onLeak = onLeak
  }

  /** Undefined for a password: which users have the same one is a secret too. */
  ofMasked(field: Field): string | undefined {
    if (field.value === '' || isPassword(field) || / basic$/i.test(field.place)) return undefined
    const seen = this.#see(field)
    seen.isMasked = true
    const isSession =
      field.kind !== 'cookie' || isSecretName(field.name) || /sess/i.test(field.name)
    seen.isSecret ||= isSession && isDistinctive(valueOf(field))
    if (seen.isSecret && seen.clearIn !== undefined) this.#onLeak(seen.clearIn)
    return seen.fingerprint
  }

  /**
   * Names the user of a Basic login, so that a replay can choose a test account. Some APIs take a
   * key as the user's name, with a dummy password. Such a name is not kept.
   */
  ofBasicUser({ place, value }: Field): Fingerprint | undefined {
    if (!/^header authorization basic$/i.test(place)) return undefined
    const [, user = '', password = ''] =
      /^([^:]*):(.*)$/s.exec(Buffer.from(value, 'base64').toString()) ?? []
    if (isDummyPassword(password) || user === password || !USER_NAME.test(user)) return undefined
    return [BASIC_USER + user, this.#hash(BASIC_USER + user)]
  }

  /** The one that {@link ofMasked} has returned for this value. */
  ofRepeated(value: string): string | undefined {
    const seen = this.#seen.get(value)
    return seen?.isMasked === true ? seen.fingerprint : this.#firstPass?.ofRepeated(value)
  }

  /** Whether the value of this field was masked as a secret elsewhere. */
  isMaskedElsewhere({ value }: Field): boolean {
    return value.length >= 8 && this.#seen.get(value)?.isSecret === true
  }

  /** Masks such values wherever a text has them. */
  maskRepeats(text: string): string {
    const mask = (value: string): string =>
      this.#seen.get(value)?.isSecret === true ? MASK : value
    return text.replace(BASE64, mask).replace(TOKEN, mask)
  }

  /**
   * A field that stays in clear text needs one only if its value is masked elsewhere, or may be later.
   *
   * @param mayBeToken whether a distinctive value in its place is often a credential
   */
  ofClear(field: Field, mayBeToken: boolean, label = field.name): string | undefined {
    const { value, kind } = field
    if (kind === 'text' || isPassword(field)) return undefined
    const isWanted =
      isSecret(field) ||
      (isDistinctive(value) && (mayBeToken || this.#seen.get(value) !== undefined))
    if (!isWanted) return undefined
    const seen = this.#see(field)
    seen.clearIn ??= kind === 'segment' ? 'the path of a URL' : detached(label)
    if (seen.isSecret) this.#onLeak(seen.clearIn)
    return seen.fingerprint
  }

  #see(field: Field): Seen {
    const value = valueOf(field)
    let seen = this.#seen.get(value)
    if (seen !== undefined) return seen
    seen = {
      fingerprint: this.#hash(value),
      isSecret: false,
      isMasked: false,
      clearIn: undefined,
    }
    this.#seen.set(value, seen)
    return seen
  }

  #hash(value: string): string {
    const hash = createHmac('sha256', this.#key).update(value).digest('base64url')
    return hash.slice(0, FINGERPRINT_CHARS)
  }
}

/** Whether it only fills the place of the password in a Basic login whose user is a key. */
export function isDummyPassword(password: string): boolean {
  return password.length < 2 || /^(?:x-oauth-basic|api_token|x+)$/i.test(password)
}

export function basicUserOf({ fingerprints }: HttpMessage): string | undefined {
  return fingerprints?.find(([place]) => place.startsWith(BASIC_USER))?.[0].slice(BASIC_USER.length)
}

/** A script that copies a cookie into a header decodes it. */
export function valueOf({ kind, value }: Field): string {
  return kind === 'cookie' ? percentDecoded(value.replace(/^"(.*)"$/, '$1')) : value
}
