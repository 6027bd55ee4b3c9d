// Keeps out of the report what the recording has masked. The target's responses have those fields in clear text.

import { isJsonObject, stringifyJson } from '@tsq/daemon/json'

import { FieldEditor, fieldsOf } from '../../fields/editor.ts'
import { editEmbedded } from '../../fields/embedded.ts'
import type { Field } from '../../fields/field.ts'
import { isSecret, isSecretName } from '../../fields/names.ts'
import type { Step } from '../../fields/paths.ts'
import { detached } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { type Exchange, type HttpMessage, MASKED_BODY, MASKED_QUERY } from '../../http/exchange.ts'

const MAX_NAMES = 1_000

export class Concealer {
  /** The names of the fields and headers that are masked anywhere in the recording. */
  readonly #names = new Set(['set-cookie'])
  /** Whether fields are masked at all. Then the usual names of secrets are concealed too. */
  #hasMaskedFields = false
  readonly #secrets: readonly string[]

  /** @param secrets values that the user has supplied */
  constructor(secrets: readonly string[] = []) {
    this.#secrets = secrets
  }

  learn({ request, response }: Exchange): void {
    if (request.masked.length > 0) this.#learn(request)
    if (response !== undefined && response.masked.length > 0) this.#learn(response)
  }

  hides(name: Step): boolean {
    if (typeof name === 'number') return false
    return this.#names.has(name) || (this.#hasMaskedFields && isSecretName(name))
  }

  hidesField(field: Field): boolean {
    return this.hides(field.name) || (this.#hasMaskedFields && isSecret(field))
  }

  json(path: readonly Step[], value: unknown): string {
    return this.text(
      stringifyJson(path.some((step) => this.hides(step)) ? MASK : this.#masked(value)),
    )
  }

  url(url: string): string {
    const editor = new FieldEditor((field) => (this.hidesField(field) ? MASK : undefined))
    return this.text(editor.url(url, ''))
  }

  text(text: string): string {
    return this.#secrets.reduce((rest, secret) => rest.replaceAll(secret, MASK), text)
  }

  #masked(value: unknown): unknown {
    if (typeof value === 'string') {
      const text = value.includes('?') ? this.url(value) : value
      return editEmbedded(text, (name) => (this.hides(name) ? MASK : undefined))
    }
    if (Array.isArray(value)) return value.map((one) => this.#masked(one))
    if (!isJsonObject(value)) return value
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [key, this.hides(key) ? MASK : this.#masked(one)]),
    )
  }

  #learn(message: HttpMessage): void {
    if (this.#names.size >= MAX_NAMES) return
    for (const name of message.masked) this.#names.add(name)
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
