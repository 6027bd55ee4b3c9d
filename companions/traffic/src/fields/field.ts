// A value in an HTTP message that has a name. Masking, correlation and `--set-field` all see messages as fields.

import type { Step } from './paths.ts'

export type FieldKind =
  | 'cookie'
  | 'header'
  /** A segment of a URL's path. Its path is the segment before it. */
  | 'segment'
  | 'query'
  | 'form'
  | 'json'
  /** A text or an attribute of XML that is secret or masked. The others are not fields. */
  | 'xml'
  /** What a page has for its next request: a hidden input, a meta tag, or a string that a script assigns. */
  | 'hidden'
  /** Any other input of a page. */
  | 'input'
  /** A word in the text of a page that looks generated. It has a name only if it seems to be a secret. */
  | 'shown'
  /** A whole body of no known format. */
  | 'text'

export interface Field {
  readonly kind: FieldKind
  /** Unique in its message, and the same in another message of the same shape. A repeated one ends in `#2`, `#3`. */
  readonly place: string
  /** Such as `user[password]`, whose path is `user`, `password`. The value of a secret's name-value pair has that name. */
  readonly name: string
  readonly path: readonly Step[]
  /** Decoded, except for a cookie. Empty for JSON that is neither a string nor a number. */
  readonly value: string
  /** For JSON. The fields of an object or an array follow it, unless it is replaced. */
  readonly type?: 'string' | 'number' | 'other'
  /** For a part of a URL, the path of the JSON string that holds the URL. */
  readonly within?: readonly Step[]
  /** What the value belongs to: the `id` of its JSON object, or the whole query of a parameter. */
  readonly owner?: string | undefined
  /** For an input, the `action` of its form. For a parameter, the path of its URL. */
  readonly action?: string
}

/** Returns the field's new value, or undefined to keep it. */
export type Visit = (field: Field) => string | undefined

/** Splits `user[emails][0]` and `user.name`. */
export function pathOfName(name: string): Step[] {
  const steps = name.split(/[.[\]]+/).filter((step) => step !== '')
  return steps.map((step) => (/^\d{1,9}$/.test(step) ? Number(step) : step))
}

/** Undoes percent-encoding. Invalid escapes stay as they are. @param text one character for each byte */
export function percentDecoded(text: string): string {
  if (!/[%\u0080-\u00ff]/.test(text)) return text
  const bytes = text.replace(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
  return Buffer.from(bytes, 'latin1').toString()
}

export function percentEncoded(text: string): string {
  return encodeURIComponent(Buffer.from(text).toString())
}

/** A URL may have some characters with or without an escape, such as the colons of a time. They stay as the old value has them. */
export function encodedLike(old: string, value: string): string {
  return percentEncoded(value).replace(/%(?:2C|2F|3A|3D|40)/g, (escape) => {
    const char = percentDecoded(escape)
    return old.includes(char) && !old.toUpperCase().includes(escape) ? char : escape
  })
}
