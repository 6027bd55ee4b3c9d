// What the name and the look of a value say about it.

import { isJsonObject } from '@tsq/daemon/json'

import type { Field } from './field.ts'
import { nameOf, type Step } from './paths.ts'

const PASSWORD =
  /(?:pass(?:word|wd|phrase|code)|(?:^|_)(?:pass|pwd|pw|pin|otp|totp|cvv|cvc|ssn)|card_?number)(?:_?(?:\d|confirm(?:ation)?|again|repeat|hash|new|old))?$/
/** A nonce may have any prefix, as in `_wpnonce`, except those that make French words. */
const TOKEN =
  /(?:token|secret|(?:api|access|secret|private|auth|session|subscription)_?key|sess(?:ion)?_?id|authorization(?:_header)?|(?:otp|mfa|2fa)_?(?:seed|key)|(?<!an|^e|_e)nonce|(?:^|_)(?:jwt|[cx]srf|sid|session|auth|credential|signature|code_verifier))$/
/** Every string inside such a field is a secret. */
const SECRETS =
  /(?:^|_)(?:tokens|secrets?|credentials|passwords|api_?keys|(?:recovery|backup)_codes)$/
/** Parts of a secret that is an object, as in `password[first]`. */
const PART = /^(?:value|first|second|old|new|current|confirm|confirmation)$/
/** `step2` names another page than `step1`, not another row. */
const NUMBERED_PAGE = /^(?:page|step|stage|error|status|level|oauth)[-_]?\d+$/i
/** The keys of a name-value pair. */
const PAIR_KEYS = [
  ['name', 'value'],
  ['key', 'value'],
  ['Name', 'Value'],
  ['Key', 'Value'],
  // JSON Patch, SCIM, and the errors of validators.
  ['path', 'value'],
  ['field', 'value'],
  ['param', 'value'],
  ['property', 'value'],
  ['field', 'rejectedValue'],
  ['loc', 'input'],
] as const
const JWT = /^eyJ[\w-]+\.[\w-]+\.[\w-]*$/
const DATE = /^\d{4}-\d\d-\d\d(?:$|[T_ ])/
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i
/** Random values under these names are usually public. */
const PUBLIC =
  /(?:^|_)(?:(?:[ug]u)?ids?|hash|sha\d*|md5|digest|checksum|etag|match|commit|cursor|ver|version|trace\w*|(?:idempotency|public)_key)$/
/** The value of a checkbox or a radio button. */
const SWITCH = /^(?:true|false|on|off|yes|no|0|1)$/i
/** With a value of {@link SWITCH}, a name such as `usable_password` or `show_token` is no secret. */
const SWITCH_NAME =
  /(?:^|_)(?:usable|has|is|use|show|hide|send|set|change|reset|remember|require[sd]?|enabled?|generate|keep|with|include|save|store|no|needs?|allow|force|update)_/
/** What follows such a word in a path lets its holder into an account. */
const SECRET_PATH = /[/_-](?:reset|recover|verif|confirm|activat|magic)/i
const MAX_TOKEN_CHARS = 8_192

/** A text without this has no field that {@link isSecret}. */
export const SECRET_HINT =
  /pass|pw|token|secret|key|sess|auth|jwt|[cx]srf|sid|credential|signature|nonce|code|pin|otp|mfa|2fa|bearer|basic|cv[vc]|ssn|card|eyJ/i

/** `X-Api-Key` and `apiKey` become `x_api_key` and `api_key`. */
export function snakeCase(name: string): string {
  return name
    .replace(/([a-z\d])([A-Z])/g, '$1_$2')
    .replace(/[^\p{L}\p{N}]+/gu, '_')
    .toLowerCase()
}

/** A secret that a person knows. No response supplies it, and it can be guessed. */
export function isPassword(field: Field): boolean {
  const { path } = field
  if (field.kind === 'xml')
    return path.some((step) => isPasswordName(String(step))) && !isSwitch(field)
  const name = ownName(field)
  return isPasswordName(PART.test(name) ? nameOf(path.slice(0, -1)) : name) && !isSwitch(field)
}

export function isPasswordName(name: string): boolean {
  return PASSWORD.test(snakeCase(name))
}

function isSwitch(field: Field): boolean {
  if (!SWITCH.test(field.value)) return false
  return /^(?:true|false)$/i.test(field.value)
    ? !/^pass(?:word|wd)?\d?$/i.test(ownName(field))
    : SWITCH_NAME.test(snakeCase(ownName(field)))
}

function ownName({ kind, name, path }: Field): string {
  return kind === 'json' ? name : nameOf(path)
}

/**
 * Recognises a secret whose name is data: `{"name": "password", "value": …}`, or `["password", …]` in a list.
 *
 * @param at the key or index of the JSON value in its parent
 * @returns the secret's name, and the key or index of its value
 */
export function secretPairOf(
  value: unknown,
  at: Step | undefined,
): { name: string; step: Step } | undefined {
  if (Array.isArray(value)) {
    const name: unknown = value.length === 2 && typeof at === 'number' ? value[0] : undefined
    return isPairName(name) ? { name, step: 1 } : undefined
  }
  if (!isJsonObject(value)) return undefined
  for (const [key, step] of PAIR_KEYS) {
    if (!(step in value)) continue
    // The `path` of a cookie, which has a `name`, is that of a URL.
    const isPath = key === 'loc' || (key === 'path' && !('name' in value))
    const name = isPath ? lastKeyOf(value[key]) : value[key]
    if (isPairName(name)) return { name, step }
  }
  return undefined
}

/** Takes a JSON Pointer such as `/users/0/password`, a path such as `users[0].password`, or a list of keys. */
function lastKeyOf(path: unknown): unknown {
  const steps: unknown = typeof path === 'string' ? path.split(/[/.[\]]/) : path
  if (!Array.isArray(steps)) return undefined
  return steps.findLast((step) => typeof step === 'string' && !/^(?:\d*|-|value)$/.test(step))
}

/** The variables that a GraphQL query passes as secrets under another name, as in `password: $p`, each with that name. */
export function secretVariablesOf(query: string): [variable: string, name: string][] {
  return [...query.matchAll(/\b(\w{2,64})\s{0,99}:[\s[]{0,99}\$(\w{1,64})/g)]
    .map(([, name, variable]): [string, string] => [variable!, name!])
    .filter(([variable, name]) => isSecretName(name) && !isSecretName(variable))
}

function isPairName(name: unknown): name is string {
  return typeof name === 'string' && /^[\w.:-]{2,64}$/.test(name) && isSecretName(name)
}

export function isSecretName(name: string): boolean {
  if (!SECRET_HINT.test(name)) return false
  const words = snakeCase(name)
  return TOKEN.test(words) || PASSWORD.test(words) || SECRETS.test(words)
}

/** Whether it names a password or a store of secrets, whose parts can have any names. */
export function isStoredSecretName(name: string): boolean {
  return isPasswordName(name) || SECRETS.test(snakeCase(name))
}

/** Whether it has one of the usual names of secrets, or is a JSON Web Token. */
export function isSecret(field: Field): boolean {
  const { kind, path, value, type } = field
  if (value === '' || kind === 'text') return false
  if (JWT.test(value)) return true
  if (kind === 'segment' || isSwitch(field)) return false
  if (kind === 'xml') return true
  if (type === 'number') return isPassword(field)
  // OAuth's authorization code has a name that many harmless fields have too.
  if (field.name === 'code' && kind !== 'json') return value.length >= 16 && isDistinctive(value)
  if (isSecretName(ownName(field))) return true
  const parent = path.at(-2)
  if (typeof parent !== 'string') return false
  return (PART.test(nameOf(path)) && isSecretName(parent)) || SECRETS.test(snakeCase(parent))
}

/** Whether a value is so unlike a word, a number or a date that it means the same wherever it occurs. */
export function isDistinctive(value: string): boolean {
  if (value.length < 8 || value.length > MAX_TOKEN_CHARS) return false
  if (!/^[\w+/=.:~|%$!*-]+$/.test(value) || DATE.test(value) || isUrl(value)) return false
  if (/\d/.test(value)) return /[a-z]/i.test(value) || /^\d{15,}$/.test(value)
  return value.length >= 16 && (value.match(/[a-z][A-Z]/g)?.length ?? 0) >= 2
}

/** Whether it looks like a generated key, whatever its name. */
export function isKeyLike({ kind, name, value }: Field): boolean {
  if (value.length < 16 || value.length > 512 || kind === 'segment' || !isDistinctive(value))
    return false
  const words = snakeCase(name)
  if (PUBLIC.test(words)) return false
  if (/(?:key|code)s?$/.test(words)) return true
  return !UUID.test(value) && (value.match(/\d[a-zA-Z]|[a-z][A-Z]/g)?.length ?? 0) >= 3
}

/** Whether a word of a text looks random: hexadecimal, base32 or base64, and not a UUID. */
export function looksGenerated(word: string): boolean {
  if (word.length < 16 || word.length > 512 || UUID.test(word) || DATE.test(word)) return false
  if (/^[A-Z2-7]+$/.test(word)) return /[A-Z]/.test(word) && (/\d/.test(word) || word.length >= 26)
  const changes = word.match(/\d[a-zA-Z]/g)?.length ?? 0
  return changes >= 3 || changes + (word.match(/[a-z][A-Z]/g)?.length ?? 0) >= word.length / 4
}

export function isUuid(value: string): boolean {
  return UUID.test(value)
}

/** Whether it is the token of a link such as `/accounts/reset/TOKEN`. */
export function isSecretSegment({ kind, value, place }: Field): boolean {
  if (kind !== 'segment' || !(looksGenerated(value) || UUID.test(value))) return false
  const [, shape = '', at] = /(\S*) (\d+)(?:#\d+)?$/.exec(place) ?? []
  return SECRET_PATH.test(shape.split('/').slice(0, Number(at)).join('/'))
}

/** Whether random values under its name are usually public. */
export function isPublicName(name: string): boolean {
  return PUBLIC.test(snakeCase(name))
}

/** Whether a segment of a path looks like an id. */
export function isIdLike(value: string): boolean {
  if (NUMBERED_PAGE.test(value)) return false
  return (/^(?!v\d+$)[\w-]+$/.test(value) && /\d/.test(value)) || isDistinctive(value)
}

/** An absolute URL, or a path. Base64 can begin with a slash too. */
export function isUrl(value: string): boolean {
  if (!/^(?:https?:\/\/|\/)\S*$/i.test(value)) return false
  return !/^\/(?=.*[A-Z])(?=.*\d)[A-Za-z\d+/]{19,}={0,2}$/.test(value)
}
