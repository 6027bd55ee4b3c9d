// Secrets inside running text: a link in a sentence, an argument of a GraphQL query, the password of a database URL.

import { percentDecoded, percentEncoded } from './field.ts'
import { isSecretName, SECRET_HINT } from './names.ts'

const PARAMETER = /((?:^|[?&#\s]|&amp;)([\w.%[\]-]{2,64})=)([^\s&#"'<>\\]{1,8192})/g
/** Patterns for a quote of JSON inside a script's string: escaped once, twice, or by its code. */
const ESCAPED_QUOTES = [/\\"/, /\\\\\\"/, /\\(?:u00|x)22/].map(({ source }) => source)
/** Each captures what precedes a value, its name, and the value. Without a name, the value is always a secret. */
const PATTERNS: readonly (readonly [pattern: RegExp, name?: string])[] = [
  [PARAMETER],
  [/((?<![\w-])([\w-]{2,64})"?\s{0,9}[:=]\s{0,9}")((?:[^"\\\n]|\\.){1,4096})(?=")/g],
  [/((?<![\w-])([\w-]{2,64})'?\s{0,9}[:=]\s{0,9}')([^'\n]{1,4096})(?=')/g],
  ...ESCAPED_QUOTES.map((quote) => [escapedField(quote)] as const),
  [/(&(?:quot|#34);([\w-]{2,64})&(?:quot|#34);: ?&(?:quot|#34);)([^&"\n]{1,8192})/g],
  [/(<([\w:-]{2,64})(?:\s[^<>]{0,300})?(?<!\/)>)([^<]{1,8192})(?=<\/)/g],
  [/(<textarea\s[^<>]{0,300}?name=["']?([\w.[\]-]{2,64})[^<>]{0,300}>)([^<]+)/gi],
  // A label and its value in a table or a definition list. A plain word is more likely a state.
  [
    /(<(?:t[dh]|dt)\b[^<>]{0,300}>\s{0,99}(\w[\w .-]{0,62}\w):?\s{0,99}<\/\w\w>\s{0,99}<[td]d\b[^<>]{0,300}>\s{0,99}(?:<(?:pre|code|span)\b[^<>]{0,300}>)?)((?=[^\s<]{0,255}[\d!#$%&@])[^\s<]{6,256})(?=\s{0,99}<)/gi,
  ],
  [/(:\/\/([^\s/:@"'<>]{0,64}):)([^\s/@"'<>]{1,256})(?=@)/g, 'password'],
  [/(?<![\w-])(())(eyJ[\w-]+\.[\w-]+\.[\w-]*)/g, 'jwt'],
  [
    /(\b((?:[Bb]earer|Basic)) )((?=[\w.~+/-]{0,99}(?:\d|[a-z][A-Z]))[\w.~+/-]{8,8192}=*)/g,
    'authorization',
  ],
  // A connection string, such as `Server=db;Password=a b;`. ODBC quotes a value in braces.
  [/((?<!&amp);(\w[\w ]{0,62}\w) ?= ?)(\{[^}\n]{1,256}\}|[^\s;"'<>=][^\n;"'<>]{0,255})/g],
]

/** The value ends at a quote that is not escaped further, or with the script's string. */
function escapedField(quote: string): RegExp {
  const before = String.raw`${quote}([\w-]{2,64})${quote}: ?${quote}`
  const end = String.raw`(?<!\\|\\u005[cC])${quote}`
  return new RegExp(String.raw`(${before})((?:(?!${end})(?:[^"\\\n]|\\.)){1,8192})`, 'g')
}

/** @param edit returns a secret's new value, or undefined to keep it. `isNamed` is false if only its look shows it. */
export function editEmbedded(
  text: string,
  edit: (name: string, value: string, isNamed: boolean) => string | undefined,
): string {
  if (text.length < 6 || !(SECRET_HINT.test(text) || text.includes('@'))) return text
  return PATTERNS.reduce(
    (rest, [pattern, fixed]) =>
      rest.replace(pattern, (all, before: string, given: string, value: string) => {
        const name = fixed ?? percentDecoded(given)
        if (!isSecretName(name.replace(/\]$/, ''))) return all
        const isEncoded = pattern === PARAMETER
        const changed = edit(name, isEncoded ? percentDecoded(value) : value, fixed === undefined)
        if (changed === undefined) return all
        return before + (isEncoded ? percentEncoded(changed) : JSON.stringify(changed).slice(1, -1))
      }),
    text,
  )
}
