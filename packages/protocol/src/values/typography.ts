const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [/[\u2018-\u201f\u00ab\u00bb\u2033]/, 'curly quotes; use straight ones (")'],
  [/[\u00a0\u2007\u202f\u3000]/, 'a non-breaking space; use a plain one'],
  [/[\u200b-\u200f\u2060\u00ad]|.\ufeff/, 'an invisible character; retype it'],
  [/[\u2010-\u2015\u2212]/, 'a typographic dash; use "-"'],
]

/**
 * A suffix for an error about `text` that names a character that word processors and web pages substitute for an ASCII
 * one, as in ` (it contains curly quotes; …)`. Empty if there is none.
 */
export function typographyHint(text: string): string {
  const found = LOOKALIKES.find(([pattern]) => pattern.test(text))
  return found === undefined ? '' : ` (it contains ${found[1]})`
}
