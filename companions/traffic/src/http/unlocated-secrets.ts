// Finds signs of a secret in a body whose fields are unknown, such as CSV, MessagePack or truncated JSON.

import type { EditedBody } from '../fields/editor.ts'
import { editEmbedded } from '../fields/embedded.ts'
import { isSecretName } from '../fields/names.ts'
import { MASK } from '../fields/redaction.ts'
import { decodedBody } from './content.ts'

const NAME_IN_TEXT = anyOf(
  // `name=`, `"name":`, `<name>`, `user[name]=`, and the last two when they are escaped.
  /(?<![\w-])[\w-]{2,64}(?=(?:\\?["']|\]|%5D|&quot;)?\s{0,9}(?:[:=>]|&gt;))/,
  /(?<=%5B)[\w-]{2,64}(?=%5D=)/,
  // An element with attributes.
  /(?<=<(?:[\w-]{1,32}:)?)[\w-]{2,64}(?=\s)/,
  // The name of a pair: `key="name"`, `"key":"name"` or `<key>name</key>`.
  /(?<=(?:name|key)(?:=["']|": ?"|>))[^"'<]{2,64}/,
)
/** Binary formats put a length or a type around a name. A shorter one would occur by chance. */
const NAME_IN_BINARY = /(?<![\w-])[\w-]{6,64}(?![ -~])/g
const MASKED_VALUE = /"\s*(?:,\s*"value"\s*)?:\s*"\*{3}"/y
const COLUMN = /[\w -]{2,64}/g
const GZIP = [['content-encoding', 'gzip']] as const

/** One character for each byte, but ASCII in UTF-16 is readable, and a gzip file is decompressed. */
export function searchableText(body: Buffer): string {
  const isGzip = body[0] === 0x1f && body[1] === 0x8b
  const plain = (isGzip ? decodedBody({ headers: GZIP, body }) : undefined) ?? body
  const text = plain.toString('latin1')
  return /^(?:\xff\xfe|\xfe\xff)?\0?(?:[^\0]\0){4}/.test(text) ? text.replaceAll('\0', '') : text
}

/** Returns the secret's name. @param original the body's {@link searchableText} */
export function unlocatedSecret(
  { format, body, rest }: EditedBody,
  original: string,
  contentType: string,
): string | undefined {
  if (format === 'fields' || format === 'html') return undefined
  const text = rest ?? body?.toString('latin1') ?? original
  for (const { 0: name, index } of text.matchAll(NAME_IN_TEXT)) {
    if (isSecretName(name) && !isMaskedAt(text, index + name.length)) return name
  }
  const isTable = /csv|tab-separated/i.test(contentType)
  const columns = isTable ? (text.split('\n', 1)[0]!.match(COLUMN) ?? []) : []
  let found = columns.map((name) => name.trim()).find(isSecretName)
  if (format === 'opaque')
    for (const [name] of text.matchAll(NAME_IN_BINARY)) if (isSecretName(name)) return name
  editEmbedded(text, (name, value) => {
    if (value !== MASK) found ??= name
    return undefined
  })
  return found
}

/** The JSON of an event stream has been masked field by field. */
function isMaskedAt(text: string, at: number): boolean {
  MASKED_VALUE.lastIndex = at
  return MASKED_VALUE.test(text)
}

function anyOf(...patterns: RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join('|'), 'gi')
}
