// Masks the secrets in NSQ messages, by the names that `http/masking.ts` masks in HTTP.

import { isUtf8 } from 'node:buffer'

import { parseJson } from '@tsq/daemon/json'

import { FieldEditor } from '../fields/editor.ts'
import type { Field } from '../fields/field.ts'
import { isSecret, isSecretName, isSecretSegment, SECRET_HINT } from '../fields/names.ts'
import { detached } from '../fields/recent-map.ts'
import { MASK } from '../fields/redaction.ts'
import { searchableText, unlocatedSecret } from '../http/unlocated-secrets.ts'
import type { CommandName } from '../nsq/command-names.ts'
import { whole } from '../show/units.ts'
import { bodyOf, messagesIn, type RecordedMessage } from './messages.ts'

const MAX_NAMES = 50
const MAX_SHOWN_CHARS = 100
/** Secrets that have no name, or whose name may be escaped: a URL with a login or a token, and `\u` in JSON. */
const OTHER_HINT = /:\/\/|\\u00|reset|recover|verif|confirm|activat|magic|cookie/i
const COOKIES = /^(?:set-)?cookie$/i

export class MessageMasking {
  readonly #names = new Set<string>()
  #wholeBodies = 0
  #opaqueBodies = 0

  /** What was masked, and what may have been missed. One line each. */
  get report(): string[] {
    return [
      this.#names.size > 0 &&
        `secrets that were masked (--keep-credentials keeps them): ${[...this.#names].join(', ')}`,
      this.#wholeBodies > 0 &&
        `messages masked entirely because their secrets cannot be located (--keep-credentials keeps them): ${whole(this.#wholeBodies)}`,
      this.#opaqueBodies > 0 &&
        `binary messages that may still hold secrets (--redact masks them entirely): ${whole(this.#opaqueBodies)}`,
    ].filter((line) => line !== false)
  }

  /** Masks the bodies and headers of a publish's messages. Returns the same buffer if they have no secret. */
  publish(command: CommandName, body: Buffer): Buffer {
    const messages = messagesIn({ command, body })
    if (messages === undefined) return this.body(body)
    const masked = messages.map((message) => this.#message(message))
    return masked.every((message, i) => message === messages[i]) ? body : bodyOf(command, masked)
  }

  /** Replaces only the bytes of the secrets, if it can locate them. Returns the same buffer if there are none. */
  body(body: Buffer): Buffer {
    const text = searchableText(body)
    if (!SECRET_HINT.test(text) && !OTHER_HINT.test(text)) {
      if (!isUtf8(body)) this.#opaqueBodies += 1
      return body
    }
    const editor = new FieldEditor((field) => this.#visit(field))
    const edited = editor.body({ headers: [['content-type', contentTypeOf(text)]], body })
    if (unlocatedSecret(edited, text, '') !== undefined) {
      this.#wholeBodies += 1
      return Buffer.from(MASK)
    }
    if (edited.format === 'opaque') this.#opaqueBodies += 1
    return edited.body ?? body
  }

  #message(message: RecordedMessage): RecordedMessage {
    const body = this.body(message.body)
    const headers = message.headers && this.#headers(message.headers)
    return body === message.body && headers === message.headers ? message : { body, headers }
  }

  #headers(headers: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
    const json = Buffer.from(JSON.stringify(headers))
    const { body } = new FieldEditor((field) => this.#visit(field)).body({
      headers: [],
      body: json,
    })
    return body === undefined ? headers : (parseJson(body.toString()) as Record<string, unknown>)
  }

  #visit(field: Field): string | undefined {
    const { name, value } = field
    if (value === MASK || value === '') return undefined
    const isCookie = COOKIES.test(name)
    if (!isCookie && !isSecret(field) && !isSecretSegment(field)) return undefined
    // Any other name may be data, such as the segment of a path.
    const shown = isCookie || isSecretName(name) ? name.slice(0, MAX_SHOWN_CHARS) : 'other values'
    if (!this.#names.has(shown))
      this.#names.add(this.#names.size < MAX_NAMES ? detached(shown) : 'and others')
    return MASK
  }
}

/** A message has no content type, so a form and XML are recognised by how they begin. */
function contentTypeOf(text: string): string {
  if (/^[\w%.[\]-]+=\S*$/.test(text)) return 'application/x-www-form-urlencoded'
  return /^\s*<[a-z?]/i.test(text) ? 'application/xml' : ''
}
