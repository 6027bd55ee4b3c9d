/** Characters that files, shells and editors add to a secret, where nobody sees them. */
const STRAY: readonly (readonly [RegExp, string])[] = [
  [/^(?:\ufeff|\ufffd\ufffd)/, 'begins with a byte order mark'],
  [/[\r\n]$/, 'ends with a newline'],
  [/[\r\n]/, 'contains a newline'],
  [/\s$/, 'ends with whitespace'],
  [/^\s/, 'begins with whitespace'],
]

/**
 * A suffix for the error about a refused secret, as in ` (the secret ends with a newline, …)`.
 * Empty if the secret has no such characters. Clients send a secret unchanged, because an auth
 * server may accept any bytes.
 */
export function secretHint(secret: string): string {
  const found = STRAY.find(([pattern]) => pattern.test(secret))
  return found === undefined ? '' : ` (the secret ${found[1]}, which counts as part of it)`
}
