// Finds the names of secrets that a body has without a masked value. A name may be the heading of a column or a word in a
// sentence, and only a reader can tell which, so the report lists them all.

import { isSecretName, SECRET_HINT, snakeCase } from '../fields/names.ts'

/** A word, and the next one, as in `API key`. */
const WORDS = /(?<![\w-])([\w-]{2,64})(?![\w-])(?= (\w{2,9})\b|)/g
/** A closing tag, or a tag with a masked attribute. */
const SETTLED_TAG = /<\/[\w:.-]+>|<(?:input|meta)\s[^<>*]{0,999}\*{3}[^<>*]{0,999}>/gi
/** What follows the name of a field that is masked or has no value: in JSON, a query, XML and a multipart form. */
const SETTLED_VALUE =
  /"\s{0,99}:\s{0,99}(?:null|true|false|""|\[\])|\\?["'\]]?\s{0,99}(?:[:=>]|,\s{0,99}"value":|\r\n\r\n)\s{0,99}\[?\\?["']?\*{3}|\s{0,99}\/>/y
/** Binary data has shorter names by chance. */
const MIN_BINARY_NAME_CHARS = 6
const ESCAPE = /\\(?:[nrt]|u[\da-f]{4})|%[\da-f]{2}/gi

/** Returns only the end of each name, such as `password` for `smtp_password`, because the rest could be a secret itself. */
export function mentionedSecrets(body: string): Set<string> {
  const names = new Set<string>()
  if (!SECRET_HINT.test(body)) return names
  const text = body.replace(SETTLED_TAG, '\n').replace(ESCAPE, ' ')
  const minChars = body.includes('\0') ? MIN_BINARY_NAME_CHARS : 0
  for (const { 1: word = '', 2: next, index } of text.matchAll(WORDS)) {
    const name = next === undefined || isSecretName(word) ? word : `${word} ${next}`
    if (!isSecretName(name)) continue
    SETTLED_VALUE.lastIndex = index + name.length
    if (SETTLED_VALUE.test(text)) continue
    const end = endOf(name)
    if (end.length >= minChars) names.add(end)
  }
  return names
}

function endOf(name: string): string {
  const words = snakeCase(name).split('_')
  return words.map((_, from) => words.slice(from).join('_')).findLast(isSecretName) ?? 'secret'
}
