// Keeps out of the report what the recording has masked. The target's responses have those fields in clear text.

import { isJsonObject } from '@tsq/daemon/json'

import { FieldEditor, fieldsOf } from '../../fields/editor.ts'
import { editEmbedded } from '../../fields/embedded.ts'
import { type Field, percentEncoded } from '../../fields/field.ts'
import { isSecret, isSecretName, secretPairOf } from '../../fields/names.ts'
import type { Step } from '../../fields/paths.ts'
import { detached } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import {
  type Exchange,
  headerOf,
  type HttpMessage,
  MASKED_BODY,
  MASKED_QUERY,
  readable,
} from '../../http/exchange.ts'
import { withoutNonces } from './headers.ts'

const MAX_NAMES = 1_000

export class Concealer {
  /** The names of the fields and headers that are masked anywhere in the recording. */
  readonly #names = new Set(['set-cookie'])
  /** The headers in which only nonces and named secrets are masked. The rest of them can be shown and compared. */
  readonly #partlyMasked = new Set<string>()
  /** Whether fields are masked at all. Then the usual names of secrets are concealed too. */
  #hasMaskedFields = false
  readonly #secrets: readonly string[]

  /** @param secrets values that the user has supplied */
  constructor(secrets: readonly string[] = []) {
    // A response may quote one in JSON or in a URL.
    const spellings = secrets.flatMap((one) => [
      JSON.stringify(one).slice(1, -1),
      percentEncoded(one),
      one,
    ])
    this.#secrets = [...new Set(spellings)]
  }

  learn({ request, response }: Exchange): void {
    if (request.masked.length > 0) this.#learn(request)
    if (response !== undefined && response.masked.length > 0) this.#learn(response)
  }

  hides(name: Step): boolean {
    if (typeof name === 'number') return false
    return this.#names.has(name) || (this.#hasMaskedFields && isSecretName(name))
  }

  isSupplied(value: unknown): boolean {
    return typeof value === 'string' && this.#secrets.includes(value)
  }

  hidesField(field: Field): boolean {
    return this.hides(field.name) || (this.#hasMaskedFields && isSecret(field))
  }

  /** @param document what the path starts from, which shows whether the value belongs to a name-value pair */
  json(path: readonly Step[], value: unknown, document?: unknown): string {
    let parent = document
    const isHidden = path.some((step, i) => {
      if (this.hides(step) || this.#hiddenIn(parent, path[i - 1]) === step) return true
      parent = (parent as Record<Step, unknown> | null | undefined)?.[step]
      return false
    })
    return this.#withoutSupplied(JSON.stringify(isHidden ? MASK : this.#masked(value, path.at(-1))))
  }

  header(name: string, value: string): string {
    if (name !== 'set-cookie' && this.hides(name)) return MASK
    return this.text(
      readable(this.#partlyMasked.has(name) ? withSecretsAs(MASK, name, value) : value),
    )
  }

  url(url: string): string {
    const editor = new FieldEditor((field) => (this.hidesField(field) ? MASK : undefined))
    return this.text(editor.url(url, ''))
  }

  text(text: string): string {
    return editEmbedded(this.#withoutSupplied(text), (name) =>
      this.hides(name) ? MASK : undefined,
    )
  }

  #withoutSupplied(text: string): string {
    return this.#secrets.reduce((rest, secret) => rest.replaceAll(secret, MASK), text)
  }

  /** The key or index of the value, if this is the name-value pair of a secret. */
  #hiddenIn(value: unknown, at: Step | undefined): Step | undefined {
    const pair = secretPairOf(value, at)
    return pair !== undefined && this.hides(pair.name) ? pair.step : undefined
  }

  #masked(value: unknown, at: Step | undefined): unknown {
    if (typeof value === 'string') {
      const text = value.includes('?') ? this.url(value) : value
      return editEmbedded(text, (name) => (this.hides(name) ? MASK : undefined))
    }
    const hidden = this.#hiddenIn(value, at)
    const masked = (one: unknown, step: Step): unknown =>
      step === hidden || this.hides(step) ? MASK : this.#masked(one, step)
    if (Array.isArray(value)) return value.map(masked)
    if (!isJsonObject(value)) return value
    return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, masked(one, key)]))
  }

  #learn(message: HttpMessage): void {
    if (this.#names.size + this.#partlyMasked.size >= MAX_NAMES) return
    for (const name of message.masked) {
      if (this.#names.has(name)) continue
      const value = headerOf(message.headers, name) ?? MASK
      const isPartial = value.includes(MASK) && !withSecretsAs('', name, value).includes(MASK)
      if (isPartial) this.#partlyMasked.add(name)
      else this.#names.add(name)
    }
    if (
      !message.masked.some(
        (name) => name === MASKED_BODY || name === MASKED_QUERY || name === 'location',
      )
    )
      return
    this.#hasMaskedFields = true
    for (const { name, value } of fieldsOf(message))
      if (value === MASK && name !== '' && !this.#names.has(name)) this.#names.add(detached(name))
  }
}

/** Replaces the secrets inside a header, such as a token in the URL of a `Link`. */
function withSecretsAs(replacement: string, name: string, value: string): string {
  const editor = new FieldEditor((field) =>
    field.kind !== 'header' && isSecret(field) ? replacement : undefined,
  )
  return editor.header([name, withoutNonces(value)])[1]
}
