// Finds the parts of a valid filter that look like another language's syntax. They cannot be refused or
// read in another way, since a body may really have the text "True" or a key with a dot.

const MAX_WARNINGS = 3
const MAX_SHOWN = 80
/** The longest range whose values a warning spells out. */
const MAX_LISTED = 10

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'`
const VALUE = String.raw`(?:${QUOTED})\*?|[^\s,"'()[\]&]+`
const FIELD = String.raw`json:(?:${QUOTED}|[^\s=!"'<>]+)|header:[\w#-]+|name`
const OPERATOR = String.raw`not\s+in\b|in\b|!==?|={1,3}`
const VALUES = new RegExp(VALUE, 'g')
const CONDITIONS = new RegExp(
  String.raw`(?:[\s)\]]|and\b|&&)*(${FIELD})\s*(?:${OPERATOR})\s*(?:[([]\s*)?((?:${VALUE})(?:\s*,\s*(?:${VALUE}))*)`,
  'giy',
)

/** The wildcards of RabbitMQ, NATS, MQTT, SQL and regular expressions. */
const WILDCARD = /[./][#>+](?:[./]|$)|^[#+*][./]|\.\*.|^%\w.*%$|[a-z._]%$|^\^\w|^\.\*$/i

/** @param text a filter as it was typed, because quotes show that a value or a pointer is meant literally. */
export function filterWarnings(text: string): string[] {
  const warnings = [...text.matchAll(CONDITIONS)].flatMap(([, field = '', list = '']) => {
    const values = new Set<string>(list.match(VALUES))
    // `True,true` is written for publishers that differ.
    const doubtful = [...values].filter((one) => !values.has(literalMeantBy(one) ?? ''))
    const pointer = /^json:\//i.test(field) ? field.slice('json:'.length) : ''
    const problem = pointerWarning(pointer)
    return [
      problem && `${problem}, or json:${shown(pointer)} for that key`,
      headerWarning(field),
      ...doubtful.map(valueWarning),
    ]
  })
  return [...new Set(warnings.filter((one) => one !== undefined))].slice(0, MAX_WARNINGS)
}

/** The name cannot be compared without its case, since that would change what a stored filter selects. */
export function headerWarning(field: string): string | undefined {
  const name = /^header:(.*)/i.exec(field)?.[1]?.slice(0, MAX_SHOWN)
  if (name === undefined || name === name.toLowerCase()) return undefined
  return `the name ${name} is case-sensitive, and the HTTP header X-Nsqext-${name} is stored as ${name.toLowerCase()}; use the lower case here and in all publishers`
}

/** Why a valid JSON pointer may find nothing, and the pointer that was probably meant. */
export function pointerWarning(pointer: string): string | undefined {
  if (/,\s*(?:json:)?\//.test(pointer))
    return `${shown(pointer)} is read as one pointer; begin each field with json:`
  if (/\/\*(?:\/|$)|\[\*?\]/.test(pointer))
    return `${shown(pointer)} is read literally, since a pointer has no wildcards; write an index, as in json:/items/0/sku`
  if (!/\.|\[\d+\]|\/\/|[/\s*^$]$/.test(pointer)) return undefined
  const meant = pointerMeantBy(pointer)
  if (meant === undefined) return undefined
  return `${shown(pointer)} is read literally, since only "/" separates the levels of a pointer; write ${meant}`
}

/** Converts a path in the notation of JavaScript, JSONPath or jq to `json:` and a pointer. */
export function pointerMeantBy(path: string): string | undefined {
  const keys = path.slice(0, MAX_SHOWN).match(/[\p{L}\p{N}_@:-]+/gu)
  return keys === null ? undefined : `json:/${keys.join('/')}`
}

/** Why a value, as it was typed, may match nothing, and what to write instead. */
export function valueWarning(typed: string): string | undefined {
  const isQuoted = /^["']/.test(typed)
  const text = (isQuoted ? typed.replace(/^.|.\*?$/gs, '') : typed).slice(0, MAX_SHOWN)
  if (WILDCARD.test(text)) {
    return `${shown(text)} is compared as text, apart from a final *, which is the only wildcard: write a prefix as in order.*`
  }
  const advice = isQuoted ? undefined : adviceOn(text)
  return advice && `${text} is compared as text; ${advice}, or ${shown(text)} for that text`
}

function adviceOn(word: string): string | undefined {
  const literal = literalMeantBy(word)
  if (literal === 'null')
    return `write null for JSON's null, "not in *" for a field that is null or missing`
  if (literal !== undefined) return `write ${literal} for the JSON value`
  if (word === '000') return 'write a number without thousands separators'
  if (/^\/.+\/i$|^\/[^/]*\.[+*]/.test(word))
    return 'there are no regular expressions, so write a prefix as in order.*'
  const range = /^(-?\d+)\.{2,3}(-?\d+)$|^(0|[1-9]\d{0,2})-([1-9]\d{0,2})$/.exec(word)
  const first = Number(range?.[1] ?? range?.[3])
  const count = Number(range?.[2] ?? range?.[4]) - first + 1
  if (!(count > 1) && !/\w\.{2,3}(?:-?\w|$)|^\.\.\d|^\d+\+$/.test(word)) return undefined
  const listed =
    count > 1 && count <= MAX_LISTED
      ? Array.from({ length: count }, (_, i) => first + i).join(',')
      : 'each value, or a prefix such as 2026-01*'
  return `there are no ranges, so write ${listed}`
}

/** JSON's spelling of a literal of Python, SQL, Ruby, Go or JavaScript. */
function literalMeantBy(word: string): string | undefined {
  if (/^(?:True|TRUE|False|FALSE)$/.test(word)) return word.toLowerCase()
  if (/^(?:None|Null|NULL|nil|undefined)$/.test(word)) return 'null'
  if (/^-?\.\d+$/.test(word)) return word.replace('.', '0.')
  return /^[1-9]\d{0,2}(?:_\d{3})+$/.test(word) ? word.replaceAll('_', '') : undefined
}

function shown(text: string): string {
  return JSON.stringify(text.slice(0, MAX_SHOWN))
}
